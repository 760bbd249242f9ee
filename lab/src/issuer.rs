//! The issuer of the tokens that STS signs. Each account has a name below [`DOMAIN`], on the apt repository's https server.

use hyper::Method;
use serde_json::json;

use crate::http::{self, MOTO};

/// The same as in `emulator/outbound_tokens.py`.
pub const DOMAIN: &str = "tokens.lab.internal";

pub fn is_host(host: &str) -> bool {
    host.split_once('.').is_some_and(|(_, domain)| domain == DOMAIN)
}

/// The discovery document or the JWKS, as JSON.
pub async fn document(host: &str, path: &str) -> Option<String> {
    let found = http::json(MOTO, Method::GET, "/lab/issuer", &json!({"host": host, "path": path})).await;
    found
        .inspect_err(|error| tracing::error!("issuer: {error:#}"))
        .ok()
        .filter(|found| !found.is_null())
        .map(|found| found.to_string())
}
