//! The commands that only read a cluster, its account or its spec.

pub(crate) mod access;
pub mod discover;
pub(crate) mod dump;
pub(crate) mod karpenter;
pub(crate) mod launch;
pub mod outdated;
pub(crate) mod read;
pub(crate) mod render;
pub(crate) mod resources;
pub(crate) mod status;
