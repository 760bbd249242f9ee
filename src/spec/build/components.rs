//! Settings of components, and the patches that they name.

use std::collections::BTreeMap;
use std::path::Path;

use super::{Surroundings, value};
use crate::cluster::{Cni, Component, Components, Fields, Hardening, HostPath, NodeSettings, Patch, RuntimeSources};
use crate::spec::file::{ComponentKeys, GroupKeys, HardeningKeys, HostPathKeys, NetworkKeys, PackageKeys, PatchKeys, SpecFile};
use crate::spec::place::At;
use crate::spec::problem::{Code, Fault, Findings, quoted};
use crate::spec::read::{List, Map};
use crate::spec::values::components::{EnvName, FlagName, FlagValue, FreeFields, PreflightCheck};
use crate::spec::values::machine::PathText;

/// A patch or a policy is a few lines; more is a wrong file.
const LONGEST: usize = 64 * 1024;

/// `None` if a problem was reported.
pub(super) fn of(spec: &SpecFile, around: &Surroundings, findings: &mut Findings) -> Option<Components> {
    let patches = patches(&spec.patches, around, findings);
    let [api_server, controller_manager, scheduler] =
        [&spec.api_server, &spec.controller_manager, &spec.scheduler].map(|keys| component(keys, around, findings));
    let events_etcd = super::events_etcd::build_events_etcd(spec, around, findings);
    let etcd = &spec.etcd.as_ref()?.value;
    Some(Components {
        api_server: api_server?,
        controller_manager: controller_manager?,
        scheduler: scheduler?,
        events_etcd,
        etcd: Component { extra_args: args(&etcd.extra_args)?, extra_envs: envs(&etcd.extra_envs)?, ..Component::default() },
        kubelet: fields(&spec.kubelet)?,
        kube_proxy: fields(&spec.kube_proxy)?,
        dns: super::dns::build_dns(&spec.dns.as_ref()?.value, findings),
        containerd: fields(&spec.containerd)?,
        patches: patches?,
        ignore_preflight_errors: checks(&spec.ignore_preflight_errors)?,
        signed_kubelets: false,
        serves_metrics: false,
        without_node_cidrs: lacks_node_cidrs(&spec.network.as_ref()?.value, findings),
        hardening_off: list_turned_off(&spec.hardening.as_ref()?.value),
        reserves_control_plane: super::value(&spec.hardening.as_ref()?.value.reserve_control_plane)?,
        image_repository: read_image_repository(&spec.packages.as_ref()?.value, findings),
    })
}

fn list_turned_off(keys: &HardeningKeys) -> Vec<Hardening> {
    let find_key = |part: Hardening| match part {
        Hardening::AuditLog => &keys.audit_log,
        Hardening::PodSecurity => &keys.pod_security,
        Hardening::DenyExternalIps => &keys.deny_external_ips,
        Hardening::StrongTls => &keys.strong_tls,
        Hardening::DisableProfiling => &keys.disable_profiling,
        Hardening::ShortTokens => &keys.short_tokens,
        Hardening::CollectPods => &keys.collect_pods,
        Hardening::Seccomp => &keys.seccomp,
        Hardening::KubeletLimits => &keys.kubelet_limits,
        Hardening::VerifyKubelets => &keys.verify_kubelets,
    };
    Hardening::ALL.into_iter().filter(|part| value(find_key(*part)) == Some(false)).collect()
}

fn lacks_node_cidrs(keys: &NetworkKeys, findings: &mut Findings) -> bool {
    let Some(key) = keys.node_cidrs.as_ref().filter(|key| !key.value) else { return false };
    if value(&keys.cni).is_some_and(|cni| cni != Cni::None) {
        findings.error(&key.span, Fault::new(Code::Component, "node_cidrs = false needs cni = \"none\""));
    }
    true
}

fn read_image_repository(keys: &PackageKeys, findings: &mut Findings) -> Option<String> {
    let repository = keys.image_repository.as_ref()?;
    if keys.bundle.is_some() {
        findings
            .error(&repository.span, Fault::new(Code::Packages, "a bundle has the images of registry.k8s.io; remove this key"));
    }
    Some(repository.value.0.clone())
}

/// `None` if a problem was reported.
pub(super) fn of_group(keys: &GroupKeys, around: &Surroundings, findings: &mut Findings) -> Option<NodeSettings> {
    let patches = patches(&keys.patches, around, findings);
    Some(NodeSettings {
        runtime: value(&keys.runtime)?,
        gpu: value(&keys.gpu),
        kubelet: fields(&keys.kubelet)?,
        kubelet_args: args(&keys.kubelet_args)?,
        containerd: fields(&keys.containerd)?,
        patches: patches?,
        ignore_preflight_errors: checks(&keys.ignore_preflight_errors)?,
    })
}

pub(super) fn runtime_sources(keys: &PackageKeys) -> RuntimeSources {
    RuntimeSources {
        cri_o_mirror: value(&keys.cri_o_mirror).map(|url| url.0),
        cri_o_signing_key: value(&keys.cri_o_signing_key).map(|key| key.0),
        cri_dockerd: value(&keys.cri_dockerd_url).zip(value(&keys.cri_dockerd_sha256)).map(|(url, sum)| (url.0, sum.0)),
        containerd_mirror: value(&keys.containerd_mirror).map(|url| url.0),
    }
}

fn component(keys: &Option<At<ComponentKeys>>, around: &Surroundings, findings: &mut Findings) -> Option<Component> {
    let keys = &keys.as_ref()?.value;
    let files = keys.files.iter().flat_map(|files| &files.value.0);
    let mut files: BTreeMap<_, _> =
        files.filter_map(|(name, path)| Some((name.value.0.clone(), file(path, around, findings)?))).collect();
    for (name, text) in keys.inline_files.iter().flat_map(|files| &files.value.0) {
        let reason = match files.insert(name.value.0.clone(), text.value.0.clone()) {
            Some(_) => "`files` has the same name",
            None if has_private_key(&text.value.0) => "it holds a private key",
            None => continue,
        };
        findings.error(
            &name.span,
            Fault::new(Code::Component, format!("the file {} cannot be used: {reason}", quoted(&name.value.0))),
        );
    }
    let volume = |keys: &HostPathKeys| {
        let host_path = value(&keys.host_path)?.0;
        Some(HostPath {
            name: value(&keys.name)?.0,
            mount_path: value(&keys.mount_path).map_or_else(|| host_path.clone(), |path| path.0),
            host_path,
            read_only: value(&keys.read_only)?,
            path_type: value(&keys.path_type)?.as_str().to_owned(),
        })
    };
    Some(Component {
        files,
        extra_args: args(&keys.extra_args)?,
        extra_envs: envs(&keys.extra_envs)?,
        extra_volumes: keys.extra_volumes.as_ref()?.value.values().map(volume).collect::<Option<_>>()?,
    })
}

fn args(map: &Option<At<Map<FlagName, FlagValue>>>) -> Option<BTreeMap<String, String>> {
    Some(map.as_ref()?.value.0.iter().map(|(name, value)| (name.value.0.clone(), value.value.0.clone())).collect())
}

fn envs(map: &Option<At<Map<EnvName, FlagValue>>>) -> Option<BTreeMap<String, String>> {
    Some(map.as_ref()?.value.0.iter().map(|(name, value)| (name.value.0.clone(), value.value.0.clone())).collect())
}

pub(super) fn fields(free: &Option<At<FreeFields>>) -> Option<Fields> {
    Some(free.as_ref()?.value.0.iter().map(|(name, value)| (name.value.clone(), value.clone())).collect())
}

fn checks(list: &Option<At<List<PreflightCheck>>>) -> Option<Vec<String>> {
    let mut checks: Vec<String> = list.as_ref()?.value.values().map(|check| check.0.clone()).collect();
    checks.sort();
    checks.dedup();
    Some(checks)
}

/// All files are looked at, so that all problems are told.
fn patches(list: &Option<At<List<PatchKeys>>>, around: &Surroundings, findings: &mut Findings) -> Option<Vec<Patch>> {
    let patches: Vec<_> = list.as_ref()?.value.values().map(|keys| patch(keys, around, findings)).collect();
    patches.into_iter().collect()
}

fn patch(keys: &PatchKeys, around: &Surroundings, findings: &mut Findings) -> Option<Patch> {
    let (name, span, read) = match (&keys.file, &keys.content) {
        (Some(at), None) => (
            quoted(&at.value.0),
            &at.span,
            text(&super::resolve_content(&at.value, &at.span, around, findings)?, LONGEST, around),
        ),
        (None, Some(at)) => ("in `content`".into(), &at.span, Ok(at.value.0.clone())),
        // A value of a wrong type has been reported.
        (None, None) if findings.has_errors() => return None,
        _ => {
            findings.error(&keys.target.as_ref()?.span, Fault::new(Code::Component, "a patch needs either `file` or `content`"));
            return None;
        }
    };
    let read = read.and_then(|text| match yaml(&text)?.first() {
        Some(serde_json::Value::Object(_) | serde_json::Value::Array(_)) => Ok(text),
        _ => Err("it is neither a table nor a list".into()),
    });
    match read {
        Ok(text) => Some(Patch { target: value(&keys.target)?, kind: value(&keys.kind)?, text }),
        Err(reason) => {
            let message = format!("the patch {name} cannot be used: {reason}");
            findings.error(span, Fault::new(Code::Component, message));
            None
        }
    }
}

fn file(at: &At<PathText>, around: &Surroundings, findings: &mut Findings) -> Option<String> {
    let reason = match text(&super::resolve_content(&at.value, &at.span, around, findings)?, LONGEST, around) {
        Ok(text) if has_private_key(&text) => "it holds a private key".into(),
        Ok(text) => return Some(text),
        Err(reason) => reason,
    };
    findings.error(&at.span, Fault::new(Code::Component, format!("the file {} cannot be used: {reason}", quoted(&at.value.0))));
    None
}

fn has_private_key(text: &str) -> bool {
    text.contains("PRIVATE KEY-----") || text.contains("client-key-data")
}

/// The documents of a file, as leniently as kubectl reads them.
pub(super) fn yaml(text: &str) -> Result<Vec<serde_json::Value>, String> {
    let options = serde_saphyr::options! {
    duplicate_keys: serde_saphyr::DuplicateKeyPolicy::LastWins,
    non_finite_float_policy: serde_saphyr::NonFiniteFloatPolicy::AsString,
    with_snippet: false,
    };
    serde_saphyr::from_multiple_with_options(text, options).map_err(|error| {
        let said = error.render_with_formatter(&serde_saphyr::UserMessageFormatter);
        format!("it is not YAML: {}", said.lines().next().unwrap_or_default().trim_start_matches("error: "))
    })
}

pub(super) fn text(path: &Path, longest: usize, around: &Surroundings) -> Result<String, String> {
    match String::from_utf8(around.files.read(path)?) {
        Ok(text) if text.len() > longest => Err(format!("it has more than {} KiB", longest / 1024)),
        Ok(text) if !text.contains('\0') => Ok(text),
        _ => Err("it is not text".into()),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_manifest_may_repeat_a_key_and_have_what_json_lacks() {
        let read = super::yaml("kind: A\nkind: B\nlimit: .inf\n---\nkind: C\n").unwrap();
        assert_eq!(read, [serde_json::json!({"kind": "B", "limit": ".inf"}), serde_json::json!({"kind": "C"})]);
        assert!(super::yaml("a: [").unwrap_err().starts_with("it is not YAML: "));
    }
}
