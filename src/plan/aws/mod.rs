//! The resources of the account, one file for each kind: what to create, change or leave.

pub mod balancer;
pub(crate) mod balancer_subnets;
pub(crate) mod dns;
pub mod etcd_volumes;
pub(crate) mod existing;
pub mod failed_launches;
pub(crate) mod firewall;
pub mod images;
pub(crate) mod ipv6;
pub(crate) mod machines;
pub(crate) mod network;
pub mod new_subnets;
pub(crate) mod pod_roles;
pub(crate) mod retag;
pub(crate) mod roles;
pub mod runner;
pub mod scaling;
pub(crate) mod vpc_dns;
pub mod zone;
