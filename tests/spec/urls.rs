//! The URLs of a spec are stored and hashed, so they are split without being normalized.

use kubewright::address::UrlParts;

#[test]
fn a_url_keeps_what_the_url_crate_would_change() {
    for (text, parts) in [
        ("https://Mirror.example.com/a", ("Mirror.example.com", None, "a")),
        ("https://example.com:443/a", ("example.com", Some("443"), "a")),
        ("https://example.com/a/../b", ("example.com", None, "a/../b")),
        ("https://etcd.1:2379/", ("etcd.1", Some("2379"), "")),
    ] {
        let UrlParts { host, port, path, .. } = UrlParts::split(text);
        assert_eq!((host, port, path), parts);
        assert!(!url::Url::parse(text).is_ok_and(|url| url.as_str() == text), "{text}");
    }
}
