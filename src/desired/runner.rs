//! The names of the runner's Auto Scaling group and of its launch template.

use std::fmt;

pub use crate::cluster::runner::GROUP;
use crate::desired::ResourceId;

/// The name of the Auto Scaling group, which is also its id.
pub fn name(cluster: &str) -> String {
    super::scaling::name(cluster, GROUP)
}

/// The identity of a launch template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Template {
    /// A digest of what the spec and the state's location decide. A machine with another one is replaced.
    pub lasting: String,
    /// A digest of all that the template holds. A newer kubewright alone changes only this one.
    pub content: String,
}

impl Template {
    /// Reads the name that [`Self::name`] gives.
    pub fn read(name: &str) -> Option<Self> {
        let (lasting, content) = name.rsplit('/').next()?.split_once('-')?;
        Some(Self { lasting: lasting.into(), content: content.into() })
    }

    pub fn name(&self, cluster: &str) -> String {
        format!("{cluster}/{GROUP}/{self}")
    }

    pub fn id(&self) -> ResourceId {
        ResourceId::RunnerTemplate(self.to_string())
    }
}

impl fmt::Display for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.lasting, self.content)
    }
}
