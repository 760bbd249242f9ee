//! Further CAs, named as for the aws command: by `AWS_CA_BUNDLE`, or by `ca_bundle` of the profile.

use aws_config::profile::ProfileSet;
use aws_smithy_http_client::tls::{TlsContext, TrustStore};
use x509_parser::pem::Pem;

use crate::clean;
use crate::cloud::{CloudError, ErrorClass};

pub(super) const ADVICE: &str = "if a proxy intercepts TLS, or the server has a private CA, name that CA's file in AWS_CA_BUNDLE";

/// Whether these causes of an error say, in the words of rustls, that the server's certificate was rejected. Nothing was sent then.
pub(super) fn is_untrusted(causes: &str) -> bool {
    causes.contains("invalid peer certificate")
}

/// The system's CAs, and those of the bundle where one is named.
pub(super) fn context(profiles: Option<&ProfileSet>) -> Result<TlsContext, CloudError> {
    let of_profile = || profiles?.get("ca_bundle").map(|path| ("ca_bundle of the profile", path.to_owned()));
    let named = std::env::var("AWS_CA_BUNDLE").ok().filter(|path| !path.is_empty()).map(|path| ("AWS_CA_BUNDLE", path));
    let Some((source, path)) = named.or_else(of_profile) else { return Ok(TlsContext::default()) };
    let refuse = |why: String| CloudError {
        class: ErrorClass::Fatal,
        action: "aws".into(),
        code: "CA bundle".into(),
        message: clean::line(&format!("{source} names {path}, which cannot be used: {why}")),
        request_id: None,
    };
    let bytes = std::fs::read(&path).map_err(|error| refuse(error.to_string()))?;
    let store = TrustStore::default().with_pem_certificate(certificates(&bytes).map_err(refuse)?);
    TlsContext::builder().with_trust_store(store).build().map_err(|error| refuse(error.to_string()))
}

/// The certificates of a PEM file, written anew: the SDK panics at one that it cannot read.
fn certificates(bytes: &[u8]) -> Result<String, String> {
    use base64::Engine;

    let mut text = String::new();
    for block in Pem::iter_from_buffer(bytes) {
        let block = block.map_err(|error| format!("it is not PEM: {error}"))?;
        if block.label == "CERTIFICATE" {
            let (rest, _) = x509_parser::parse_x509_certificate(&block.contents).map_err(|_| "a certificate in it is damaged")?;
            let der = block.contents.get(..block.contents.len() - rest.len()).unwrap_or_default();
            let body = base64::engine::general_purpose::STANDARD.encode(der);
            text += &format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n");
        }
    }
    if text.is_empty() { Err("it holds no certificate".into()) } else { Ok(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_certificates_are_trusted() {
        let pki = crate::pki::Pki::generate(jiff::Timestamp::UNIX_EPOCH).unwrap();
        let both = format!("# company\n{}{}{}", pki.signers.ca_cert, pki.signers.ca_key.expose(), pki.signers.etcd_ca_cert);
        assert_eq!(certificates(both.as_bytes()).unwrap().matches("BEGIN").count(), 2);
        let damaged = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        for wrong in ["", "text", pki.signers.ca_key.expose(), damaged, &pki.signers.ca_cert[..200]] {
            assert!(certificates(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }
}
