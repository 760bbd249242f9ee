//! What a machine or a cluster is known to have of one part of the spec.

use serde::{Deserialize, Serialize};

/// Stored as the digest, or as an empty text. Where nothing was ever applied, the field is absent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum AppliedDigest {
    /// A task began to change it, and nobody knows how far that came. It equals no digest of a spec.
    #[default]
    Begun,
    Done(String),
}

impl AppliedDigest {
    /// Whether what is recorded is what the spec wants. `None` is nothing, on either side.
    pub fn is_current(recorded: Option<&Self>, wanted: Option<&String>) -> bool {
        match recorded {
            None => wanted.is_none(),
            Some(Self::Begun) => false,
            Some(Self::Done(digest)) => wanted == Some(digest),
        }
    }
}

impl From<String> for AppliedDigest {
    fn from(digest: String) -> Self {
        if digest.is_empty() { Self::Begun } else { Self::Done(digest) }
    }
}

impl From<AppliedDigest> for String {
    fn from(applied: AppliedDigest) -> Self {
        match applied {
            AppliedDigest::Begun => Self::new(),
            AppliedDigest::Done(digest) => digest,
        }
    }
}
