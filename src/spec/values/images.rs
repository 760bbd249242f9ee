//! Container images of features.

use crate::desired::addons::list_image_keys;
use crate::spec::problem::{Code, Fault, quoted};
use crate::spec::read::Text;

/// The last part of a pinned image's name.
#[derive(Clone, Debug)]
pub(crate) struct FeatureImage(pub String);

impl Text for FeatureImage {
    const WHAT: &'static str = "an image of a feature, such as \"metrics-server\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        let keys = Vec::from_iter(list_image_keys());
        let message = || format!("no feature has an image {}; they have {}", quoted(text), keys.join(", "));
        if keys.contains(&text) { Ok(Self(text.to_owned())) } else { Err(Fault::new(Code::Addon, message())) }
    }
}

/// A reference with a tag or a digest.
#[derive(Clone, Debug)]
pub(crate) struct ImageName(pub String);

impl Text for ImageName {
    const WHAT: &'static str = "an image with its tag or digest, such as \"registry.example.com/metrics-server:v0.9.0\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        let is_plain = text.len() <= 512 && text.bytes().all(|b| b.is_ascii_alphanumeric() || b"._-/:@".contains(&b));
        let last = text.rsplit('/').next().and_then(|last| last.split_once(':'));
        match is_plain && last.is_some_and(|(name, tag)| !name.is_empty() && !tag.is_empty()) {
            true => Ok(Self(text.to_owned())),
            false => Err(Fault::new(Code::Addon, format!("{} is not {}", quoted(text), Self::WHAT))),
        }
    }
}

/// A registry, with or without a path.
#[derive(Clone, Debug)]
pub(crate) struct ImageRepository(pub String);

impl Text for ImageRepository {
    const WHAT: &'static str = "a registry with or without a path, such as \"registry.example.com/kubernetes\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        let mut parts = text.split('/');
        let has_registry = parts.next().is_some_and(|registry| super::hosts::Socket::parse(registry).is_ok());
        match has_registry && parts.all(|part| !part.is_empty() && super::is_of(part, "._-")) {
            true => Ok(Self(text.to_owned())),
            false => Err(super::not::<Self>(Code::Packages, text)),
        }
    }
}
