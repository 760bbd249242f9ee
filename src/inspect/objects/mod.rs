//! The objects of the Kubernetes API, with the fields that kubewright reads, and the requests for them.
//!
//! A field that is missing or `null` is empty, as it is for Kubernetes. One of another type makes the whole answer an error.

/// Declares objects whose fields have Kubernetes' names in snake case.
macro_rules! objects {
    ($($(#[$doc:meta])* $name:ident { $($(#[$attribute:meta])* $field:ident: $kind:ty),* $(,)? })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, serde::Deserialize)]
        #[serde(default, rename_all = "camelCase")]
        pub struct $name {
            $($(#[$attribute])* #[serde(deserialize_with = "crate::inspect::objects::read_nullable")] pub $field: $kind),*
        }
    )*};
}

mod listing;
mod metadata;
mod node;
mod others;
mod pod;
mod replies;
mod volume;
mod workload;

pub use listing::{Listing, Page, Reading, Request, encode};
pub use metadata::{Condition, Labels, Metadata, Named, Selector, find_condition, seconds};
pub use node::{Lease, Node, NodeSelector};
pub use others::{ApiService, ConfigMap, Discovery, Event, Namespace, Service, SigningRequest};
pub use pod::{Container, ContainerStatus, Pod};
pub use replies::{Replies, Reply, explain_status};
pub use volume::{Claim, Volume};
pub use workload::{Budget, CustomWorkload, Scale, Workload};

fn read_nullable<'de, D: serde::Deserializer<'de>, T: serde::Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    <Option<T> as serde::Deserialize>::deserialize(from).map(Option::unwrap_or_default)
}
