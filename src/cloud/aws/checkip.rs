//! The public address of this machine, as AWS's own service sees it. No API tells it.

use std::net::Ipv4Addr;
use std::time::Duration;

use aws_smithy_runtime_api::client::http::HttpConnector;
use aws_smithy_runtime_api::client::orchestrator::HttpRequest;
use aws_smithy_types::byte_stream::ByteStream;

use super::classify::causes;

pub const URL: &str = "https://checkip.amazonaws.com/";
const LIMIT: Duration = Duration::from_secs(10);
/// An address and its newline.
const LONGEST: usize = 32;

pub async fn public_address(url: &str) -> Result<Ipv4Addr, String> {
    let ask = async {
        let connector = super::connect::connector(super::trust::context(None).map_err(|error| error.message)?, None, None);
        let answer =
            connector.call(HttpRequest::get(url).map_err(|error| causes(&error))?).await.map_err(|error| causes(&error))?;
        let (mut body, mut bytes) = (ByteStream::new(answer.into_body()), vec![]);
        while let Some(part) = body.try_next().await.map_err(|error| causes(&error))?.filter(|_| bytes.len() <= LONGEST) {
            bytes.extend_from_slice(&part);
        }
        String::from_utf8_lossy(&bytes).trim().parse().map_err(|_| "its answer is not an IPv4 address".to_owned())
    };
    tokio::time::timeout(LIMIT, ask)
        .await
        .unwrap_or_else(|_| Err("it does not answer".into()))
        .map_err(|why| format!("{url}: {why}"))
}
