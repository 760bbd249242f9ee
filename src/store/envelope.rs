//! The document around a cluster's state: format, lineage, serial, write id and checksum.
//!
//! The checksum is the SHA-256 of the document's own text with 64 zeros where the checksum stands, so it covers every byte:
//! header, state and layout. It guards against damage and careless edits, not against someone who means it.

use std::borrow::Borrow;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::unknown::find_unknown_field;
use crate::clean::marked;
use crate::digest::hex;
use crate::recorded::{BASE_FORMAT, NEWEST_FORMAT, State};

/// The newest format that this build reads. Each state is written in the lowest format that it needs.
pub const FORMAT: u64 = NEWEST_FORMAT;
pub(super) const POINTER_FORMAT: u64 = 2;

const NO_CHECKSUM: &str = "0000000000000000000000000000000000000000000000000000000000000000";

/// One written state; `S` is the state itself, or a reference to one that is to be written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Document<S = State> {
    format: u64,
    checksum: String,
    pub cluster: String,
    /// Made with the first state of a cluster and kept by every later one: states of two lineages have nothing in common.
    pub lineage: String,
    /// One more than that of the state it replaced, from 1.
    pub serial: u64,
    /// Never the same twice: tells whose write this is after an answer was lost. It also names the last runs that wrote the state.
    pub write_id: String,
    /// By the writer's clock.
    pub written: Timestamp,
    /// `user@host`.
    pub writer: String,
    /// None: a lock was broken before anything was recorded, and this keeps its holder from writing.
    pub state: Option<S>,
}

/// Why the bytes are no state of ours.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    #[error("it is truncated or not JSON ({0})")]
    NotJson(String),
    #[error("it was written by a newer kubewright; format {0}, this one reads up to {FORMAT}")]
    Newer(u64),
    /// Its checksum is right, so it is what a release has written.
    #[error("it was written by a newer kubewright; this one does not know {0}")]
    Unknown(String),
    #[error("its checksum does not match its content: it was edited by hand or damaged")]
    Checksum,
    #[error("its content is not a state ({0})")]
    Shape(String),
    #[error("it is the state of another cluster, {0}")]
    OtherCluster(String),
    #[error("it was moved to {0}")]
    Moved(String),
    #[error("it is a backup of the state in {0}, and changes nothing until it is activated")]
    Copy(String),
}

impl Unreadable {
    pub fn is_newer(&self) -> bool {
        matches!(self, Self::Newer(_) | Self::Unknown(_))
    }

    /// Nobody's state any more, as opposed to that of a newer kubewright or of another cluster.
    pub fn is_damage(&self) -> bool {
        !matches!(self, Self::Newer(_) | Self::Unknown(_) | Self::OtherCluster(_) | Self::Moved(_) | Self::Copy(_))
    }
}

#[derive(Deserialize)]
struct Format {
    format: u64,
    moved_to: Option<String>,
    copy_of: Option<String>,
}

/// What stands in the place of a state that was moved. Released versions take it for a newer format, and leave it alone.
pub(super) fn render_pointer(to: &str) -> Vec<u8> {
    format!("{:#}\n", serde_json::json!({"format": POINTER_FORMAT, "moved_to": to})).into_bytes()
}

impl<S: Serialize + Borrow<State>> Document<S> {
    pub fn new(
        cluster: &str,
        lineage: &str,
        serial: u64,
        write_id: String,
        written: Timestamp,
        writer: &str,
        state: Option<S>,
    ) -> Self {
        Self {
            format: state.as_ref().map_or(BASE_FORMAT, |state| state.borrow().compute_format()),
            checksum: NO_CHECKSUM.into(),
            cluster: cluster.into(),
            lineage: lineage.into(),
            serial,
            write_id,
            written,
            writer: writer.into(),
            state,
        }
    }

    /// The document as it is stored: pretty-printed JSON with its checksum, a newline at the end.
    pub fn render(&self) -> Result<Vec<u8>, serde_json::Error> {
        let Self { format, checksum: _, cluster, lineage, serial, write_id, written, writer, state } = self;
        let blank = Document {
            format: *format,
            checksum: NO_CHECKSUM.into(),
            cluster: cluster.clone(),
            lineage: lineage.clone(),
            serial: *serial,
            write_id: write_id.clone(),
            written: *written,
            writer: writer.clone(),
            state: state.as_ref(),
        };
        let mut bytes = serde_json::to_vec_pretty(&blank)?;
        bytes.push(b'\n');
        let head = render_head(*format);
        let end = head.len() + NO_CHECKSUM.len();
        if let (Some(tail), true) = (bytes.get(end..), bytes.starts_with(&head)) {
            let checksum = checksum_of(&head, tail);
            bytes.splice(head.len()..end, checksum.bytes());
        }
        Ok(bytes)
    }
}

impl Document {
    /// Reads what [`Document::render`] wrote for this cluster, and nothing else.
    pub fn read(bytes: &[u8], cluster: &str) -> Result<Self, Unreadable> {
        let mut heads = (BASE_FORMAT..=FORMAT).filter(|format| *format != POINTER_FORMAT).map(render_head);
        let Some((rest, head)) = heads.find_map(|head| Some((bytes.strip_prefix(head.as_slice())?, head))) else {
            return Err(Self::why_not_ours(bytes));
        };
        if !bytes.ends_with(b"\n}\n") {
            return Err(Unreadable::NotJson("it is truncated".into()));
        }
        let (checksum, tail) = rest.split_at_checked(NO_CHECKSUM.len()).ok_or(Unreadable::Checksum)?;
        if checksum != checksum_of(&head, tail).as_bytes() {
            return Err(Unreadable::Checksum);
        }
        let document: Self = serde_json::from_slice(bytes)
            .map_err(|error| Unreadable::Unknown(marked(&format!("one of its values ({error})"))))?;
        if let Some(path) = find_unknown_field(bytes, &document) {
            return Err(Unreadable::Unknown(marked(&format!("its field {path}"))));
        }
        for found in [Some(&document.cluster), document.state.as_ref().map(|state| &state.cluster)].into_iter().flatten() {
            if found != cluster {
                return Err(Unreadable::OtherCluster(found.clone()));
            }
        }
        Ok(document)
    }

    /// Explains bytes that do not begin as this format does: a newer one may have another head, another checksum and other fields.
    fn why_not_ours(bytes: &[u8]) -> Unreadable {
        let Format { format, moved_to, copy_of } = match serde_json::from_slice(bytes) {
            Ok(format) => format,
            Err(error) if error.is_data() => return Unreadable::Shape(error.to_string()),
            Err(error) => return Unreadable::NotJson(error.to_string()),
        };
        if let Some(to) = moved_to {
            return Unreadable::Moved(marked(&to));
        }
        if let Some(of) = copy_of
            && format == POINTER_FORMAT
        {
            return Unreadable::Copy(marked(&of));
        }
        if format > FORMAT { Unreadable::Newer(format) } else { Unreadable::Checksum }
    }
}

/// The text before a document's checksum.
fn render_head(format: u64) -> Vec<u8> {
    format!("{{\n  \"format\": {format},\n  \"checksum\": \"").into_bytes()
}

/// The checksum of a document whose text behind the checksum is `tail`, with zeros in its place.
fn checksum_of(head: &[u8], tail: &[u8]) -> String {
    hex(Sha256::new().chain_update(head).chain_update(NO_CHECKSUM).chain_update(tail).finalize())
}
