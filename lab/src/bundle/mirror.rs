//! `lab mirror`: Cilium's chart, Helm, containerd and the images of a default cluster, on the server of the apt repository.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::{addons, cilium, empty};
use crate::components::Servers;
use crate::components::catalogue::{CILIUM, HELM};
use crate::state::Lab;
use crate::{containerd, debian, digest, packages, run};

pub const MANIFEST_TYPE: &str = "application/vnd.oci.image.manifest.v1+json";

/// Prints, as `KEY=VALUE` for `--set`, what points a spec to the mirrors.
pub fn publish(lab: &Lab, servers: &Servers, kubernetes: &str, with_ingress: bool) -> Result<()> {
    let key = fs::read_to_string(lab.packages_key()).with_context(|| format!("run `lab up --kubernetes {kubernetes}` first"))?;
    debian::thirteen(lab)?;
    let work = empty(&lab.bundle_of("mirror"))?;
    addons::fill(lab, servers, &work, kubernetes)?;
    cilium::fill(lab, servers, &work)?;
    let mut manifests = vec!["volumesnapshotclasses", "volumesnapshotcontents", "volumesnapshots"];
    if with_ingress {
        addons::fill_ingress(lab, servers, &work)?;
        manifests.push("load-balancer-crds");
    }
    for crds in manifests {
        fs::copy(work.join(format!("manifests/{crds}.yaml")), lab.packages().join(format!("{crds}.yaml")))?;
    }
    let mut digests = BTreeMap::new();
    for archive in fs::read_dir(work.join("images"))? {
        let (repository, digest) = publish_image(lab, &archive?.path())?;
        digests.insert(repository, digest);
    }
    let chart_sum = publish_chart(lab, &work, &digests)?;
    let helm_sum = publish_helm(lab, &work)?;
    fs::remove_dir_all(work)?;

    let url = packages::mirror();
    println!("packages.mirror={url}\npackages.signing_key={}", key.trim());
    let registries = ["registry.k8s.io", "quay.io", "public.ecr.aws"].map(|name| format!("{{name='{name}', mirrors=['{url}']}}"));
    println!("registries=[{}]", registries.join(", "));
    println!("releases.pod_network={{version='{}', url='{url}/cilium.tgz', sha256='{chart_sum}'}}", CILIUM.version);
    println!(
        "releases.helm={{version='{}', mirror='{url}', sha256_amd64='{helm_sum}', sha256_arm64='{helm_sum}'}}",
        HELM.version
    );
    containerd::publish(lab, servers)
}

/// Lays an archive out under the paths of a registry. Returns the image's repository and the digest of its manifest.
fn publish_image(lab: &Lab, archive: &Path) -> Result<(String, String)> {
    let unpacked = archive.parent().context("an archive has a directory")?.with_file_name("unpacked");
    tar::Archive::new(File::open(archive)?).unpack(&unpacked)?;
    let described: Value = serde_json::from_slice(&fs::read(unpacked.join("manifest.json"))?)?;
    let field =
        |path: &str| described.pointer(path).and_then(Value::as_str).with_context(|| format!("the archive has no {path}"));
    let (_, name) = field("/0/RepoTags/0")?.split_once('/').context("the image names no registry")?;
    let (repository, tag) = name.split_once(':').context("the image has no tag")?;
    let directory = lab.packages().join("v2").join(repository);
    fs::create_dir_all(directory.join("blobs"))?;
    fs::create_dir_all(directory.join("manifests"))?;

    let publish_blob = |path: &str, kind: &str| -> Result<Value> {
        let file = unpacked.join(field(path)?);
        let (digest, size) = (format!("sha256:{}", digest::of_file(&file)?), fs::metadata(&file)?.len());
        fs::rename(file, directory.join("blobs").join(&digest))?;
        Ok(json!({"mediaType": format!("application/vnd.oci.image.{kind}"), "digest": digest, "size": size}))
    };
    let config = publish_blob("/0/Config", "config.v1+json")?;
    let layer = publish_blob("/0/Layers/0", "layer.v1.tar")?;
    let manifest = json!({"schemaVersion": 2, "mediaType": MANIFEST_TYPE, "config": config, "layers": [layer]}).to_string();
    let digest = format!("sha256:{}", digest::of(manifest.as_bytes()));
    for reference in [tag, &digest] {
        fs::write(directory.join("manifests").join(reference), &manifest)?;
    }
    Ok((repository.to_owned(), digest))
}

/// Writes the digests of the images into the chart, as Cilium does for a release. Returns the chart's checksum.
fn publish_chart(lab: &Lab, work: &Path, digests: &BTreeMap<String, String>) -> Result<String> {
    run::output("tar", &["-xzf", &work.join("manifests/cilium.tgz").to_string_lossy(), "-C", &work.to_string_lossy()])?;
    let file = work.join("cilium/values.yaml");
    let mut values: Value = serde_saphyr::from_str(&fs::read_to_string(&file)?)?;
    for (path, repository) in [
        ("/image/digest", "cilium/cilium"),
        ("/envoy/image/digest", "cilium/cilium-envoy"),
        ("/operator/image/genericDigest", "cilium/operator-generic"),
    ] {
        let digest = digests.get(repository).with_context(|| format!("there is no image {repository}"))?;
        *values.pointer_mut(path).with_context(|| format!("the chart has no {path}"))? = digest.as_str().into();
    }
    fs::write(file, format!("{values:#}"))?;
    pack_directory(work, "cilium", &lab.packages().join("cilium.tgz"))
}

fn publish_helm(lab: &Lab, work: &Path) -> Result<String> {
    fs::rename(work.join("bin"), work.join("linux-amd64"))?;
    pack_directory(work, "linux-amd64", &lab.packages().join(format!("helm-v{}-linux-amd64.tar.gz", HELM.version)))
}

/// Returns the archive's checksum.
fn pack_directory(parent: &Path, name: &str, archive: &Path) -> Result<String> {
    run::output("tar", &["-I", "gzip -1", "-cf", &archive.to_string_lossy(), "-C", &parent.to_string_lossy(), name])?;
    digest::of_file(archive)
}
