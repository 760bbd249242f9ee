//! Quotas and settings with which an account can refuse a cluster.

use super::{Instance, InstanceState, MachineType};

/// Instance families that share a quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Families {
    Standard,
    GAndVt,
    P,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Quota {
    Vcpus { families: Families, spot: bool },
    ElasticIps,
    Vpcs,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaUse {
    pub limit: u64,
    pub used: u64,
}

/// The mode of VPC Block Public Access.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum InternetBlock {
    #[default]
    Off,
    /// Only NAT gateways and egress-only gateways still reach the internet.
    Ingress,
    Bidirectional,
}

impl Quota {
    /// `None`: the family has a quota that is not listed here.
    pub fn of_machine(machine_type: &str, spot: bool) -> Option<Self> {
        let families = match machine_type.split(|c: char| !c.is_ascii_lowercase()).next()? {
            "g" | "gr" | "vt" => Families::GAndVt,
            "p" => Families::P,
            "dl" | "hpc" | "inf" | "mac" | "trn" => return None,
            family if family.starts_with(['a', 'c', 'd', 'h', 'i', 'm', 'r', 't', 'z']) => Families::Standard,
            _ => return None,
        };
        Some(Self::Vcpus { families, spot })
    }

    /// The service and the code in Service Quotas, and what is counted.
    pub fn describe(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Vcpus { families: Families::Standard, spot: false } => ("ec2", "L-1216C47A", "On-Demand vCPUs"),
            Self::Vcpus { families: Families::Standard, spot: true } => ("ec2", "L-34B43A08", "Spot vCPUs"),
            Self::Vcpus { families: Families::GAndVt, spot: false } => ("ec2", "L-DB2E81BA", "On-Demand G and VT vCPUs"),
            Self::Vcpus { families: Families::GAndVt, spot: true } => ("ec2", "L-3819A6DF", "Spot G and VT vCPUs"),
            Self::Vcpus { families: Families::P, spot: false } => ("ec2", "L-417A185B", "On-Demand P vCPUs"),
            Self::Vcpus { families: Families::P, spot: true } => ("ec2", "L-7212CCBC", "Spot P vCPUs"),
            Self::ElasticIps => ("ec2", "L-0263D0A3", "Elastic IPs"),
            Self::Vpcs => ("vpc", "L-F678F1CE", "VPCs"),
        }
    }

    /// How much of this quota the instances take.
    pub fn count_vcpus<'a>(self, instances: impl Iterator<Item = &'a Instance>, types: &[MachineType]) -> u64 {
        instances
            .filter(|instance| matches!(instance.state, InstanceState::Pending | InstanceState::Running))
            .filter(|instance| Self::of_machine(&instance.machine_type, instance.spot) == Some(self))
            .filter_map(|instance| types.iter().find(|known| known.name == instance.machine_type))
            .map(|known| u64::from(known.vcpus))
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_standard(name: &str) -> bool {
        Quota::of_machine(name, false) == Some(Quota::Vcpus { families: Families::Standard, spot: false })
    }

    #[test]
    fn families_with_quotas_of_their_own_are_not_standard() {
        for standard in [
            "a1.large",
            "c7i-flex.large",
            "d3.xlarge",
            "h1.2xlarge",
            "im4gn.large",
            "m6i.large",
            "r7g.large",
            "t3.medium",
            "z1d.large",
        ] {
            assert!(is_standard(standard), "{standard}");
        }
        for other in [
            "dl1.24xlarge",
            "f1.2xlarge",
            "g5.xlarge",
            "hpc7a.12xlarge",
            "inf2.xlarge",
            "mac2.metal",
            "p5.48xlarge",
            "trn1.2xlarge",
            "u-6tb1.metal",
            "x2gd.large",
        ] {
            assert!(!is_standard(other), "{other}");
        }
    }
}
