//! What machines are made from, and who logs in to them.

use serde::{Deserialize, Serialize};

/// What kubewright sets up.
pub const SYSTEMS: &str = "Debian, Ubuntu, Amazon Linux 2023, Rocky Linux 9 or AlmaLinux 9";
/// What the plan says after the name of a distribution with dnf.
pub const UNTESTED: &str = "has not run in kubewright's tests; its steps have, with Debian's dnf and firewalld";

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
    #[serde(rename = "amazon-linux-2023")]
    AmazonLinux2023,
    #[serde(rename = "rocky-9")]
    Rocky9,
    #[serde(rename = "almalinux-9")]
    AlmaLinux9,
}

impl ImageAlias {
    pub const ALL: [Self; 8] = [
        Self::Debian12,
        Self::Debian13,
        Self::Ubuntu2204,
        Self::Ubuntu2404,
        Self::Ubuntu2604,
        Self::AmazonLinux2023,
        Self::Rocky9,
        Self::AlmaLinux9,
    ];

    pub fn is_rpm(self) -> bool {
        self == Self::AmazonLinux2023 || self.enforces_selinux()
    }

    pub fn enforces_selinux(self) -> bool {
        matches!(self, Self::Rocky9 | Self::AlmaLinux9)
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Debian12 => "debian-12",
            Self::Debian13 => "debian-13",
            Self::Ubuntu2204 => "ubuntu-22.04",
            Self::Ubuntu2404 => "ubuntu-24.04",
            Self::Ubuntu2604 => "ubuntu-26.04",
            Self::AmazonLinux2023 => "amazon-linux-2023",
            Self::Rocky9 => "rocky-9",
            Self::AlmaLinux9 => "almalinux-9",
        }
    }

    /// Login user of the distribution's official AMI.
    pub fn user(self) -> &'static str {
        match self {
            Self::Debian12 | Self::Debian13 => "admin",
            Self::Ubuntu2204 | Self::Ubuntu2404 | Self::Ubuntu2604 => "ubuntu",
            Self::AmazonLinux2023 | Self::AlmaLinux9 => "ec2-user",
            Self::Rocky9 => "rocky",
        }
    }

    /// systemd listens in the place of its sshd (discourse.ubuntu.com, "SSHd now uses socket-based activation").
    pub fn has_ssh_socket(self) -> bool {
        match self {
            Self::Debian12 | Self::Debian13 | Self::Ubuntu2204 => false,
            Self::AmazonLinux2023 | Self::Rocky9 | Self::AlmaLinux9 => false,
            Self::Ubuntu2404 | Self::Ubuntu2604 => true,
        }
    }

    /// AWS account that publishes the official AMIs (wiki.debian.org/Cloud/AmazonEC2Image, and the documentation of the others).
    pub fn owner(self) -> &'static str {
        match self {
            Self::Debian12 | Self::Debian13 => "136693071363",
            Self::Ubuntu2204 | Self::Ubuntu2404 | Self::Ubuntu2604 => "099720109477",
            Self::AmazonLinux2023 => "137112412989",
            Self::Rocky9 => "792107900819",
            Self::AlmaLinux9 => "764336703387",
        }
    }

    /// `DescribeImages` filter `name`; `arch` is `amd64` or `arm64`.
    pub fn name_pattern(self, arch: &str) -> String {
        let of_rpm = if arch == "amd64" { "x86_64" } else { "aarch64" };
        match self {
            Self::Debian12 => format!("debian-12-{arch}-*"),
            Self::Debian13 => format!("debian-13-{arch}-*"),
            Self::Ubuntu2204 => format!("ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-{arch}-server-*"),
            Self::Ubuntu2404 => format!("ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-{arch}-server-*"),
            Self::Ubuntu2604 => format!("ubuntu/images/hvm-ssd-gp3/ubuntu-resolute-26.04-{arch}-server-*"),
            Self::AmazonLinux2023 => format!("al2023-ami-2023.*-kernel-6.1-{}", arch.replace("amd64", "x86_64")),
            Self::Rocky9 => format!("Rocky-9-EC2-Base-9.*.{of_rpm}"),
            Self::AlmaLinux9 => format!("AlmaLinux OS 9.* {of_rpm}"),
        }
    }
}
