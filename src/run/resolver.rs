//! DNS and OpenSSH's known hosts, as the operator's machine sees them.

use std::time::Duration;

use async_trait::async_trait;
use hickory_resolver::proto::rr::RecordType;

use crate::bootstrap::ssh::OpenSsh;
use crate::cluster::{SshAuth, SshServer};

const LIMIT: Duration = Duration::from_secs(5);

/// Asks the DNS. Never for a name of the cluster that is not there yet: the negative answer would be cached.
#[async_trait]
pub trait Resolver: Send + Sync {
    /// Name servers of a zone; empty where the zone is not delegated. An error where nobody could be asked.
    async fn name_servers(&self, zone: &str) -> Result<Vec<String>, String>;
    /// Whether a name leads to an address from here; `None`: nobody could be asked.
    async fn finds(&self, name: &str) -> Option<bool>;
    /// The host keys that OpenSSH's client on this machine trusts for a server.
    async fn host_keys(&self, _: &SshServer, _: Option<&SshServer>, _: &SshAuth) -> Vec<String> {
        vec![]
    }
}

/// The resolver of this machine.
pub struct SystemResolver(pub OpenSsh);

#[async_trait]
impl Resolver for SystemResolver {
    async fn host_keys(&self, server: &SshServer, bastion: Option<&SshServer>, auth: &SshAuth) -> Vec<String> {
        self.0.host_keys(server, bastion, auth).await
    }

    async fn name_servers(&self, zone: &str) -> Result<Vec<String>, String> {
        let resolver = hickory_resolver::TokioResolver::builder_tokio()
            .map_err(|error| error.to_string())?
            .build()
            .map_err(|error| error.to_string())?;
        let asked = tokio::time::timeout(LIMIT, resolver.lookup(format!("{zone}."), RecordType::NS)).await;
        match asked.map_err(|_| format!("no answer within {} s", LIMIT.as_secs()))? {
            Ok(lookup) => Ok(lookup
                .answers()
                .iter()
                .filter(|record| record.record_type() == RecordType::NS)
                .map(|record| record.data.to_string())
                .collect()),
            Err(error) if error.is_no_records_found() => Ok(vec![]),
            Err(error) => Err(error.to_string()),
        }
    }

    async fn finds(&self, name: &str) -> Option<bool> {
        let resolver = hickory_resolver::TokioResolver::builder_tokio().ok()?.build().ok()?;
        match tokio::time::timeout(LIMIT, resolver.lookup_ip(format!("{name}."))).await.ok()? {
            Ok(found) => Some(found.iter().next().is_some()),
            Err(error) => error.is_no_records_found().then_some(false),
        }
    }
}

/// Answers as it was made to, for tests. Names are found in a zone that is delegated.
#[cfg(any(test, feature = "stand-ins"))]
pub struct FakeResolver(pub Result<Vec<String>, String>);

#[cfg(any(test, feature = "stand-ins"))]
#[async_trait]
impl Resolver for FakeResolver {
    async fn name_servers(&self, _zone: &str) -> Result<Vec<String>, String> {
        self.0.clone()
    }

    async fn finds(&self, _name: &str) -> Option<bool> {
        self.0.as_ref().ok().map(|servers| !servers.is_empty())
    }
}
