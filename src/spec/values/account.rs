//! Names of what exists outside of the spec: objects of the account, policies, keys, manifests.

use super::hooks::SnapshotPlace;
use super::names::is_label;
use super::{not, texts};
use crate::address::UrlParts;
use crate::cluster::{Bucket, Selector};
use crate::spec::problem::{Code, Fault, quoted};
use crate::spec::read::Text;

fn is_hex(text: &str) -> bool {
    text.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b))
}

fn selector(text: &str, prefix: &str) -> Result<Selector, Fault> {
    let is_id = text.strip_prefix(prefix).is_some_and(|id| matches!(id.len(), 8 | 17) && is_hex(id));
    match text.strip_prefix("tag:").and_then(|tag| tag.split_once('=')) {
        Some((key, value)) if !key.is_empty() => Ok(Selector::Tag(key.into(), value.into())),
        _ if is_id => Ok(Selector::Id(text.into())),
        // kops names its subnets after their zones.
        _ if super::net::Zone::parse(text).is_ok() => {
            Err(Fault::new(Code::Existing, format!("{} is an availability zone", quoted(text)))
                .help("zones belong in `zones`; this key takes ids or tags"))
        }
        _ => Err(Fault::new(Code::Existing, format!("{} is neither an id nor a tag", quoted(text)))
            .help(format!("`{prefix}` and 17 (older ones: 8) of the characters 0-9 and a-f, or `tag:KEY=VALUE`"))),
    }
}

macro_rules! selectors {
    ($($name:ident = $prefix:literal;)*) => {$(
        #[derive(Clone, Debug)]
        pub(crate) struct $name(pub Selector);

        impl Text for $name {
            const WHAT: &'static str = concat!("an id that begins with `", $prefix, "`, or `tag:KEY=VALUE`");

            fn parse(text: &str) -> Result<Self, Fault> {
                selector(text, $prefix).map(Self)
            }
        }
    )*};
}

selectors! {
    VpcName = "vpc-";
    SubnetName = "subnet-";
    SecurityGroupName = "sg-";
}

/// What follows the account in an ARN of this service.
fn resource<'a>(arn: &'a str, service: &str) -> Option<&'a str> {
    let plain = arn.len() <= 2048 && arn.bytes().all(|b| b.is_ascii_alphanumeric() || b"+=,.@_/:-".contains(&b));
    match arn.splitn(6, ':').collect::<Vec<_>>().as_slice() {
        ["arn", _, of, _, _, resource] if plain && *of == service => Some(resource),
        _ => None,
    }
}

#[derive(Clone, Debug)]
pub(crate) struct PolicyArn(pub String);

impl Text for PolicyArn {
    const WHAT: &'static str = "the ARN of a managed policy";

    fn parse(text: &str) -> Result<Self, Fault> {
        match resource(text, "iam").and_then(|resource| resource.strip_prefix("policy/")) {
            Some(name) if !name.is_empty() => Ok(Self(text.into())),
            _ => Err(Fault::new(Code::InstanceProfile, format!("{} is not the ARN of a policy", quoted(text)))
                .help("`aws iam list-policies` shows them")),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct KmsKey(pub String);

impl Text for KmsKey {
    const WHAT: &'static str = "a KMS key: its ARN, its id, or `alias/NAME`";

    fn parse(text: &str) -> Result<Self, Fault> {
        let key = resource(text, "kms").unwrap_or(text);
        let id = key.trim_start_matches("key/").trim_start_matches("mrk-").replace('-', "");
        let is_name = |name: &str| !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"/_-".contains(&b));
        if key.strip_prefix("alias/").is_some_and(is_name) || id.len() == 32 && is_hex(&id) {
            return Ok(Self(text.into()));
        }
        Err(Fault::new(Code::Volume, format!("{} is not a KMS key", quoted(text))).help("`aws kms list-aliases` shows them"))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct AddonName(pub String);

impl Text for AddonName {
    const WHAT: &'static str = "a short name, such as \"cert-manager\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        if is_label(text) {
            return Ok(Self(text.into()));
        }
        let help = "at most 63 lower-case letters, digits and `-`, with a letter or digit at both ends";
        Err(Fault::new(Code::Addon, format!("{} cannot name an add-on", quoted(text))).help(help))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Sha256(pub String);

impl Text for Sha256 {
    const WHAT: &'static str = "a checksum of 64 hexadecimal digits";

    fn parse(text: &str) -> Result<Self, Fault> {
        let sum = text.trim_start_matches("sha256:").to_ascii_lowercase();
        if sum.len() == 64 && is_hex(&sum) {
            return Ok(Self(sum));
        }
        Err(Fault::new(Code::Addon, format!("{} is not a SHA-256", quoted(text))).help("`sha256sum FILE` prints it"))
    }
}

texts! {
    Code::PodRole;
    AccountName, "the name of a service account, of at most 128 characters", |text: &str| text.len() <= 128 && text.split('.').all(is_label);
    RoleArn, "the ARN of an IAM role, such as arn:aws:iam::111122223333:role/uploader",
        |text: &str| super::authentication::PrincipalArn::parse(text).is_ok_and(|arn| arn.0.contains(":role/"));
}

#[derive(Clone, Debug)]
pub(crate) struct IssuerPlace(pub Bucket);

impl Text for IssuerPlace {
    // S3's certificate does not cover a bucket with a dot in its name.
    const WHAT: &'static str = "s3://BUCKET/PREFIX of at most 150 characters, without a dot in the bucket's name";

    fn parse(text: &str) -> Result<Self, Fault> {
        match SnapshotPlace::parse(text) {
            Ok(SnapshotPlace::Bucket(bucket)) if is_label(&bucket.name) && text.len() <= 150 => Ok(Self(bucket)),
            _ => Err(not::<Self>(Code::PodRole, text)),
        }
    }
}

fn is_path_segment(segment: &str) -> bool {
    !segment.trim_matches('.').is_empty() && segment.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
}

/// Without its scheme and its last slash.
#[derive(Clone, Debug)]
pub(crate) struct IssuerUrl(pub String);

impl Text for IssuerUrl {
    // One tag of 256 characters holds it together with the bucket's URL.
    const WHAT: &'static str = "https://HOST/PATH of at most 70 characters, without a port";

    fn parse(text: &str) -> Result<Self, Fault> {
        let rest = UrlParts::split_as("https", text).map_or("", |url| url.rest).trim_end_matches('/');
        let mut parts = rest.split('/');
        let is_valid = parts.next().is_some_and(|host| host.split('.').all(is_label)) && parts.all(is_path_segment);
        if is_valid && text.len() <= 70 { Ok(Self(rest.into())) } else { Err(not::<Self>(Code::PodRole, text)) }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct RolePath(pub String);

impl Text for RolePath {
    const WHAT: &'static str = "an IAM path of at most 64 characters that begins and ends with a slash, such as \"/platform/\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        let is_valid =
            text.ends_with('/') && text.strip_prefix('/').is_some_and(|rest| rest.split_terminator('/').all(is_path_segment));
        if is_valid && text.len() <= 64 { Ok(Self(text.into())) } else { Err(not::<Self>(Code::PodRole, text)) }
    }
}
