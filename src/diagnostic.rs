//! A problem as a person reads it: what failed, why, what is left, and what to type.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Something that is wrong, and how to fix it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, thiserror::Error)]
#[schemars(rename = "Problem")]
#[error("{what}")]
pub struct Diagnostic {
    /// What is wrong.
    pub what: String,
    /// Details as `(label, text)`, such as `why` and `left`, in the order in which they are shown.
    #[serde(skip)]
    pub rows: Vec<(String, String)>,
    /// What to do about it.
    pub next: Option<String>,
}

impl Diagnostic {
    pub fn new(what: impl Into<String>) -> Self {
        Self { what: what.into(), ..Self::default() }
    }

    #[must_use]
    pub fn row(mut self, label: &str, text: impl Into<String>) -> Self {
        self.rows.push((label.into(), text.into()));
        self
    }

    #[must_use]
    pub fn rows(self, rows: Vec<(&str, String)>) -> Self {
        rows.into_iter().fold(self, |diagnostic, (label, text)| diagnostic.row(label, text))
    }

    #[must_use]
    pub fn next(self, next: impl Into<String>) -> Self {
        self.maybe_next(Some(next.into()))
    }

    #[must_use]
    pub fn maybe_next(self, next: Option<String>) -> Self {
        Self { next, ..self }
    }

    /// What to do next; empty if nothing is known to help.
    pub fn advice(&self) -> &str {
        self.next.as_deref().unwrap_or_default()
    }
}

/// For a message: the first few, and a count of the others.
pub fn join_names<T: AsRef<str>>(names: &[T]) -> String {
    const NAMED: usize = 5;
    let named = Vec::from_iter(names.iter().take(NAMED).map(AsRef::as_ref)).join(", ");
    match names.len().saturating_sub(NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}
