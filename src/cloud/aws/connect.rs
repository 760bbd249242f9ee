//! Credentials, region and endpoints, found the way every AWS tool finds them.

use std::time::Duration;

use aws_config::default_provider::credentials::DefaultCredentialsChain;
use aws_config::identity::IdentityCache;
use aws_config::profile::{Profile, ProfileSet};
use aws_config::provider_config::ProviderConfig;
use aws_config::retry::RetryConfig;
use aws_config::timeout::TimeoutConfig;
use aws_config::{AppName, BehaviorVersion, Region, SdkConfig};
use aws_credential_types::provider::ProvideCredentials as _;
use aws_credential_types::provider::error::CredentialsError;
use aws_smithy_http_client::proxy::ProxyConfig;
use aws_smithy_http_client::tls::{Provider, TlsContext, rustls_provider::CryptoMode};
use aws_smithy_http_client::{Builder, Connector, ConnectorBuilder};
use aws_smithy_runtime_api::client::http::{HttpClient as _, HttpConnectorSettings, SharedHttpClient, http_client_fn};
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;

use super::classify::{causes, neutral};
use super::credentials::{Cached, CredentialsCache};
use crate::cloud::codes::WANTS_MFA;
use crate::cloud::{CloudError, ErrorClass};

/// TCP and TLS; the SDK's own default.
pub const CONNECT_TIMEOUT: Duration = Duration::from_millis(3100);
/// One attempt of one call.
pub const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(15);
/// One attempt of `DescribeInstances`, whose pages of 1,000 instances are large.
pub const LONG_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(60);
/// A `credential_process` may ask a person for a code.
const CREDENTIALS_TIMEOUT: Duration = Duration::from_secs(60);

/// Who calls, and where.
#[derive(Clone, Debug)]
pub struct Connection {
    /// Region, credentials (refreshed as they expire), endpoints and time-outs; for the S3 store too.
    pub sdk: SdkConfig,
    pub region: String,
}

/// Finds credentials by the SDK's whole chain (environment, profile with `aws login`, SSO, assumed role or `credential_process`, web identity,
/// container, instance metadata) and loads them once, so that a missing login is told at the start.
///
/// `region`: of the spec; `None` takes it from the environment, the profile or the instance.
pub async fn connect(region: Option<&str>, cache: &CredentialsCache) -> Result<Connection, CloudError> {
    let region = region.map(|name| Region::new(name.to_owned()));
    let profiles = profiles().await;
    let trust = super::trust::context(profiles.as_ref())?;
    let http = http_client(move |settings, components| connector(trust.clone(), settings, components));
    let providers = ProviderConfig::default().with_http_client(http.clone());
    // Off EC2 the metadata address answers nothing: two short attempts, not the SDK's four of ten seconds.
    let metadata = aws_config::imds::Client::builder()
        .configure(&providers)
        .max_attempts(2)
        .connect_timeout(Duration::from_secs(1))
        .read_timeout(Duration::from_secs(1))
        .operation_timeout(Duration::from_secs(5))
        .build();
    let mut chain = DefaultCredentialsChain::builder().configure(providers).imds_client(metadata);
    // As with the aws command, a session of `aws login` is refreshed in its profile's region, wherever the cluster is.
    let login = profiles.as_ref().and_then(|profiles| profile_with(profiles, "login_session"));
    let login_region = login.and_then(|profile| profile.get("region")).map(|name| Region::new(name.to_owned()));
    chain.set_region(login_region.or_else(|| region.clone()));
    let mut loader = aws_config::defaults(BehaviorVersion::latest())
        .http_client(http)
        .credentials_provider(Cached { cache: cache.clone(), source: chain.build().await })
        .identity_cache(IdentityCache::lazy().load_timeout(CREDENTIALS_TIMEOUT).build())
        .timeout_config(timeouts(ATTEMPT_TIMEOUT))
        .retry_config(RetryConfig::standard());
    if let Ok(name) = AppName::new("kubewright") {
        loader = loader.app_name(name);
    }
    if let Some(region) = region {
        loader = loader.region(region);
    }
    let sdk = loader.load().await;
    let Some(region) = sdk.region().map(ToString::to_string) else {
        return Err(CloudError {
            class: ErrorClass::Fatal,
            action: "aws".to_owned(),
            code: "no region".to_owned(),
            message: "no AWS region is set; set AWS_REGION, or `region` in the profile".to_owned(),
            request_id: None,
        });
    };
    let no_credentials = |code: &str, why: &str| no_credentials(code, why, profiles.as_ref());
    let Some(provider) = sdk.credentials_provider() else { return Err(no_credentials("none", "there is no provider")) };
    match tokio::time::timeout(CREDENTIALS_TIMEOUT, provider.provide_credentials()).await {
        Ok(Ok(_)) => Ok(Connection { sdk, region }),
        Ok(Err(CredentialsError::CredentialsNotLoaded(_))) => {
            Err(no_credentials("none", "nothing in the environment, the profile files, the container or the instance metadata"))
        }
        Ok(Err(error)) => match profiles.as_ref().and_then(profile_with_mfa) {
            Some(profile) => Err(CloudError {
                class: ErrorClass::Credentials,
                action: "credentials".to_owned(),
                code: WANTS_MFA.to_owned(),
                message: neutral(&format!(
                    "the role of profile `{profile}` requires an MFA code (`mfa_serial`), which only the aws command asks for"
                )),
                request_id: None,
            }),
            None => Err(no_credentials("failed", &causes(&error))),
        },
        Err(_) => Err(no_credentials("timeout", "no answer within a minute")),
    }
}

/// The profiles in the files that this environment names.
async fn profiles() -> Option<ProfileSet> {
    let (disk, variables, files) = Default::default();
    aws_config::profile::load(&disk, &variables, &files, None).await.ok()
}

fn profile_with_mfa(profiles: &ProfileSet) -> Option<String> {
    profile_with(profiles, "mfa_serial").map(|profile| profile.name().to_owned())
}

/// The profile that is in use, or one that its role is assumed from, if it has this key.
fn profile_with<'a>(profiles: &'a ProfileSet, key: &str) -> Option<&'a Profile> {
    let source = |profile: &&Profile| profiles.get_profile(profile.get("source_profile")?);
    let chain = std::iter::successors(profiles.get_profile(profiles.selected_profile()), source);
    // A profile may name itself as its source.
    chain.take(profiles.profiles().count()).find(|profile| profile.get(key).is_some())
}

fn advise_login(profiles: Option<&ProfileSet>) -> String {
    for (key, command) in [("login_session", "login"), ("sso_session", "sso login"), ("sso_start_url", "sso login")] {
        if let Some(profile) = profiles.and_then(|profiles| profile_with(profiles, key)) {
            return format!("log in with `aws {command} --profile {}`", crate::shell::word(profile.name()));
        }
    }
    "set AWS_PROFILE, or log in with `aws login` or `aws sso login`".into()
}

fn no_credentials(code: &str, why: &str, profiles: Option<&ProfileSet>) -> CloudError {
    let advice = if super::trust::is_untrusted(why) { super::trust::ADVICE.into() } else { advise_login(profiles) };
    // A profile that is misspelt or incomplete looks like none at all to the SDK.
    let profile = std::env::var("AWS_PROFILE").map(|name| format!(" in profile `{name}`")).unwrap_or_default();
    CloudError {
        class: ErrorClass::Credentials,
        action: "credentials".to_owned(),
        code: code.to_owned(),
        message: neutral(&format!("no AWS credentials{profile}: {why}; {advice}")),
        request_id: None,
    }
}

/// One HTTP client for all services, which makes its connector at the first request. A connector parses every trusted CA.
fn http_client(
    connector: impl Fn(Option<&HttpConnectorSettings>, Option<&RuntimeComponents>) -> Connector + Send + Sync + 'static,
) -> SharedHttpClient {
    let client = Builder::new().build_with_connector_fn(connector);
    // Without this wrapper, each service's client would make one more connector and drop it.
    http_client_fn(move |settings, components| client.http_connector(settings, components))
}

pub(super) fn connector(
    trust: TlsContext,
    settings: Option<&HttpConnectorSettings>,
    components: Option<&RuntimeComponents>,
) -> Connector {
    let mut connector = ConnectorBuilder::default().tls_provider(Provider::Rustls(CryptoMode::AwsLc)).tls_context(trust);
    connector.set_connector_settings(settings.cloned());
    connector.set_sleep_impl(components.and_then(|components| components.sleep_impl()));
    connector.set_proxy_config(Some(ProxyConfig::from_env()));
    connector.build()
}

/// Every call ends soon. By itself the SDK waits minutes for an answer, and for S3 without a limit.
pub(super) fn timeouts(attempt: Duration) -> TimeoutConfig {
    TimeoutConfig::builder()
        .connect_timeout(CONNECT_TIMEOUT)
        // Each service has its own default, and each value would need another connector. An attempt ends much earlier.
        .disable_read_timeout()
        .operation_attempt_timeout(attempt)
        .operation_timeout(attempt.saturating_mul(4))
        .build()
}

#[cfg(test)]
mod tests {
    // Their other names are those of a crate that nothing else here needs.
    #[expect(deprecated)]
    use aws_config::profile::profile_file::{ProfileFileKind, ProfileFiles};

    use super::*;

    #[tokio::test]
    async fn all_services_and_requests_share_one_connector() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { while listener.accept().await.is_ok() {} });
        let (made, connectors) = std::sync::mpsc::channel();
        let http = http_client(move |_, _| {
            made.send(()).unwrap();
            Connector::builder().build_http()
        });
        let keys = aws_credential_types::Credentials::new("test", "test", None, None, "test");
        let sdk = SdkConfig::builder()
            .behavior_version(BehaviorVersion::latest())
            .region(Region::new("us-east-1"))
            .credentials_provider(aws_credential_types::provider::SharedCredentialsProvider::new(keys))
            .retry_config(RetryConfig::disabled())
            .timeout_config(timeouts(ATTEMPT_TIMEOUT))
            .endpoint_url(endpoint)
            .http_client(http)
            .build();
        let (sts, ec2) = (aws_sdk_sts::Client::new(&sdk), aws_sdk_ec2::Client::new(&sdk));
        assert_eq!(connectors.try_iter().count(), 0);
        sts.get_caller_identity().send().await.unwrap_err();
        ec2.describe_vpcs().send().await.unwrap_err();
        aws_sdk_s3::Client::new(&sdk).list_buckets().send().await.unwrap_err();
        assert_eq!(connectors.try_iter().count(), 1);
    }

    #[tokio::test]
    async fn a_role_that_wants_mfa_is_found_along_its_sources() {
        const MFA: &str = "mfa_serial = arn:aws:iam::111122223333:mfa/jane\n";
        for (text, found) in [
            (format!("[default]\nrole_arn = r\n{MFA}"), Some("default")),
            (format!("[default]\nrole_arn = r\nsource_profile = base\n[profile base]\nrole_arn = b\n{MFA}"), Some("base")),
            (format!("[default]\nrole_arn = r\nsource_profile = base\n[profile base]\nregion = x\n[profile other]\n{MFA}"), None),
            ("[default]\nrole_arn = r\nsource_profile = default\n".to_owned(), None),
            ("[default]\nrole_arn = r\nsource_profile = gone\n".to_owned(), None),
            (String::new(), None),
        ] {
            #[expect(deprecated)]
            let files = ProfileFiles::builder().with_contents(ProfileFileKind::Config, text.clone()).build();
            let (disk, variables) = Default::default();
            let profiles = aws_config::profile::load(&disk, &variables, &files, None).await.unwrap();
            assert_eq!(profile_with_mfa(&profiles).as_deref(), found, "{text}");
        }
    }
}
