//! Reads the world into the values of [`crate::observed`]: the AWS account, hosts, DNS, and what only machines know. Nothing here changes it.

pub mod account;
pub(crate) mod api;
pub(crate) mod delegation;
pub(crate) mod domains;
pub(crate) mod hosts;
pub mod images;
pub(crate) mod installed;
pub(crate) mod keys;
pub mod kubeadm;
mod pod_roles;
pub(crate) mod scaling;
pub(crate) mod unreachable;
pub(crate) mod updates;
mod zones;
