//! The smallest interface to AWS that kubewright calls. [`aws`] is the only place that names `aws-sdk-*`; [`fake`] remembers.

use async_trait::async_trait;

mod around;
pub mod aws;
pub mod calls;
pub mod codes;
pub mod error;
#[cfg(any(test, feature = "stand-ins"))]
pub mod fake;
pub mod none;
pub mod optional;
pub mod pace;
pub mod permissions;
mod reader;
pub mod resolve;

pub use error::{CloudError, ErrorClass};
pub use reader::CloudReader;

use crate::change::{Change, Changed};
pub use crate::observed::NetworkInterface;
pub use around::around;

/// An object that AWS made less than this ago may be missing from a listing (EC2 developer guide, "Eventual consistency"). A
/// negative answer counts once the record is older, and two reads agree.
pub const SETTLE: std::time::Duration = std::time::Duration::from_secs(60);

/// Which objects a listing returns. Listings follow every page, at the largest page size.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Objects with the tag `kubewright.io/cluster-uid` = uid.
    Uid(String),
    /// Objects with the tag `kubewright.io/cluster` = name, whatever their uid.
    Name(String),
    /// Objects in a VPC, whoever made them (subnets, route tables, groups, instances); the VPC itself for [`CloudReader::vpcs`].
    Vpc(String),
    /// Objects with a tag: its key and its value.
    Tag(String, String),
    /// All objects of the region: the only way to find one that has lost its tags and is in no VPC.
    Region,
}

/// How many calls were made since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Calls {
    pub reads: u64,
    pub changes: u64,
    pub throttled: u64,
}

/// One account and region. Guards wrap only [`Cloud::change`], and code that gets only the reader cannot change anything.
#[async_trait]
pub trait Cloud: Send + Sync {
    fn reader(&self) -> &(dyn CloudReader + 'static);

    /// Makes one change. All references must be resolved. A lost answer is [`ErrorClass::Ambiguous`].
    async fn change(&self, change: &Change) -> Result<Changed, CloudError>;
}

impl std::ops::Deref for dyn Cloud + '_ {
    type Target = dyn CloudReader;

    fn deref(&self) -> &Self::Target {
        self.reader()
    }
}
