//! What machines are made from, and who logs in to them.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Image {
    /// A name that the plan resolves to a pinned AMI.
    Alias(ImageAlias),
    /// `ami-...`; the login user is in `ssh.user`, or in `ssh_user` of the group.
    Ami(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ImageAlias {
    #[serde(rename = "debian-12")]
    Debian12,
    #[serde(rename = "debian-13")]
    Debian13,
    #[serde(rename = "ubuntu-22.04")]
    Ubuntu2204,
    #[serde(rename = "ubuntu-24.04")]
    Ubuntu2404,
    #[serde(rename = "ubuntu-26.04")]
    Ubuntu2604,
}

impl ImageAlias {
    pub const ALL: [Self; 5] = [Self::Debian12, Self::Debian13, Self::Ubuntu2204, Self::Ubuntu2404, Self::Ubuntu2604];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Debian12 => "debian-12",
            Self::Debian13 => "debian-13",
            Self::Ubuntu2204 => "ubuntu-22.04",
            Self::Ubuntu2404 => "ubuntu-24.04",
            Self::Ubuntu2604 => "ubuntu-26.04",
        }
    }

    /// Login user of the distribution's official AMI.
    pub fn user(self) -> &'static str {
        match self {
            Self::Debian12 | Self::Debian13 => "admin",
            Self::Ubuntu2204 | Self::Ubuntu2404 | Self::Ubuntu2604 => "ubuntu",
        }
    }

    /// systemd listens in the place of its sshd (discourse.ubuntu.com, "SSHd now uses socket-based activation").
    pub fn has_ssh_socket(self) -> bool {
        match self {
            Self::Debian12 | Self::Debian13 | Self::Ubuntu2204 => false,
            Self::Ubuntu2404 | Self::Ubuntu2604 => true,
        }
    }

    /// AWS account that publishes the official AMIs (wiki.debian.org/Cloud/AmazonEC2Image, Canonical's documentation).
    pub fn owner(self) -> &'static str {
        match self {
            Self::Debian12 | Self::Debian13 => "136693071363",
            Self::Ubuntu2204 | Self::Ubuntu2404 | Self::Ubuntu2604 => "099720109477",
        }
    }

    /// `DescribeImages` filter `name`; `arch` is `amd64` or `arm64`.
    pub fn name_pattern(self, arch: &str) -> String {
        match self {
            Self::Debian12 => format!("debian-12-{arch}-*"),
            Self::Debian13 => format!("debian-13-{arch}-*"),
            Self::Ubuntu2204 => format!("ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-{arch}-server-*"),
            Self::Ubuntu2404 => format!("ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-{arch}-server-*"),
            Self::Ubuntu2604 => format!("ubuntu/images/hvm-ssd-gp3/ubuntu-resolute-26.04-{arch}-server-*"),
        }
    }
}
