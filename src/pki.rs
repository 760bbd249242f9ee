//! The cluster's CAs and service-account key, made before the first node boots, and the certificates of its clients.
//!
//! Names, lifetimes and usages are kubeadm's (`cmd/kubeadm/app/phases/certs`), so that kubeadm takes them for its own.

mod adopted;
mod ca_keys;
mod keyring;
mod own;
mod read_back;
mod rotation;
mod snapshot_keys;
pub mod ssh;

pub use ca_keys::CaKeys;
pub use keyring::{Keyring, Phase};
pub use own::OwnCas;
pub use read_back::NodeKeys;
pub use rotation::{CaPhase, Rotated};
pub use snapshot_keys::SnapshotKeys;

use std::time::Duration;

use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256,
};
use serde_json::json;
use time::OffsetDateTime;
use x509_parser::pem::parse_x509_pem;

use crate::digest::sha256;
use crate::secret::Secret;

/// All key material of a cluster.
#[derive(Clone, Debug)]
pub struct Pki {
    /// What kubeadm signs with on the machines.
    pub signers: CaKeys,
    /// `None`: the CAs have never been rotated.
    pub rotated: Option<Box<Rotated>>,
    /// Encrypts Secrets in etcd.
    pub encryption: Keyring,
}

/// Clocks of nodes may be behind; kubeadm dates back by as much.
const BACKDATED: Duration = Duration::from_secs(300);

impl Pki {
    /// Every private key.
    pub fn secrets(&self) -> Vec<Secret> {
        let of_cas = [&self.signers].into_iter().chain(self.other()).flat_map(CaKeys::keys);
        of_cas.cloned().chain(self.encryption.secrets()).collect()
    }

    pub fn generate(now: jiff::Timestamp) -> Result<Self, String> {
        Self::with(&OwnCas::default(), now)
    }

    /// The keys of a new cluster. What `own` lacks is generated.
    pub fn with(own: &OwnCas, now: jiff::Timestamp) -> Result<Self, String> {
        Ok(Self { signers: CaKeys::generate(own, 1, now)?, rotated: None, encryption: Keyring::generate()? })
    }

    /// Named PEM files for the store's `secrets/`.
    pub fn to_files(&self) -> Vec<(String, Secret)> {
        let mut files = match &self.rotated {
            None => self.signers.to_files(""),
            Some(rotated) => rotated.to_files(&self.signers),
        };
        let (name, keys) = self.encryption.to_file();
        files.push((name.to_owned(), keys));
        files
    }

    /// Reads what [`Pki::to_files`] gave; `read` returns a file's content. Says which file is missing or damaged.
    pub fn from_files(mut read: impl FnMut(&str) -> Option<Secret>) -> Result<Self, String> {
        let (signers, rotated) = match Rotated::from_files(&mut read)? {
            Some((signers, rotated)) => (signers, Some(Box::new(rotated))),
            None => (CaKeys::from_files("", &mut read)?, None),
        };
        Ok(Self { signers, rotated, encryption: Keyring::from_files(&mut read)? })
    }
}

/// `sha256:...` of a CA's public key (SubjectPublicKeyInfo), as kubeadm's `caCertHashes` wants it.
pub fn ca_cert_hash(ca_cert: &str) -> Result<String, String> {
    public_key(ca_cert).map(|key| format!("sha256:{}", sha256(key)))
}

/// Where a kubeconfig leads.
pub struct Server<'a> {
    /// The API server's name, as its certificate has it.
    pub name: &'a str,
    pub port: u16,
    /// Where that name cannot be found: an address of its own.
    pub address: Option<&'a str>,
}

/// Whom a client certificate names, and for how long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    pub user: String,
    pub group: Option<String>,
    pub validity: Duration,
}

impl Holder {
    /// As in kubeadm's `admin.conf` since 1.29: the group gets its rights by an ordinary ClusterRoleBinding, which can be taken away;
    /// `system:masters` is above RBAC and could not be revoked before the certificate ends.
    pub fn administrator(validity: Duration) -> Self {
        Self { user: ADMINISTRATOR.into(), group: Some("kubeadm:cluster-admins".into()), validity }
    }

    /// The name of the context: administrators have the cluster's own.
    fn context(&self, cluster: &str) -> String {
        if self.user == ADMINISTRATOR { cluster.to_owned() } else { format!("{}@{cluster}", self.user) }
    }
}

const ADMINISTRATOR: &str = "kubernetes-admin";

/// A client certificate of the cluster's authority, and its key.
pub fn client_pair(pki: &Pki, now: jiff::Timestamp, holder: &Holder) -> Result<(String, Secret), String> {
    let CaKeys { ca_cert, ca_key, .. } = pki.for_clients();
    let issuer = Issuer::from_ca_cert_pem(ca_cert, key_pair(ca_key)?.0)
        .map_err(|error| format!("the cluster's CA cannot be read: {error}"))?;
    let mut subject = DistinguishedName::new();
    if let Some(group) = &holder.group {
        subject.push(DnType::OrganizationName, group.as_str());
    }
    subject.push(DnType::CommonName, holder.user.as_str());
    let mut params = dated(now, holder.validity)?;
    params.distinguished_name = subject;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyEncipherment];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(|error| error.to_string())?;
    let cert = params.signed_by(&key, &issuer).map_err(|error| error.to_string())?;
    Ok((cert.pem(), Secret::new(key.serialize_pem())))
}

/// A kubeconfig for somebody; `name` is the cluster's.
pub fn kubeconfig(pki: &Pki, server: &Server<'_>, name: &str, now: jiff::Timestamp, holder: &Holder) -> Result<Secret, String> {
    let (cert, key) = client_pair(pki, now, holder)?;
    let (user, context) = (format!("{}@{name}", holder.user), holder.context(name));
    let encoded = |text: &str| base64::Engine::encode(&base64::engine::general_purpose::STANDARD, text);
    let mut cluster = json!({
        "server": format!("https://{}:{}", server.address.unwrap_or(server.name), server.port),
        "certificate-authority-data": encoded(&pki.ca_bundle()),
    });
    if let (Some(_), Some(fields)) = (server.address, cluster.as_object_mut()) {
        fields.insert("tls-server-name".into(), server.name.into());
    }
    let config = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": cluster}],
        "users": [{"name": user, "user": {
            "client-certificate-data": encoded(&cert),
            "client-key-data": encoded(key.expose()),
        }}],
        "contexts": [{"name": context, "context": {"cluster": name, "user": user}}],
        "current-context": context,
    });
    serde_saphyr::to_string(&config).map(Secret::new).map_err(|error| error.to_string())
}

fn dated(now: jiff::Timestamp, life: Duration) -> Result<CertificateParams, String> {
    let now = OffsetDateTime::from_unix_timestamp(now.as_second()).map_err(|error| error.to_string())?;
    let mut params = CertificateParams::default();
    params.not_before = now - BACKDATED;
    params.not_after = now + life;
    Ok(params)
}

/// The last moment at which a certificate is valid.
pub fn expiry(cert: &str) -> Result<jiff::Timestamp, String> {
    let (_, pem) = parse_x509_pem(cert.as_bytes()).map_err(|error| error.to_string())?;
    let cert = pem.parse_x509().map_err(|error| error.to_string())?;
    jiff::Timestamp::from_second(cert.validity().not_after.timestamp()).map_err(|error| error.to_string())
}

/// SubjectPublicKeyInfo (DER) of a certificate.
fn public_key(cert: &str) -> Result<Vec<u8>, String> {
    let (_, pem) = parse_x509_pem(cert.as_bytes()).map_err(|error| error.to_string())?;
    let cert = pem.parse_x509().map_err(|error| error.to_string())?;
    Ok(cert.public_key().raw.to_vec())
}

impl Pki {
    /// The public keys of service-account tokens as a JWK set, with the ids that API servers give them.
    pub fn key_set(&self) -> Result<String, String> {
        use base64::Engine as _;
        use sha2::Digest as _;
        let text = |bytes: &[u8]| base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(bytes);
        let one = |of: &CaKeys| {
            let (key, info) = key_pair(&of.sa_key)?;
            let point = key.public_key_raw().get(1..).filter(|point| point.len() == 64);
            let (x, y) = point.ok_or("the key of service accounts is not one of P-256")?.split_at(32);
            let id = text(&sha2::Sha256::digest(info));
            Ok(json!({"use": "sig", "kty": "EC", "kid": id, "crv": "P-256", "alg": "ES256", "x": text(x), "y": text(y)}))
        };
        Ok(json!({"keys": self.trusted().map(one).collect::<Result<Vec<_>, String>>()?}).to_string())
    }

    /// The CA's signature of a text, as `openssl dgst -verify` takes it.
    pub fn sign(&self, text: &[u8]) -> Result<Vec<u8>, String> {
        rcgen::SigningKey::sign(&key_pair(&self.signers.ca_key)?.0, text).map_err(|error| error.to_string())
    }
}

/// A private key with its SubjectPublicKeyInfo (DER).
fn key_pair(key: &Secret) -> Result<(KeyPair, Vec<u8>), String> {
    let key = KeyPair::from_pem(key.expose()).map_err(|error| error.to_string())?;
    let (_, pem) = x509_parser::pem::parse_x509_pem(key.public_key_pem().as_bytes()).map_err(|error| error.to_string())?;
    Ok((key, pem.contents))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use x509_parser::extensions::ParsedExtension;
    use x509_parser::prelude::X509Certificate;

    use super::*;

    fn with_cert<T>(pem: &str, look: impl FnOnce(&X509Certificate<'_>) -> T) -> T {
        let (_, pem) = parse_x509_pem(pem.as_bytes()).unwrap();
        look(&pem.parse_x509().unwrap())
    }

    /// Certificate and key of a kubeconfig's user, and its CA.
    fn parts(config: &Secret) -> [String; 3] {
        let config: serde_json::Value = serde_saphyr::from_str(config.expose()).unwrap();
        let paths = [
            "/users/0/user/client-certificate-data",
            "/users/0/user/client-key-data",
            "/clusters/0/cluster/certificate-authority-data",
        ];
        paths.map(|path| {
            let text = config.pointer(path).unwrap().as_str().unwrap();
            String::from_utf8(base64::Engine::decode(&base64::engine::general_purpose::STANDARD, text).unwrap()).unwrap()
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]
        #[test]
        fn a_client_certificate_verifies_against_its_ca_at_any_time(
            second in 0i64..4_000_000_000, minutes in 1u64..1_000_000, name in "\\PC{1,40}",
        ) {
            let now = jiff::Timestamp::from_second(second).unwrap();
            let pki = Pki::generate(now).unwrap();
            let life = Duration::from_secs(minutes * 60);
            let [cert, key, ca] = parts(&kubeconfig(&pki, &Server { port: 6443, name: "api.demo", address: None }, &name, now, &Holder::administrator(life)).unwrap());
            prop_assert_eq!(&ca, &pki.signers.ca_cert);
            with_cert(&ca, |ca| with_cert(&cert, |cert| {
                cert.verify_signature(Some(ca.public_key())).unwrap();
                assert_eq!(cert.issuer(), ca.subject());
                assert_eq!(cert.subject().to_string(), "O=kubeadm:cluster-admins, CN=kubernetes-admin");
                assert!(cert.extended_key_usage().unwrap().unwrap().value.client_auth);
                assert!(!cert.is_ca());
                assert_eq!(cert.validity().not_before.timestamp(), second - 300);
                assert_eq!(cert.validity().not_after.timestamp(), second + i64::try_from(minutes * 60).unwrap());
            }));
            let pair = KeyPair::from_pem(&key).unwrap();
            let (_, public) = x509_parser::pem::parse_x509_pem(pair.public_key_pem().as_bytes()).unwrap();
            prop_assert_eq!(public.contents, public_key(&cert).unwrap());
        }
    }

    #[test]
    fn a_certificate_names_its_holder_and_the_group() {
        let now = jiff::Timestamp::from_second(1_800_000_000).unwrap();
        let pki = Pki::generate(now).unwrap();
        let group = Some("on call".to_owned());
        let holder = Holder { user: "alice@example.com".into(), group, validity: Duration::from_secs(3600) };
        let config = kubeconfig(&pki, &Server { port: 6443, name: "api.demo", address: None }, "demo", now, &holder).unwrap();
        with_cert(&parts(&config)[0], |cert| assert_eq!(cert.subject().to_string(), "O=on call, CN=alice@example.com"));
        let config: serde_json::Value = serde_saphyr::from_str(config.expose()).unwrap();
        assert_eq!(config["current-context"], "alice@example.com@demo");
    }

    #[test]
    fn the_authorities_are_what_kubeadm_would_have_made() {
        let now = jiff::Timestamp::from_second(1_800_000_000).unwrap();
        let pki = Pki::generate(now).unwrap();
        for (pem, name) in [
            (&pki.signers.ca_cert, "kubernetes"),
            (&pki.signers.etcd_ca_cert, "etcd-ca"),
            (&pki.signers.front_proxy_ca_cert, "front-proxy-ca"),
        ] {
            with_cert(pem, |cert| {
                assert_eq!(cert.subject().to_string(), format!("CN={name}"));
                cert.verify_signature(None).unwrap();
                assert!(cert.is_ca());
                let usage = cert.key_usage().unwrap().unwrap().value;
                assert!(usage.key_cert_sign() && usage.digital_signature() && usage.key_encipherment());
                let days = (cert.validity().not_after.timestamp() - cert.validity().not_before.timestamp()) / 86_400;
                assert_eq!((days, cert.validity().not_before.timestamp()), (3650, 1_800_000_000 - 300));
                let has = |found: &dyn Fn(&ParsedExtension<'_>) -> bool| {
                    cert.extensions().iter().any(|one| found(one.parsed_extension()))
                };
                assert!(has(&|one| matches!(one, ParsedExtension::SubjectKeyIdentifier(_))));
            });
        }
        assert!(
            pki.signers.sa_key.expose().starts_with("-----BEGIN PRIVATE KEY-----")
                && pki.signers.sa_public.starts_with("-----BEGIN PUBLIC KEY-----")
        );
    }

    #[test]
    fn the_ca_hash_is_the_one_that_openssl_computes() {
        let pki = Pki::generate(jiff::Timestamp::now()).unwrap();
        let script = "openssl x509 -pubkey -noout | openssl pkey -pubin -outform der | openssl dgst -sha256 -r";
        let mut child = std::process::Command::new("sh")
            .args(["-c", script])
            .stdin(std::process::Stdio::piped())
            .stdout(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        std::io::Write::write_all(&mut child.stdin.take().unwrap(), pki.signers.ca_cert.as_bytes()).unwrap();
        let said = String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap();
        assert_eq!(ca_cert_hash(&pki.signers.ca_cert).unwrap(), format!("sha256:{}", said.split(' ').next().unwrap()));
    }

    #[test]
    fn files_come_back_as_they_went_and_damage_is_named() {
        let pki = Pki::generate(jiff::Timestamp::now()).unwrap();
        let files = pki.to_files();
        let read =
            |files: &[(String, Secret)], name: &str| files.iter().find(|(own, _)| own == name).map(|(_, text)| text.clone());
        let back = Pki::from_files(|name| read(&files, name)).unwrap();
        assert!(back.to_files().iter().zip(&files).all(|(a, b)| a == b));
        // Released versions wrote these names.
        let names = files.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(" ");
        assert_eq!(
            names,
            "ca.crt ca.key etcd-ca.crt etcd-ca.key front-proxy-ca.crt front-proxy-ca.key sa.pub sa.key encryption.key"
        );
        let stranger = Pki::generate(jiff::Timestamp::now()).unwrap().to_files();
        for (name, _) in &files {
            let missing = Pki::from_files(|asked| read(&files, asked).filter(|_| asked != name)).err().unwrap();
            assert!(missing.contains(name), "{missing}");
            // Nothing else in the store tells what the encryption key of a cluster has to be.
            let foreign = read(&stranger, name).filter(|_| name != "encryption.key");
            for other in foreign.into_iter().chain([Secret::new("garbage")]) {
                let error = Pki::from_files(|asked| if asked == name { Some(other.clone()) } else { read(&files, asked) });
                let error = error.err().unwrap_or_else(|| panic!("{name}: accepted"));
                assert!(error.contains(name) && !error.contains("PRIVATE"), "{error}");
            }
        }
    }
}
