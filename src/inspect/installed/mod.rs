//! Reads what machines and the API say of the things that kubewright has installed, and judges which differences break the cluster.

mod blame;
mod files;
mod objects;
mod symptoms;

pub use blame::judge_objects;
pub use files::judge_files;
pub use objects::{Objects, list_system_objects};
pub use symptoms::{SymptomLists, Symptoms};

use base64::Engine as _;

use crate::desired::settings::Difference;

/// The lines of an answer that begin with this word, without it.
fn select_lines<'a>(text: &'a str, word: &'a str) -> impl Iterator<Item = &'a str> {
    text.lines().filter_map(move |line| line.strip_prefix(word)?.strip_prefix(' '))
}

fn decode(encoded: &str) -> Option<String> {
    String::from_utf8(base64::engine::general_purpose::STANDARD.decode(encoded).ok()?).ok()
}

/// `was` is what kubewright has installed.
fn describe_setting(name: &str, Difference { was, is, .. }: &Difference) -> String {
    match (was, is) {
        (Some(was), Some(is)) => format!("{name} is {is}, was {was}"),
        (None, Some(is)) => format!("{name}={is} was added"),
        (_, None) => format!("{name} was removed"),
    }
}
