//! The token by which a person logs in to a cluster.

use aws_config::retry::RetryConfig;

use super::connect::Connection;
use super::send::{Repeat, send};
use crate::cloud::CloudError;
use crate::cloud::calls::GET_WEB_IDENTITY_TOKEN;
use crate::cloud::pace::Pace;
use crate::cluster::authentication::TOKEN_SECONDS;
use crate::secret::Secret;

/// `None`: the answer has no token.
pub async fn request_token(connection: &Connection, audience: &str) -> Result<Option<Secret>, CloudError> {
    let config = aws_sdk_sts::config::Builder::from(&connection.sdk).retry_config(RetryConfig::disabled());
    let request = aws_sdk_sts::Client::from_conf(config.build()).get_web_identity_token();
    let request = request.audience(audience).signing_algorithm("RS256").duration_seconds(TOKEN_SECONDS);
    let answer = send(&Pace::default(), &GET_WEB_IDENTITY_TOKEN, Repeat::Harmless, || request.clone().send()).await?;
    Ok(answer.web_identity_token().map(Secret::new))
}
