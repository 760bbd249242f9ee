//! The runner's SSH key. It is ECDSA, which libssh2 reads as PKCS#8 and which machines in FIPS mode accept.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};

use crate::cluster::runner::KEY_COMMENT;
use crate::secret::Secret;

const KIND: &str = "ecdsa-sha2-nistp256";

pub fn generate_key() -> Result<Secret, String> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map(|key| Secret::new(key.serialize_pem())).map_err(|error| error.to_string())
}

/// The line for `authorized_keys` (RFC 5656, section 3.1). `None`: the key is damaged.
pub fn derive_public_key(key: &Secret) -> Option<String> {
    let key = KeyPair::from_pem(key.expose()).ok().filter(|key| key.algorithm() == &PKCS_ECDSA_P256_SHA256)?;
    let mut blob = vec![];
    for field in [KIND.as_bytes(), b"nistp256", key.public_key_raw()] {
        blob.extend(u32::try_from(field.len()).ok()?.to_be_bytes());
        blob.extend(field);
    }
    Some(format!("{KIND} {} {KEY_COMMENT}", STANDARD.encode(blob)))
}
