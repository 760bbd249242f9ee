//! What in a cluster may know only the CA that a rotation retires.

use serde::Serialize;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct OldCa {
    /// Namespace and `kind/name` of what owns pods that mount the CA.
    pub workloads: Vec<(String, String)>,
    /// Namespace and name of Secrets with a service-account token, which is never signed again.
    pub secrets: Vec<(String, String)>,
    /// Nodes that joined by themselves.
    pub nodes: Vec<String>,
}

impl OldCa {
    /// Names get into commands to paste, so other characters than those of names are replaced.
    pub fn parse(said: &str) -> Self {
        let plain = |word: &str| word.replace(|c: char| !c.is_ascii_alphanumeric() && !"-./".contains(c), "_");
        let mut all = Self::default();
        for line in said.lines() {
            match line.split(' ').collect::<Vec<_>>().as_slice() {
                ["workload", namespace, name, ..] => all.workloads.push((plain(namespace), plain(name))),
                ["secret", namespace, name] => all.secrets.push((plain(namespace), plain(name))),
                ["node", name] => all.nodes.push(plain(name)),
                _ => {}
            }
        }
        all
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
