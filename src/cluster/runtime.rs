//! The container runtimes, and what each cannot be combined with.

use serde::{Deserialize, Serialize};

use crate::address::UrlParts;

/// The container runtime of an instance group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Runtime {
    /// The machine's own, or else the package of its distribution.
    #[default]
    Containerd,
    /// With runc, from the release archives of both projects.
    #[serde(rename = "containerd-upstream")]
    UpstreamContainerd,
    CriO,
    /// Docker Engine, with cri-dockerd.
    Docker,
}

/// An operating system, as far as runtimes tell them apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum System {
    /// Or a later release.
    Debian13,
    OtherDeb,
    Rpm,
}

impl From<super::ImageAlias> for System {
    fn from(alias: super::ImageAlias) -> Self {
        match alias {
            super::ImageAlias::Debian13 => Self::Debian13,
            _ if alias.is_rpm() => Self::Rpm,
            _ => Self::OtherDeb,
        }
    }
}

impl Runtime {
    pub const ALL: [Self; 4] = [Self::Containerd, Self::UpstreamContainerd, Self::CriO, Self::Docker];

    /// As the spec and the machine have it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Containerd => "containerd",
            Self::UpstreamContainerd => "containerd-upstream",
            Self::CriO => "cri-o",
            Self::Docker => "docker",
        }
    }

    /// Whether it reads `[containerd]`, wherever it comes from.
    pub fn is_containerd(self) -> bool {
        match self {
            Self::Containerd | Self::UpstreamContainerd => true,
            Self::CriO | Self::Docker => false,
        }
    }

    /// As its makers write it.
    pub fn title(self) -> &'static str {
        match self {
            Self::Containerd | Self::UpstreamContainerd => "containerd",
            Self::CriO => "CRI-O",
            Self::Docker => "Docker Engine",
        }
    }

    /// The systems that it needs, if this is none of them.
    pub fn needs(self, system: System) -> Option<&'static str> {
        match (self, system) {
            (Self::Containerd | Self::UpstreamContainerd, _) | (_, System::Debian13) | (Self::CriO, System::OtherDeb) => None,
            (Self::CriO, System::Rpm) => Some("Debian or Ubuntu"),
            (Self::Docker, _) => Some("Debian 13"),
        }
    }

    /// Why it cannot pull the images of this registry through this mirror.
    pub fn refuses_mirror(self, registry: &str, url: &str, has_password: bool) -> Option<&'static str> {
        let url = UrlParts::split(url);
        let path = if url.scheme.is_some() { url.path.trim_end_matches('/') } else { "" };
        match self {
            Self::Containerd | Self::UpstreamContainerd => None,
            Self::CriO => {
                (!matches!(path.split('/').next(), Some("" | "v2"))).then_some("takes no mirror with a path before /v2")
            }
            Self::Docker if registry != "docker.io" => Some("has mirrors for docker.io only"),
            Self::Docker if has_password => Some("sends no credentials of their own to mirrors"),
            Self::Docker => (!path.is_empty()).then_some("takes no mirror with a path"),
        }
    }
}

/// Other sources than the projects' own for what distributions do not package.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RuntimeSources {
    pub cri_o_mirror: Option<String>,
    /// The fingerprint of the key that signs that mirror.
    pub cri_o_signing_key: Option<String>,
    /// The URL of an archive of cri-dockerd, and its SHA-256.
    pub cri_dockerd: Option<(String, String)>,
    /// Takes the place of `https://github.com` for containerd and runc.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub containerd_mirror: Option<String>,
}
