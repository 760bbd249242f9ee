//! The notes of an import. One that several hosts share is given once, with their names.

use indexmap::IndexMap;
use serde_json::Value;

use crate::clean;
use crate::import::{Kind, Note};
use crate::inspect::secrets::has_secret;

pub(super) const ONLY_THERE: &str = "it stays on the host; put it on each new host before that joins";

#[derive(Default)]
pub(super) struct Notes(IndexMap<(Kind, String, String), Vec<String>>);

impl Notes {
    /// `host` is empty where it is about the whole cluster.
    pub fn add(&mut self, kind: Kind, host: &str, field: &str, text: &str) {
        let hosts = self.0.entry((kind, clean::line(field), clean::whole_line(text))).or_default();
        hosts.extend((!host.is_empty()).then(|| clean::line(host)));
        hosts.dedup();
    }

    /// Whether a value may enter the spec. Otherwise it gets a note.
    pub fn admit(&mut self, host: &str, component: &str, name: &str, value: &Value) -> bool {
        let is_secret = has_secret(name, value);
        if is_secret {
            let way = match component {
                "containerd" if name.contains(".registry.") => "name the registry in [[registries]], with credentials_env",
                _ => "move it to a file on the host, or add it to the spec if it is no secret",
            };
            let text = format!("it may hold a secret, so the spec lacks it and the first update removes it; {way}");
            self.add(Kind::Missing, host, &format!("{component} {name}"), &text);
        }
        !is_secret
    }

    /// For a setting that the spec refuses.
    pub fn add_reserved(&mut self, host: &str, field: &str, reason: &str) {
        self.add(Kind::Missing, host, field, &format!("a spec cannot set it, so the first update resets it ({reason})"));
    }

    pub fn into_list(self) -> Vec<Note> {
        self.0.into_iter().map(|((kind, field, text), hosts)| Note { hosts, ..Note::new(kind, field, text) }).collect()
    }
}
