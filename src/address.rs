//! URLs split into their parts exactly as they are written, for text that is stored, hashed or printed.
//!
//! The `url` crate would change such text: it lowers the case of hosts, drops `:443`, resolves `..` and refuses the host `etcd.1`.

/// The parts of `SCHEME://HOST:PORT/PATH`. None of them is validated or decoded.
#[derive(Clone, Copy, Debug)]
pub struct UrlParts<'a> {
    pub scheme: Option<&'a str>,
    /// Everything after the scheme.
    pub rest: &'a str,
    /// Everything between the scheme and the path.
    pub authority: &'a str,
    /// The authority up to its first colon, so neither credentials nor IPv6 addresses are understood.
    pub host: &'a str,
    pub port: Option<&'a str>,
    /// The path without its leading slash.
    pub path: &'a str,
}

impl<'a> UrlParts<'a> {
    pub fn split(url: &'a str) -> Self {
        let (scheme, rest) = url.split_once("://").map_or((None, url), |(scheme, rest)| (Some(scheme), rest));
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (host, port) = authority.split_once(':').map_or((authority, None), |(host, port)| (host, Some(port)));
        Self { scheme, rest, authority, host, port, path }
    }

    /// The URL without this scheme. Any other text stays as it is.
    pub fn strip_scheme(scheme: &str, url: &'a str) -> &'a str {
        Self::split_as(scheme, url).map_or(url, |parts| parts.rest)
    }

    /// Splits a URL of this scheme, and returns `None` for any other.
    pub fn split_as(scheme: &str, url: &'a str) -> Option<Self> {
        Some(Self::split(url)).filter(|parts| parts.scheme == Some(scheme))
    }
}
