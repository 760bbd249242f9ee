//! CAs that a user brings, from a directory with kubeadm's file names.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use x509_parser::pem::Pem;

use super::{CaKeys, key_pair, public_key};
use crate::secret::Secret;

/// The name of each CA, and the path of its two files without their endings.
const PATHS: [(&str, &str); 3] = [("ca", "ca"), ("etcd-ca", "etcd/ca"), ("front-proxy-ca", "front-proxy-ca")];
/// `validate` fails for a CA that has less left.
const LEAST_DAYS: i64 = 30;

/// Certificate and key by the name of the CA.
#[derive(Clone, Debug, Default)]
pub struct OwnCas(BTreeMap<&'static str, (String, Secret)>);

impl OwnCas {
    /// `read` gives the content of a file, or `None` if there is no such file.
    pub fn read(read: impl Fn(&str) -> Result<Option<Secret>, String>, now: Timestamp) -> Result<Self, String> {
        let mut all = Self::default();
        for (name, path) in PATHS {
            let pair = match (read(&format!("{path}.crt"))?, read(&format!("{path}.key"))?) {
                (None, None) => continue,
                (Some(_), None) => return Err(format!("{path}.key is missing: control-plane nodes sign with the CA's key")),
                (None, Some(_)) => return Err(format!("{path}.crt is missing")),
                (Some(chain), Some(key)) => checked(path, chain.expose(), &key, now)?,
            };
            if let Some((other, _)) = all.0.iter().find(|(_, (cert, _))| public_key(cert) == public_key(&pair.0)) {
                return Err(format!("{name} has the same key as {other}: the clients of one would be accepted by the other"));
            }
            all.0.insert(name, pair);
        }
        match all.0.is_empty() {
            true => Err("it has none of ca.crt, etcd/ca.crt and front-proxy-ca.crt".into()),
            false => Ok(all),
        }
    }

    pub(super) fn get(&self, name: &str) -> Option<(String, Secret)> {
        self.0.get(name).cloned()
    }

    pub fn names(&self) -> Vec<&'static str> {
        self.0.keys().copied().collect()
    }

    /// Whether each of these is the CA of its name there.
    pub fn are_in(&self, there: &CaKeys) -> bool {
        there.cas().iter().all(|(name, cert, _)| self.0.get(name).is_none_or(|(own, _)| own == *cert))
    }

    /// The name of one whose key is in use there.
    pub fn reused(&self, there: &CaKeys) -> Option<&'static str> {
        let is_there = |own: &str| there.cas().iter().any(|(_, cert, _)| public_key(cert) == public_key(own));
        self.0.iter().find(|(_, (own, _))| is_there(own)).map(|(name, _)| *name)
    }
}

/// Of a chain it keeps only the certificate of the key. With the root, the API server would accept the clients of all its other intermediates.
fn checked(path: &str, chain: &str, key: &Secret, now: Timestamp) -> Result<(String, Secret), String> {
    let blocks = |text: &str| {
        Pem::iter_from_buffer(text.trim_start_matches('\u{feff}').as_bytes()).map_while(Result::ok).collect::<Vec<_>>()
    };
    // `openssl ecparam -genkey` writes the curve's parameters before the key.
    let block = blocks(key.expose()).into_iter().find(|block| block.label.ends_with("PRIVATE KEY"));
    let key = block.map(|block| Secret::new(pem(&block.label, &block.contents)));
    let read =
        key.and_then(|key| Some((key_pair(&key).ok()?, key))).filter(|((pair, _), _)| pair.algorithm() != &rcgen::PKCS_ED25519);
    let ((_, info), key) = read.ok_or(format!("{path}.key is not an RSA or ECDSA key in PEM without a passphrase"))?;
    let chain = blocks(chain);
    let mut certificates = chain.iter().filter_map(|block| Some((block, block.parse_x509().ok()?))).peekable();
    certificates.peek().ok_or(format!("{path}.crt has no certificate in PEM"))?;
    let found = certificates.find(|(_, cert)| cert.public_key().raw == info);
    let (block, cert) = found.ok_or(format!("no certificate in {path}.crt belongs to {path}.key"))?;
    let signs = cert.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()));
    let serves_both = cert
        .extended_key_usage()
        .is_ok_and(|usage| usage.is_none_or(|usage| usage.value.any || usage.value.server_auth && usage.value.client_auth));
    let (from, until) = (cert.validity().not_before, cert.validity().not_after);
    let rules = [
        (cert.is_ca() && signs, "is not a CA that may sign certificates".to_owned()),
        (serves_both, "has an extended key usage without serverAuth or clientAuth".to_owned()),
        (from.timestamp() <= now.as_second(), format!("is not valid before {}", from.to_datetime().date())),
        (
            until.timestamp() - now.as_second() > LEAST_DAYS * 86_400,
            format!("is valid only until {}; it needs more than {LEAST_DAYS} days", until.to_datetime().date()),
        ),
    ];
    match rules.into_iter().find(|(holds, _)| !holds) {
        Some((_, why)) => Err(format!("{path}.crt {why}")),
        None => Ok((pem("CERTIFICATE", &block.contents), key)),
    }
}

fn pem(label: &str, der: &[u8]) -> String {
    let lines: Vec<String> = der.chunks(48).map(|line| STANDARD.encode(line)).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::{Holder, Pki, client_pair};

    /// Runs a script in which `ca NAME [OPTIONS]` makes an intermediate for the key in NAME.key, and reads its directory.
    fn own(script: &str) -> Result<OwnCas, String> {
        let directory = tempfile::tempdir().unwrap();
        let script = format!(
            "set -e; key() {{ openssl genpkey -algorithm EC -pkeyopt group:P-256 -out $1.key; }}
            ca() {{ n=$1; shift; openssl req -x509 -key $n.key -subj /CN=own -CA root.crt -CAkey root.key -days 90 -out $n.crt \"$@\"; }}
            key root; openssl req -x509 -key root.key -subj /CN=root -days 900 -out root.crt; {script}"
        );
        let ran = std::process::Command::new("sh").args(["-c", &script]).current_dir(&directory).output().unwrap();
        assert!(ran.status.success(), "{script}: {ran:?}");
        OwnCas::read(|name| Ok(std::fs::read_to_string(directory.path().join(name)).ok().map(Secret::new)), Timestamp::now())
    }

    #[test]
    fn keys_of_every_usual_form_sign_and_the_root_is_left_out() {
        for key in [
            "key ca",
            "openssl genrsa -out ca.key 2048",
            "openssl genrsa -traditional -out ca.key 2048",
            "openssl ecparam -genkey -name prime256v1 -out ca.key",
            "openssl ecparam -genkey -name secp384r1 -noout -out ca.key",
        ] {
            for chain in ["ca.crt root.crt", "root.crt ca.crt"] {
                let own =
                    own(&format!("{key}; ca ca; cat {chain} | sed 's/$/\\r/' >all; mv all ca.crt; sed -i 's/$/\\r/' ca.key"))
                        .expect(key);
                let pki = Pki::with(&own, Timestamp::now()).unwrap();
                assert!(own.are_in(&pki.signers) && own.reused(&pki.signers) == Some("ca"));
                assert_eq!(pki.ca_bundle().matches("BEGIN").count(), 1);
                client_pair(&pki, Timestamp::now(), &Holder::administrator(std::time::Duration::from_secs(60))).expect(key);
                let files = pki.to_files();
                Pki::from_files(|name| files.iter().find(|(own, _)| own == name).map(|(_, text)| text.clone())).expect(key);
            }
        }
    }

    #[test]
    fn what_cannot_work_is_refused_by_its_file() {
        for (script, told) in [
            ("true", "none of ca.crt"),
            ("key ca; ca ca; rm ca.key", "ca.key is missing"),
            ("mkdir etcd; key etcd/ca", "etcd/ca.crt is missing"),
            ("key ca; ca ca; key ca", "belongs to ca.key"),
            ("key ca; echo text >ca.crt", "has no certificate"),
            ("key ca; ca ca; openssl pkey -in ca.key -aes128 -passout pass:word -out all; mv all ca.key", "passphrase"),
            ("openssl genpkey -algorithm ed25519 -out ca.key; ca ca", "RSA or ECDSA"),
            ("key ca; ca ca -addext basicConstraints=CA:FALSE", "is not a CA"),
            ("key ca; ca ca -addext keyUsage=digitalSignature", "is not a CA"),
            ("key ca; ca ca -addext extendedKeyUsage=serverAuth", "clientAuth"),
            ("key ca; ca ca -days 9", "is valid only until"),
            ("key ca; ca ca; cp ca.key front-proxy-ca.key; ca front-proxy-ca", "the same key"),
        ] {
            let error = own(script).unwrap_err();
            assert!(error.contains(told) && !error.contains("PRIVATE"), "{script}: {error}");
        }
    }
}
