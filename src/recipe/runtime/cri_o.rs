//! CRI-O, from the project's repository of the cluster's minor.

use serde_json::{Map, Value, json};

use super::{DROP_IN, Mirrored, OPEN_FILES, Setup, file};
use crate::address::UrlParts;
use crate::cluster::{Cluster, InstanceGroup, pins, policy};
use crate::recipe::kubeadm::File;
use crate::recipe::packages::NEWEST_MINOR;
use crate::recipe::template::render;

pub(super) const SETUP: Setup = Setup {
    socket: "unix:///run/crio/crio.sock",
    unit: "crio.service",
    paths: "/etc/crio /etc/containers/registries.conf.d/kubewright.conf /etc/systemd/system/crio.service.d \
        /etc/apt/sources.list.d/kubewright-cri-o.list /etc/apt/keyrings/kubewright-cri-o.gpg",
    follows_kubernetes: true,
    files,
    values,
    mirrors,
};

const REPOSITORY: &str = "https://download.opensuse.org/repositories";
const KEY: &str = pins::CRI_O_KEY.newest().version;
const LOGINS: &str = "/etc/crio/kubewright-auth.json";
const IMPORT: &str = "/usr/local/lib/kubewright/crio-import";

fn files(cluster: &Cluster) -> Result<Vec<File>, String> {
    let config = render("cri-o/crio.toml.j2", json!({"pause": policy(cluster.kubernetes).sandbox_image(), "logins": LOGINS}))?;
    let drop_in = format!("{DROP_IN}LimitNOFILE={OPEN_FILES}\nExecStartPost=-{IMPORT}\n");
    Ok(vec![
        file("/etc/crio/crio.conf.d/20-kubewright.conf", "0644", config),
        file("/etc/systemd/system/crio.service.d/20-kubewright.conf", "0644", drop_in),
        file(IMPORT, "0755", render("cri-o/crio-import.sh.j2", json!({}))?),
    ])
}

fn values(cluster: &Cluster, _: &InstanceGroup) -> Result<Value, String> {
    let (sources, minor) = (&cluster.runtime_sources, cluster.kubernetes.minor_line());
    let root = sources.cri_o_mirror.as_deref().unwrap_or(REPOSITORY);
    Ok(json!({
        "minor": minor, "repository": format!("{root}/isv:/cri-o:/stable:/v{minor}/deb/"),
        "newest_minor": NEWEST_MINOR,
        "fingerprint": sources.cri_o_signing_key.as_deref().unwrap_or(KEY),
    }))
}

/// A mirror as an image's name begins with it: `https://harbor.example.com/v2/hub` is `harbor.example.com/hub`.
fn location(url: &str) -> String {
    let UrlParts { authority, path, .. } = UrlParts::split(url);
    authority.to_owned() + path.strip_prefix("v2").unwrap_or(path).trim_end_matches('/')
}

fn mirrors(registries: &[Mirrored<'_>]) -> Result<Vec<File>, String> {
    let (mut listed, mut logins) = (vec![], Map::new());
    for Mirrored { name, urls, login } in registries {
        let mirrors = urls.iter().map(|url| json!({"location": location(url), "insecure": url.starts_with("http:")}));
        listed.push(json!({"name": name, "mirrors": Vec::from_iter(mirrors)}));
        logins.extend(urls.iter().filter_map(|url| Some((location(url), json!({"auth": login.as_ref()?.expose()})))));
    }
    let config = render("cri-o/registries.toml.j2", json!({"registries": listed}))?;
    let config = (!listed.is_empty()).then(|| file("/etc/containers/registries.conf.d/kubewright.conf", "0644", config));
    let logins = (!logins.is_empty()).then(|| file(LOGINS, "0600", json!({"auths": logins}).to_string()));
    Ok(config.into_iter().chain(logins).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secret::Secret;

    #[test]
    fn a_password_is_stored_for_the_mirrors_alone() {
        let urls = vec!["https://a.test", "https://b.test:8443/v2/", "https://c.test/v2/hub/"];
        let with = Mirrored { name: "docker.io", urls, login: Some(Secret::new("word")) };
        let files = mirrors(&[with, Mirrored { name: "ghcr.io", urls: vec!["http://d.test"], login: None }]).unwrap();
        let config: Value = toml::from_str(files[0].text.expose()).unwrap();
        assert_eq!(config["registry"][0]["mirror"][2], json!({"location": "c.test/hub", "insecure": false}));
        assert_eq!(config["registry"][1]["mirror"], json!([{"location": "d.test", "insecure": true}]));
        let logins: Value = serde_json::from_str(files[1].text.expose()).unwrap();
        assert_eq!(Vec::from_iter(logins["auths"].as_object().unwrap().keys()), ["a.test", "b.test:8443", "c.test/hub"]);
        assert!(files[1].mode == "0600" && mirrors(&[]).unwrap().is_empty());
    }
}
