//! Everything that a plan was made from, besides the cluster.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::ReconcileRequest;
use crate::digest::sha256;
use crate::recipe::secrets::list_variables;
use crate::run::list_named_files;
use crate::spec::SpecPaths;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Inputs {
    /// As it was typed.
    pub spec: String,
    /// The SHA-256 of each file that the spec names, by its path there.
    pub files: BTreeMap<String, String>,
    /// `--set` and `--unset` with their values.
    pub edits: Vec<String>,
    /// The names of the variables that the spec reads. No plan holds or depends on their values.
    pub variables: BTreeSet<String>,
}

impl Inputs {
    pub fn new(request: &ReconcileRequest) -> Self {
        let cluster = &request.spec.cluster;
        let named = SpecPaths::of(&request.spec.bytes).map(|paths| list_named_files(paths, cluster)).unwrap_or_default();
        // A patch that stands in the spec has no path.
        let files = named.into_iter().filter(|(path, _)| !path.is_empty()).map(|(path, bytes)| (path, sha256(bytes)));
        Self {
            spec: request.spec.file.clone(),
            files: files.collect(),
            edits: request.edits.clone(),
            variables: list_variables(cluster).into_iter().map(|(_, name)| name).collect(),
        }
    }

    /// Why the spec means something else now than it did with these inputs.
    pub(super) fn explain_change(&self, now: &Self) -> String {
        let mut changed = now.files.iter().filter(|(path, digest)| self.files.get(*path).is_some_and(|was| was != *digest));
        match changed.next() {
            Some((path, _)) => format!("{path}, which the spec names, has changed"),
            None if self.edits == now.edits => "the spec, or a file that it names, has changed".into(),
            None if self.edits.is_empty() => "the plan was made without --set and --unset".into(),
            None => format!("the plan was made with {}", Vec::from_iter(self.edits.iter().map(crate::shell::word)).join(" ")),
        }
    }
}
