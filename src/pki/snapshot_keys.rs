//! Which keys the Secrets in a snapshot of etcd need, and whether a keyring has them.
//!
//! A key's name proves nothing, because every cluster has a `key1`. So one Secret of each name is decrypted.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use crypto_secretbox::XSalsa20Poly1305;
use crypto_secretbox::aead::{AeadInPlace, KeyInit};

use super::Keyring;

/// The API server stores this, the key's name and a colon, then a nonce, a tag and the ciphertext.
const PREFIX: &[u8] = b"k8s:enc:secretbox:v1:";
/// The protobuf tag of `value` in etcd's `KeyValue`. The value's length follows it.
const VALUE_FIELD: u8 = 0x2a;

/// By the name of each key that was seen, whether the keyring has decrypted a Secret of it.
#[derive(Debug, Default)]
pub struct SnapshotKeys(BTreeMap<String, bool>);

impl SnapshotKeys {
    /// Takes one part of a snapshot. A value that continues in the next part is passed over.
    pub fn scan(&mut self, part: &[u8], ring: &Keyring) {
        for (name, sealed) in memchr::memmem::find_iter(part, PREFIX).filter_map(|start| read_value(part, start)) {
            let is_known = self.0.entry(crate::clean::line(name)).or_default();
            *is_known = *is_known || ring.secrets().iter().any(|key| decrypt(key.expose(), sealed).is_some());
        }
    }

    pub fn list_missing(&self) -> Vec<&str> {
        self.0.iter().filter(|(_, is_known)| !**is_known).map(|(name, _)| name.as_str()).collect()
    }

    /// Older keys may occur only in old revisions and free pages, which nobody reads.
    pub fn lacks_newest(&self) -> bool {
        self.0.iter().max_by_key(|(name, _)| (name.len(), *name)).is_some_and(|(_, is_known)| !is_known)
    }

    pub fn list_decrypted(&self) -> Vec<String> {
        self.0.iter().filter(|(_, is_known)| **is_known).map(|(name, _)| name.clone()).collect()
    }
}

/// The key's name and the sealed bytes. `None`: the prefix is only text within another value.
fn read_value(part: &[u8], start: usize) -> Option<(&str, &[u8])> {
    let (before, rest) = part.split_at_checked(start)?;
    // The length is a varint, which is read backwards here: only its last byte lacks the high bit.
    let mut backwards = before.iter().rev().take(5).peekable();
    let mut length = usize::from(*backwards.next_if(|byte| **byte < 0x80)?);
    while let Some(byte) = backwards.next_if(|byte| **byte >= 0x80) {
        length = length << 7 | usize::from(byte & 0x7f);
    }
    backwards.next_if_eq(&&VALUE_FIELD)?;
    let mut fields = rest.get(PREFIX.len()..length)?.splitn(2, |byte| *byte == b':');
    Some((std::str::from_utf8(fields.next()?).ok()?, fields.next()?))
}

fn decrypt(key: &str, sealed: &[u8]) -> Option<()> {
    let cipher = XSalsa20Poly1305::new_from_slice(&STANDARD.decode(key).ok()?).ok()?;
    let (nonce, rest) = sealed.split_first_chunk::<24>()?;
    let (tag, text) = rest.split_first_chunk::<16>()?;
    cipher.decrypt_in_place_detached(nonce.into(), b"", &mut text.to_vec(), tag.into()).ok()
}
