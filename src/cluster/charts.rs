//! Helm charts and their values.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Fields;

/// A chart that is installed as a release of the add-on's name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chart {
    pub source: ChartSource,
    /// Of the packaged chart. A bundle's file with this checksum takes the place of a download.
    pub sha256: String,
    pub namespace: String,
    pub values: Values,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ChartSource {
    /// The packaged chart itself, in base64.
    Archive(String),
    Url(String),
    /// A name in a chart repository, or without one an `oci://` reference.
    Pulled {
        reference: String,
        repository: Option<String>,
        version: String,
    },
}

/// A chart's values. Each field overrides those before it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Values {
    /// The text of a values file.
    pub file: Option<String>,
    pub inline: Fields,
    /// By the dotted path of a value, the variable of the operator's environment that holds it.
    pub env: BTreeMap<String, String>,
}

impl super::Cluster {
    pub fn has_charts(&self) -> bool {
        self.addons.iter().any(|addon| matches!(addon.manifest, super::Manifest::Chart(_)))
    }
}

impl ChartSource {
    /// The arguments of `helm pull`. Empty: the chart is not pulled.
    pub fn pull(&self) -> Vec<String> {
        let Self::Pulled { reference, repository, version } = self else { return vec![] };
        let repository = repository.iter().map(|url| format!("--repo={url}"));
        [reference.clone(), format!("--version={version}")].into_iter().chain(repository).collect()
    }
}
