//! Cilium's chart, Helm and the chart's three images, from their Go modules. Envoy is a stand-in.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use crate::components::catalogue::{CILIUM, HELM, TOOLBOX};
use crate::components::{self, Servers};
use crate::image::{Image, debian};
use crate::run;
use crate::state::Lab;

const PACKAGES: &str = "clang-19,bpftool,iproute2,iptables,ipset,kmod";
/// What the agent and the chart's init containers run, besides Cilium's own programs.
const TOOLS: &str = "/bin/bash /bin/sh /usr/bin/basename /usr/bin/cat /usr/bin/clang-19 /usr/bin/cp /usr/bin/find /usr/bin/grep \
    /usr/bin/mkdir /usr/bin/mount /usr/bin/mv /usr/bin/nsenter /usr/bin/rm /usr/sbin/bpftool /usr/sbin/ip /usr/sbin/ipset \
    /usr/sbin/modprobe /usr/sbin/tc";
const SCRIPTS: [&str; 3] =
    ["images/cilium/init-container.sh", "plugins/cilium-cni/install-plugin.sh", "plugins/cilium-cni/cni-uninstall.sh"];
/// Envoy is written in C++ and cannot be built here. This answers the probes of its DaemonSet, and proxies nothing.
const ENVOY: &str = "#!/bin/sh\nexec /usr/bin/toolbox serve 127.0.0.1:9878\n";

pub fn fill(lab: &Lab, servers: &Servers, bundle: &Path) -> Result<()> {
    let programs = components::shared(lab, servers, &CILIUM)?;
    fs::copy(components::shared(lab, servers, &HELM)?.path("helm")?, bundle.join("bin/helm"))?;
    let source = components::source(lab, &CILIUM, "github.com/cilium/cilium")?;
    let charts = source.join("install/kubernetes");
    let [chart, parent] = [&bundle.join("manifests/cilium.tgz"), &charts].map(|path| path.to_string_lossy().into_owned());
    run::output("tar", &["--sort=name", "--mtime=@0", "-czf", &chart, "-C", &parent, "cilium"])?;

    let values: serde_json::Value = serde_saphyr::from_str(&fs::read_to_string(charts.join("cilium/values.yaml"))?)?;
    let name = |image: &str, suffix: &str| -> Result<[String; 1]> {
        let field = |key: &str| values.pointer(&format!("{image}/{key}")).and_then(serde_json::Value::as_str);
        let (repository, tag) = field("repository").zip(field("tag")).with_context(|| format!("the chart has no {image}"))?;
        Ok([format!("{repository}{suffix}:{tag}")])
    };

    let system = debian::root(&lab.cache().join("cilium"), "bookworm", PACKAGES)?;
    let mut agent = Image::new(&name("/image", "")?, &["/usr/bin/cilium-dbg"])
        .system(&system, &TOOLS.split(' ').collect::<Vec<_>>())?
        .packet_filter(&system)?
        .link("/usr/bin/clang", "clang-19")
        .link("/var/run", "../run")
        .file(&lab.base_image().join("usr/lib/cni/loopback"), "/cni/loopback")
        .tree(&source.join("bpf"), "/var/lib/cilium/bpf")?;
    for script in SCRIPTS {
        agent =
            agent.script(&format!("/{}", script.rsplit('/').next().unwrap_or(script)), &fs::read_to_string(source.join(script))?);
    }
    for (_, program) in CILIUM.programs.iter().filter(|(package, _)| !package.ends_with("/operator")) {
        let directory = if *program == "cilium-cni" { "/opt/cni/bin" } else { "/usr/bin" };
        agent = agent.file(programs.path(program)?, &format!("{directory}/{program}"));
    }
    agent.write(&bundle.join("images/cilium.tar"))?;

    Image::new(&name("/operator/image", "-generic")?, &["/usr/bin/cilium-operator-generic"])
        .file(programs.path("cilium-operator-generic")?, "/usr/bin/cilium-operator-generic")
        .write(&bundle.join("images/cilium-operator.tar"))?;
    Image::new(&name("/envoy/image", "")?, &["/usr/bin/cilium-envoy-starter"])
        .system(&system, &["/bin/sh"])?
        .file(components::shared(lab, servers, &TOOLBOX)?.path("toolbox")?, "/usr/bin/toolbox")
        .script("/usr/bin/cilium-envoy-starter", ENVOY)
        .write(&bundle.join("images/cilium-envoy.tar"))
}
