//! What `import kops` and `import kubeadm` give: a spec, and notes on all that it does not carry over.

use std::path::{Path, PathBuf};

use serde::Serialize;

use crate::spec::{self, Code, Draft, Severity, SpecFiles};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// The spec does not load until this is changed.
    Invalid,
    /// The spec does not do what the field asks for.
    Missing,
    /// kops or the spec's Kubernetes does not know it either.
    Unknown,
    /// Its job is still done, in another way.
    Differs,
    /// A part of kubewright's hardening is off.
    Hardening,
}

/// Something that the user has to know of an import.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Note {
    pub kind: Kind,
    /// The YAML file and the line; none where it is about the whole cluster. For [`Kind::Invalid`] the line is that of the spec.
    pub file: Option<String>,
    pub line: Option<u64>,
    /// The hosts that it is about; none where it is about the whole cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
    pub field: String,
    pub text: String,
}

impl Note {
    pub fn new(kind: Kind, field: impl Into<String>, text: impl Into<String>) -> Self {
        Self { kind, file: None, line: None, hosts: vec![], field: field.into(), text: text.into() }
    }
}

#[derive(Debug, Serialize)]
pub struct Imported {
    pub spec: String,
    pub notes: Vec<Note>,
    /// Why the spec does not load. Each has a note too.
    #[serde(skip)]
    pub errors: Vec<(Code, String)>,
}

impl Imported {
    /// Loads the draft, and adds a note for each of its errors.
    pub fn check(draft: &Draft, mut notes: Vec<Note>) -> Self {
        let spec = draft.text();
        let problems =
            spec::load(Path::new("spec"), spec.as_bytes(), Path::new("/"), &AnyFiles(draft)).err().map(|problems| problems.list);
        let mut errors = vec![];
        for problem in problems.into_iter().flatten().filter(|problem| problem.severity == Severity::Error) {
            errors.push((problem.code, problem.message.clone()));
            let text = problem.help.iter().fold(problem.message, |message, help| format!("{message}; {help}"));
            let line = problem.place.map(|place| place.line as u64);
            notes.push(Note { line, ..Note::new(Kind::Invalid, "spec", text) });
        }
        notes.sort_by_key(|note| (note.kind, note.file.is_none(), note.file.clone(), note.line));
        notes.dedup();
        Self { spec, notes, errors }
    }
}

/// An imported spec names only an SSH key and perhaps a bundle. Their contents are not the import's business.
struct AnyFiles<'a>(&'a Draft);

impl SpecFiles for AnyFiles<'_> {
    fn read(&self, path: &Path) -> Result<Vec<u8>, String> {
        if path.ends_with("VERSION") {
            return Ok(self.0.get("kubernetes").and_then(|version| version.as_str()).unwrap_or_default().into());
        }
        Ok(b"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f".into())
    }

    fn home(&self) -> Option<PathBuf> {
        Some("/".into())
    }
}
