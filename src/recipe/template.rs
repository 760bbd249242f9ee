//! Templates, escaped by file type: what a value becomes depends on where it lands, never on who wrote the template.
//!
//! `*.yaml.j2` and `*.toml.j2`: JSON (a JSON string is a YAML and a TOML string). `*.sh.j2`: one quoted shell word.
//! `*.tf.j2`: JSON without what HCL would interpolate.
//! Anything else is refused, as is an undefined value. Pure: the templates are part of the program.

use std::fmt::Write as _;
use std::sync::LazyLock;

use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Serde, Value, ValueKind};
use minijinja::{AutoEscape, Environment, Error, ErrorKind, Output, State, UndefinedBehavior};
use serde::Serialize;

macro_rules! embedded {
    ($($name:literal),* $(,)?) => {
        /// Every template by its name below `templates/`.
        const TEMPLATES: &[(&str, &str)] = &[$(($name, include_str!(concat!("../../templates/", $name)))),*];
    };
}

embedded!(
    "addons/cloud-controller.yaml.j2",
    "addons/cluster-autoscaler.yaml.j2",
    "addons/local-volumes.yaml.j2",
    "addons/pod-roles.yaml.j2",
    "addons/metrics-server.yaml.j2",
    "addons/parts.yaml.j2",
    "addons/schedule.yaml.j2",
    "addons/volume-snapshots.yaml.j2",
    "addons/volumes.yaml.j2",
    "apt/apt-get.sh.j2",
    "apt/apt.sh.j2",
    "apt/dpkg.sh.j2",
    "apt/security-updates.sh.j2",
    "cni/calico.yaml.j2",
    "cni/cilium.yaml.j2",
    "cni/flannel.yaml.j2",
    "cni/kustomization.yaml.j2",
    "containerd/containerd-config.sh.j2",
    "containerd/containerd-settings.sh.j2",
    "containerd/containerd.sh.j2",
    "containerd/containerd-setup.sh.j2",
    "containerd/ctr.sh.j2",
    "containerd/hosts.toml.j2",
    "containerd/v2.toml.j2",
    "containerd/v3.toml.j2",
    "cri-o/crio-import.sh.j2",
    "cri-o/crio-setup.sh.j2",
    "cri-o/crio.sh.j2",
    "cri-o/crio.toml.j2",
    "cri-o/registries.toml.j2",
    "dnf/distribution.sh.j2",
    "dnf/dnf.sh.j2",
    "dnf/kubernetes.sh.j2",
    "dnf/rpm.sh.j2",
    "docker/docker-setup.sh.j2",
    "docker/docker.sh.j2",
    "docker/dockerd.sh.j2",
    "ecr-credentials.sh.j2",
    "network.tf.j2",
    "kubeadm/cluster.yaml.j2",
    "kubeadm/fields.yaml.j2",
    "kubeadm/init.yaml.j2",
    "kubeadm/join.yaml.j2",
    "lib/alone.sh.j2",
    "lib/approve.sh.j2",
    "lib/certificates.sh.j2",
    "lib/charts.sh.j2",
    "lib/customized.sh.j2",
    "lib/download.sh.j2",
    "lib/environment.sh.j2",
    "lib/etcd-tool.sh.j2",
    "lib/etcdctl.sh.j2",
    "lib/extra.sh.j2",
    "lib/fetch.sh.j2",
    "lib/forget-node.sh.j2",
    "lib/hand-over.sh.j2",
    "lib/helm.sh.j2",
    "lib/init-files.sh.j2",
    "lib/install.sh.j2",
    "lib/inventory.sh.j2",
    "lib/join-files.sh.j2",
    "lib/launch.sh.j2",
    "lib/leaving.sh.j2",
    "lib/no-files.sh.j2",
    "lib/packages.sh.j2",
    "lib/part.sh.j2",
    "lib/poll.sh.j2",
    "lib/preflight.sh.j2",
    "lib/prelude.sh.j2",
    "lib/render.sh.j2",
    "lib/family.sh.j2",
    "lib/old-pods.sh.j2",
    "lib/restart.sh.j2",
    "lib/signed.sh.j2",
    "lib/signing-key.sh.j2",
    "lib/trust.sh.j2",
    "lib/runtime-setup.sh.j2",
    "lib/runtime.sh.j2",
    "lib/settings-cluster.sh.j2",
    "lib/settings-kubelet.sh.j2",
    "lib/settings-plane.sh.j2",
    "lib/sigv4.sh.j2",
    "lib/turn.sh.j2",
    "lib/unit.sh.j2",
    "probes.yaml.j2",
    "program.sh.j2",
    "queries/all-certificates.sh.j2",
    "queries/ask-endpoint.sh.j2",
    "queries/budgets.sh.j2",
    "queries/deprecated.sh.j2",
    "queries/diagnose.sh.j2",
    "queries/dump.sh.j2",
    "queries/logs.sh.j2",
    "queries/etcd-status.sh.j2",
    "queries/etcd.sh.j2",
    "queries/facts.sh.j2",
    "queries/host.sh.j2",
    "queries/look.sh.j2",
    "queries/news.sh.j2",
    "queries/node.sh.j2",
    "queries/old-ca.sh.j2",
    "queries/pods.sh.j2",
    "queries/probes.sh.j2",
    "queries/reach.sh.j2",
    "queries/vitals.sh.j2",
    "renew-certificates.sh.j2",
    "report.sh.j2",
    "reset.sh.j2",
    "snapshot.sh.j2",
    "steps/addons.sh.j2",
    "steps/admission.sh.j2",
    "steps/api.sh.j2",
    "steps/authorize.sh.j2",
    "steps/bake-images.sh.j2",
    "steps/bootstrap-data.sh.j2",
    "steps/bundle.sh.j2",
    "steps/ca-components.sh.j2",
    "steps/ca-kubeconfigs.sh.j2",
    "steps/ca-kubelet.sh.j2",
    "steps/ca-publish.sh.j2",
    "steps/checkpoints.sh.j2",
    "steps/claim.sh.j2",
    "steps/cleanup.sh.j2",
    "steps/cloud-init.sh.j2",
    "steps/cni.sh.j2",
    "steps/container-runtime.sh.j2",
    "steps/cordon.sh.j2",
    "steps/cri.sh.j2",
    "steps/resume-kubelet.sh.j2",
    "steps/resolved.sh.j2",
    "steps/defaults.sh.j2",
    "steps/dns.sh.j2",
    "steps/drain.sh.j2",
    "steps/encrypt.sh.j2",
    "steps/endpoint.sh.j2",
    "steps/etcd-drop.sh.j2",
    "steps/etcd-join.sh.j2",
    "steps/etcd-kubelet.sh.j2",
    "steps/etcd-node.sh.j2",
    "steps/etcd-patch.sh.j2",
    "steps/etcd-read.sh.j2",
    "steps/etcd-ready.sh.j2",
    "steps/etcd-register.sh.j2",
    "steps/etcd-save.sh.j2",
    "steps/etcd-servers.sh.j2",
    "steps/etcd-settings.sh.j2",
    "steps/etcd-stage.sh.j2",
    "steps/etcd-start.sh.j2",
    "steps/etcd-stop.sh.j2",
    "steps/etcd-swap.sh.j2",
    "steps/etcd-tidy.sh.j2",
    "steps/evict.sh.j2",
    "steps/extra-packages.sh.j2",
    "steps/files.sh.j2",
    "steps/forget.sh.j2",
    "steps/hostname.sh.j2",
    "steps/hosts.sh.j2",
    "steps/identity.sh.j2",
    "steps/images.sh.j2",
    "steps/init.sh.j2",
    "steps/join.sh.j2",
    "steps/kernel.sh.j2",
    "steps/kubelet.sh.j2",
    "steps/labels.sh.j2",
    "steps/leader.sh.j2",
    "steps/loopback.sh.j2",
    "steps/member.sh.j2",
    "steps/network.sh.j2",
    "steps/order.sh.j2",
    "steps/own-file.sh.j2",
    "steps/planes.sh.j2",
    "steps/proxy.sh.j2",
    "steps/pull.sh.j2",
    "steps/reboot.sh.j2",
    "steps/registries.sh.j2",
    "steps/rekey.sh.j2",
    "steps/renew.sh.j2",
    "steps/repository.sh.j2",
    "steps/reset.sh.j2",
    "steps/script.sh.j2",
    "steps/serving.sh.j2",
    "steps/settings.sh.j2",
    "steps/strays.sh.j2",
    "steps/swap.sh.j2",
    "steps/sysctls.sh.j2",
    "steps/taken.sh.j2",
    "steps/time.sh.j2",
    "steps/timers.sh.j2",
    "steps/token.sh.j2",
    "steps/updates.sh.j2",
    "steps/upgrade-kubelet.sh.j2",
    "steps/upgrade.sh.j2",
    "steps/virtual-ip.sh.j2",
    "user-data.yaml.j2",
);

/// The path of the shell template `<directory>/<name>.sh.j2`.
pub(super) fn script(name: &str) -> Option<&'static str> {
    let is_it = |path: &&str| path.split_once('/').and_then(|(_, file)| file.strip_suffix(".sh.j2")) == Some(name);
    TEMPLATES.iter().map(|(path, _)| *path).find(is_it)
}

static ENVIRONMENT: LazyLock<Environment<'static>> = LazyLock::new(|| {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    if let Ok(syntax) = SyntaxConfig::builder().keep_trailing_newline(true).trim_blocks(true).lstrip_blocks(true).build() {
        environment.set_syntax(syntax);
    }
    environment.set_auto_escape_callback(|name| AutoEscape::Custom(kind_of(name).into()));
    environment.set_formatter(write_escaped);
    environment.add_filter("key", yaml_key);
    environment.add_filter("spaces", |depth: usize| Value::from_safe_string("  ".repeat(depth)));
    // A template is compiled at its first use: a plan needs few of them.
    environment.set_loader(|name| Ok(TEMPLATES.iter().find(|(path, _)| *path == name).map(|(_, text)| (*text).to_owned())));
    environment
});

/// Renders a template of `templates/`; the error names the template and the line.
pub(crate) fn render(name: &str, values: impl Serialize) -> Result<String, String> {
    let template = ENVIRONMENT.get_template(name).map_err(|error| explain(name, &error))?;
    let rendered = template.render(Serde(values)).map_err(|error| explain(name, &error));
    #[cfg(test)]
    if let (Some(directory), Ok(text)) = (std::env::var_os("KUBEWRIGHT_RENDERED"), &rendered) {
        // For `.ci/lint`. Scripts of the same length have taken the same branches, so one of them is enough.
        let file = format!("{}.{}", name.replace('/', "-"), text.lines().count());
        if let Ok(mut file) = std::fs::File::create_new(std::path::Path::new(&directory).join(file)) {
            std::io::Write::write_all(&mut file, text.as_bytes()).expect("the disk has room");
        }
    }
    rendered
}

/// A key of a YAML mapping: bare where every reader takes it for text, in quotes otherwise.
fn yaml_key(text: &str) -> Value {
    const WORDS: [&str; 8] = ["true", "false", "null", "yes", "no", "on", "off", "nan"];
    let plain =
        text.len() > 1 && text.starts_with(|c: char| c.is_ascii_alphabetic()) && text.bytes().all(|b| b.is_ascii_alphanumeric());
    match plain && !WORDS.contains(&text.to_ascii_lowercase().as_str()) {
        true => Value::from_safe_string(text.to_owned()),
        false => Value::from(text),
    }
}

fn explain(name: &str, error: &Error) -> String {
    let line = error.line().map(|line| format!(":{line}")).unwrap_or_default();
    format!("templates/{name}{line}: {}", error.detail().map_or_else(|| error.kind().to_string(), str::to_string))
}

fn kind_of(name: &str) -> &'static str {
    match name.strip_suffix(".j2").and_then(|name| name.rsplit_once('.')) {
        Some((_, "yaml" | "toml")) => "json",
        Some((_, "sh")) => "sh",
        Some((_, "tf")) => "hcl",
        _ => "refused",
    }
}

fn write_escaped(out: &mut Output<'_>, state: &mut State<'_, '_>, value: &Value) -> Result<(), Error> {
    let refuse = |why: String| Err(Error::new(ErrorKind::BadEscape, why));
    if value.is_undefined() || value.is_none() {
        return refuse("a value is missing".into());
    }
    if value.is_safe() {
        return out.write_str(&value.to_string()).map_err(Into::into);
    }
    match state.auto_escape() {
        AutoEscape::Custom(kind) if kind == "json" || kind == "hcl" => {
            let json =
                serde_json::to_string(value).map_err(|error| Error::new(ErrorKind::BadSerialization, error.to_string()))?;
            let json = if kind == "hcl" { json.replace("${", "$${").replace("%{", "%%{") } else { json };
            out.write_str(&ascii_json(&json)).map_err(Into::into)
        }
        AutoEscape::Custom(kind) if kind == "sh" => match value.kind() {
            ValueKind::String | ValueKind::Number => match shell_word(&value.to_string()) {
                Some(word) => out.write_str(&word).map_err(Into::into),
                None => refuse("a NUL byte cannot be given to a shell".into()),
            },
            kind => refuse(format!("a {kind} is not a shell word")),
        },
        _ => refuse("unknown file type of a template".into()),
    }
}

/// JSON text in ASCII. YAML and TOML read it alike; raw they differ on U+0085, U+2028 and U+FEFF. Beyond the BMP they know `\U`,
/// and not JSON's surrogate pairs.
fn ascii_json(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for character in json.chars() {
        match u32::from(character) {
            0x20..=0x7e => text.push(character),
            code @ ..=0xffff => drop(write!(text, "\\u{code:04x}")),
            code => drop(write!(text, "\\U{code:08x}")),
        }
    }
    text
}

/// One word for a POSIX shell: single quotes keep everything but themselves. `None` where the text holds a NUL.
pub(crate) fn shell_word(text: &str) -> Option<String> {
    (!text.contains('\0')).then(|| format!("'{}'", text.replace('\'', r"'\''")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_template_loads_has_a_known_type_and_never_bypasses_escaping() {
        for (name, text) in TEMPLATES {
            if let Err(error) = ENVIRONMENT.get_template(name) {
                panic!("{name}: {error}");
            }
            assert_ne!(kind_of(name), "refused", "{name}");
            assert!(!text.contains("safe") || !text.contains("|"), "{name}: `safe` filter");
        }
    }

    #[test]
    fn every_script_is_found_by_its_name() {
        for (path, _) in TEMPLATES {
            let name = path.split_once('/').and_then(|(_, file)| file.strip_suffix(".sh.j2"));
            assert!(name.is_none_or(|name| script(name) == Some(path)), "another script has the name of {path}");
        }
    }

    #[test]
    fn no_template_file_is_forgotten() {
        fn walk(dir: &std::path::Path, found: &mut Vec<String>) {
            for entry in std::fs::read_dir(dir).unwrap() {
                let path = entry.unwrap().path();
                match path.is_dir() {
                    true => walk(&path, found),
                    false => found.push(path.display().to_string()),
                }
            }
        }
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("templates");
        let mut found = Vec::new();
        walk(&root, &mut found);
        // Programs in Python are sent as they are.
        for path in found.into_iter().filter(|path| !path.ends_with(".py")) {
            let name = path.strip_prefix(&format!("{}/", root.display())).unwrap().to_string();
            assert!(TEMPLATES.iter().any(|(known, _)| *known == name), "{name} is not embedded");
        }
    }
}
