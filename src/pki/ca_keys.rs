//! One generation of the three CAs and the service-account key.

use std::time::Duration;

use jiff::Timestamp;
use rcgen::{BasicConstraints, DistinguishedName, DnType, IsCa, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType};

use super::{OwnCas, dated, key_pair, public_key};
use crate::secret::Secret;

const LIFE: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

/// All in PEM.
#[derive(Clone, Debug)]
pub struct CaKeys {
    pub ca_cert: String,
    pub ca_key: Secret,
    pub etcd_ca_cert: String,
    pub etcd_ca_key: Secret,
    pub front_proxy_ca_cert: String,
    pub front_proxy_ca_key: Secret,
    pub sa_public: String,
    pub sa_key: Secret,
}

impl CaKeys {
    /// CAs that `own` lacks are ECDSA P-256, and valid for ten years. Those of later generations have its number in their names.
    pub(super) fn generate(own: &OwnCas, generation: u32, now: Timestamp) -> Result<Self, String> {
        let suffix = if generation > 1 { format!("-{generation}") } else { String::new() };
        let pair = |name: &str, subject: &str| own.get(name).map_or_else(|| new_ca(&format!("{subject}{suffix}"), now), Ok);
        let (ca_cert, ca_key) = pair("ca", "kubernetes")?;
        let (etcd_ca_cert, etcd_ca_key) = pair("etcd-ca", "etcd-ca")?;
        let (front_proxy_ca_cert, front_proxy_ca_key) = pair("front-proxy-ca", "front-proxy-ca")?;
        let account = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(|error| error.to_string())?;
        let (sa_public, sa_key) = (account.public_key_pem(), Secret::new(account.serialize_pem()));
        Ok(Self { ca_cert, ca_key, etcd_ca_cert, etcd_ca_key, front_proxy_ca_cert, front_proxy_ca_key, sa_public, sa_key })
    }

    /// Name, certificate and key of each CA.
    pub fn cas(&self) -> [(&'static str, &String, &Secret); 3] {
        [
            ("ca", &self.ca_cert, &self.ca_key),
            ("etcd-ca", &self.etcd_ca_cert, &self.etcd_ca_key),
            ("front-proxy-ca", &self.front_proxy_ca_cert, &self.front_proxy_ca_key),
        ]
    }

    pub(super) fn keys(&self) -> [&Secret; 4] {
        [&self.ca_key, &self.etcd_ca_key, &self.front_proxy_ca_key, &self.sa_key]
    }

    pub(super) fn to_files(&self, prefix: &str) -> Vec<(String, Secret)> {
        let cas = self.cas().map(|(name, cert, key)| (name, "crt", cert, key));
        let pairs = cas.into_iter().chain([("sa", "pub", &self.sa_public, &self.sa_key)]);
        let files = pairs.flat_map(|(name, ending, public, key)| {
            [(format!("{prefix}{name}.{ending}"), Secret::new(public)), (format!("{prefix}{name}.key"), key.clone())]
        });
        files.collect()
    }

    pub(super) fn from_files(prefix: &str, read: &mut impl FnMut(&str) -> Option<Secret>) -> Result<Self, String> {
        let mut file =
            |name: &str| read(&format!("{prefix}{name}")).ok_or_else(|| format!("the secret {prefix}{name} is missing"));
        let all = Self {
            ca_cert: file("ca.crt")?.expose().into(),
            ca_key: file("ca.key")?,
            etcd_ca_cert: file("etcd-ca.crt")?.expose().into(),
            etcd_ca_key: file("etcd-ca.key")?,
            front_proxy_ca_cert: file("front-proxy-ca.crt")?.expose().into(),
            front_proxy_ca_key: file("front-proxy-ca.key")?,
            sa_public: file("sa.pub")?.expose().into(),
            sa_key: file("sa.key")?,
        };
        for (name, cert, key) in all.cas() {
            let name = format!("{prefix}{name}");
            let of_cert = public_key(cert).map_err(|error| format!("the secret {name}.crt is damaged: {error}"))?;
            if key_pair(key).map_err(|error| format!("the secret {name}.key is damaged: {error}"))?.1 != of_cert {
                return Err(format!("the secrets {name}.crt and {name}.key do not belong together"));
            }
        }
        let (account, _) = key_pair(&all.sa_key).map_err(|error| format!("the secret {prefix}sa.key is damaged: {error}"))?;
        if account.public_key_pem().trim() != all.sa_public.trim() {
            return Err(format!("the secrets {prefix}sa.pub and {prefix}sa.key do not belong together"));
        }
        Ok(all)
    }
}

fn new_ca(name: &str, now: Timestamp) -> Result<(String, Secret), String> {
    let mut params = dated(now, LIFE)?;
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, name);
    params.distinguished_name = subject;
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyEncipherment, KeyUsagePurpose::KeyCertSign];
    params.subject_alt_names = vec![SanType::DnsName(name.try_into().map_err(|_| format!("`{name}` is not a DNS name"))?)];
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(|error| error.to_string())?;
    let cert = params.self_signed(&key).map_err(|error| error.to_string())?;
    Ok((cert.pem(), Secret::new(key.serialize_pem())))
}
