//! Whether a machine's kubelet runs the static pods that their manifests describe.

use crate::clean::line as clean;

/// An answer to [`super::Query::Manifests`].
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Manifests {
    /// Components, each with the path of a further file that defines its pod.
    pub copies: Vec<(String, String)>,
    /// Components, each with a flag of its manifest that the running process does not have.
    pub missing_flags: Vec<(String, String)>,
    /// Components that pass their own probe now.
    pub healthy: Vec<String>,
}

impl Manifests {
    pub fn parse(text: &str) -> Self {
        let read_pairs = |prefix: &str| -> Vec<(String, String)> {
            let pairs = text.lines().filter_map(|line| line.strip_prefix(prefix)?.split_once(' '));
            pairs.map(|(component, rest)| (clean(component), clean(rest))).collect()
        };
        let healthy = text.lines().filter_map(|line| line.strip_prefix("healthy ")).map(clean).collect();
        Self { copies: read_pairs("copy "), missing_flags: read_pairs("lacks "), healthy }
    }
}
