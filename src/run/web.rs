//! What the operator's machine looks up outside of AWS's APIs. No action of a plan depends on it.

use std::net::Ipv4Addr;
use std::time::Duration;

use async_trait::async_trait;

use crate::cloud::aws::http;

const LIMIT: Duration = Duration::from_secs(10);
/// The end of the error for a file that the server denies.
pub const FORBIDDEN: &str = "HTTP status 403";
pub const OFFLINE: &str = "the internet is not asked";

#[async_trait]
pub trait Web: Send + Sync {
    /// A small text; `None`: the server has no such file.
    async fn get(&self, _url: &str) -> Result<Option<String>, String> {
        Err(OFFLINE.into())
    }

    /// The address from which this machine reaches the internet.
    async fn find_public_address(&self) -> Result<Ipv4Addr, String> {
        Err(OFFLINE.into())
    }

    /// What `gpg --with-colons` prints of an armored key.
    async fn describe_key(&self, armored: &str) -> Result<String, String> {
        let describe = async {
            let home = tempfile::tempdir()?;
            std::fs::write(home.path().join("key"), armored)?;
            let mut gpg = tokio::process::Command::new("gpg");
            gpg.args(["--homedir", ".", "--batch", "--no-autostart", "--with-colons", "--show-keys", "key"]);
            gpg.current_dir(home.path()).kill_on_drop(true).output().await
        };
        let output = describe.await.map_err(|error| format!("gpg cannot be started: {error}"))?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

pub struct Offline;

impl Web for Offline {}

pub struct Internet {
    /// The service that tells a caller's address, or why there is none.
    pub checkip: Result<String, String>,
}

#[async_trait]
impl Web for Internet {
    async fn get(&self, url: &str) -> Result<Option<String>, String> {
        let answer = tokio::time::timeout(LIMIT, http::get(url)).await.unwrap_or_else(|_| Err("it does not answer".into()));
        answer.map_err(|why| crate::clean::line(&format!("{url}: {why}")))
    }

    async fn find_public_address(&self) -> Result<Ipv4Addr, String> {
        let url = self.checkip.as_ref()?;
        self.get(url).await?.unwrap_or_default().trim().parse().map_err(|_| format!("{url}: its answer is not an IPv4 address"))
    }
}
