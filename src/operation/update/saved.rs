//! Plans from files.

use crate::plan::document::{Command, Document};
use crate::run::OperationError;
use crate::suggestion::Suggest;

/// A plan from a file.
#[derive(Clone, Debug)]
pub struct SavedPlan {
    /// As it was typed.
    pub file: String,
    pub document: Document,
    /// `--set` and `--unset` with their values, which a new plan needs too.
    pub edits: Vec<String>,
}

impl SavedPlan {
    /// Reads what a dry run wrote.
    pub fn read(file: &str, bytes: &[u8]) -> Result<Self, OperationError> {
        let document = Document::read(bytes).map_err(|why| OperationError::NoPlan { file: file.to_owned(), why })?;
        Ok(Self { file: file.to_owned(), document, edits: vec![] })
    }

    /// The refusal that says what moved.
    pub fn moved(&self, moved: Vec<String>) -> OperationError {
        let Document { command, basis, plan, .. } = &self.document;
        let verb = match command {
            // The cluster may exist by now.
            Command::Create => Suggest::Apply.unnamed(),
            Command::Update => Suggest::Update.of(&plan.cluster),
        };
        let again = verb.each("-f", basis.spec.as_ref().map(|spec| &spec.file)).flag_if(basis.new_images, "--new-images");
        let again = again.with(&self.edits).option("--plan-out", &self.file).into();
        OperationError::PlanMoved { file: self.file.clone(), moved, again }
    }

    pub(crate) fn refuse(&self, moved: Vec<String>) -> Result<(), OperationError> {
        if moved.is_empty() { Ok(()) } else { Err(self.moved(moved)) }
    }
}

/// Refuses a plan that calls without an answer may still change.
pub fn settled(document: &Document) -> Result<(), OperationError> {
    match document.plan.unanswered {
        0 => Ok(()),
        n => Err(OperationError::NotSettled {
            cluster: document.plan.cluster.clone(),
            calls: if n == 1 { "1 call".to_owned() } else { format!("{n} calls") },
        }),
    }
}
