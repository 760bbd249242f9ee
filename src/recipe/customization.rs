//! The steps of the spec's proxy, files, scripts, packages and sysctls.

use std::time::Duration;

use serde_json::json;

use super::kubeadm::Place;
use super::secrets::Secrets;
use super::steps::{List, MINUTE, Work, body};
use crate::cluster::{Content, Hook, HookAction, MachineFile, When};
use crate::desired::customization::{customized, extras, hook_digest, hooks, proxy_digest};
use crate::secret::Secret;

const SYSCTL_FILE: &str = "/etc/sysctl.d/99-zz-kubewright.conf";
const PROXY_DROP_IN: &str = "/etc/systemd/system/containerd.service.d/30-kubewright-proxy.conf";
const PROXY_OF_APT: &str = "/etc/apt/apt.conf.d/99kubewright-proxy";
/// What these steps write besides the spec's own files.
pub(super) const PATHS: [&str; 3] = [SYSCTL_FILE, PROXY_DROP_IN, PROXY_OF_APT];

/// A machine that has nothing of this, and is to get nothing, has no such steps.
fn is_due(place: Place<'_>) -> bool {
    place.machine.is_customized || customized(place.cluster, place.group).is_some()
}

pub(super) fn before_packages(list: &mut List, place: Place<'_>) -> Result<(), String> {
    if !is_due(place) {
        return Ok(());
    }
    let wanted: Vec<String> = hooks(place.cluster, place.group).iter().map(step_name).collect();
    list.add("cleanup", 5 * MINUTE, Work::Now(body("cleanup", json!({"wanted": wanted.join("\n")}))?));
    proxy(list, place)?;
    at(list, place, When::BeforePackages)
}

pub(super) fn before_join(list: &mut List, place: Place<'_>) -> Result<(), String> {
    if !is_due(place) {
        return Ok(());
    }
    let extras = extras(place.cluster, place.group);
    if !extras.extra_packages.is_empty() {
        list.add("extra-packages", 15 * MINUTE, Work::Unit(body("extra-packages", json!({"names": extras.extra_packages}))?));
    }
    let sysctls: Vec<_> = extras.sysctls.iter().collect();
    let values = json!({"sysctls": sysctls, "file": SYSCTL_FILE, "text": sysctl_text(place)});
    list.add("sysctls", MINUTE, Work::Now(body("sysctls", values)?));
    at(list, place, When::BeforeJoin)
}

/// For a machine that has joined. The journal leaves out what has not changed.
pub(super) fn all(list: &mut List, place: Place<'_>) -> Result<(), String> {
    before_packages(list, place)?;
    before_join(list, place)?;
    at(list, place, When::AfterJoin)?;
    // Those of an earlier version know no proxy, and no other place for snapshots than the state's bucket.
    super::timers::timers(list, place.cluster, place.group.role)
}

pub(super) fn at(list: &mut List, place: Place<'_>, when: When) -> Result<(), String> {
    for hook in hooks(place.cluster, place.group).iter().filter(|hook| hook.when == when) {
        let (limit, work) = match &hook.action {
            HookAction::File(file) => {
                let values = json!({"path": file.path, "mode": file.mode, "text": content(hook, file, Secrets::Read)?.expose()});
                (5 * MINUTE, Work::Now(body("own-file", values)?))
            }
            HookAction::Script(script) => {
                let values = json!({
                    "name": script.name, "text": script.text, "seconds": script.timeout, "variables": variables(hook, place)?,
                    "has_interpreter": script.text.starts_with("#!"), "has_proxy": place.cluster.proxy.is_some(),
                    "leaves": when == When::BeforeLeave,
                });
                (Duration::from_secs(script.timeout.into()) + MINUTE, Work::Unit(body("script", values)?))
            }
        };
        list.add(step_name(hook), limit, work);
        list.known_by(&hook_digest(hook));
    }
    Ok(())
}

/// A script of `before-drain`, about the machine in this slot.
pub(crate) fn render_drain_check(fleet: &super::Fleet, name: &str, slot: &str) -> Result<String, String> {
    let found = fleet.machines.get(slot).and_then(|machine| Some((machine, fleet.group_of(machine)?)));
    let ((machine, group), cluster) = (found.ok_or("the machine is not recorded")?, &fleet.cluster);
    let (hook, script) =
        cluster.list_drain_checks(&group.name).find(|(_, script)| script.name == name).ok_or("no such script")?;
    let variables = variables(hook, Place { cluster, group, machine })?;
    let values = json!({"text": script.text, "has_interpreter": script.text.starts_with("#!"), "variables": variables});
    super::template::render("queries/drain-check.sh.j2", values)
}

/// `templates/steps/cleanup.sh.j2` reads these names.
fn step_name(hook: &Hook) -> String {
    hook.to_string().replacen(' ', ":", 1)
}

fn content(hook: &Hook, file: &MachineFile, secrets: Secrets) -> Result<Secret, String> {
    match &file.content {
        Content::Text(text) => Ok(Secret::new(text.as_str())),
        Content::Env(name) => secrets.variable(name, hook),
    }
}

/// `NAME=VALUE`, secrets among them.
fn variables(hook: &Hook, place: Place<'_>) -> Result<Vec<String>, String> {
    let Place { cluster, group, machine } = place;
    let own = [
        ("CLUSTER", cluster.name.as_str()),
        ("GROUP", &group.name),
        ("ROLE", group.role.as_str()),
        ("NODE", &machine.node),
        ("ADDRESS", &machine.private_address),
    ];
    let given = hook.variables().iter().map(|name| Ok(format!("{name}={}", Secrets::Read.variable(name, hook)?.expose())));
    own.into_iter().map(|(name, value)| Ok(format!("KUBEWRIGHT_{name}={value}"))).chain(given).collect()
}

fn proxy(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let (cluster, address) = (place.cluster, &place.machine.private_address);
    let proxy = cluster.proxy.as_deref().map(|proxy| {
        // apt takes exact hosts only. Its runs by kubewright also get NO_PROXY.
        let direct: Vec<&String> =
            proxy.no_proxy.iter().filter(|entry| !entry.starts_with('.') && !entry.contains('/')).collect();
        Ok::<_, String>(json!({
            "url": Secrets::Read.proxy_url(proxy)?.expose(), "host": proxy.host, "port": proxy.port, "direct": direct,
            "no_proxy": cluster.no_proxy().join(","), "mode": if proxy.credentials_env.is_some() { "0600" } else { "0644" },
        }))
    });
    let values = json!({"proxy": proxy.transpose()?, "address": address, "drop_in": PROXY_DROP_IN, "of_apt": PROXY_OF_APT});
    let script = body("proxy", values)?;
    // Short steps share one shell, which has read the proxy before the first of them.
    list.add("proxy", 5 * MINUTE, if cluster.proxy.is_some() { Work::Unit(script) } else { Work::Now(script) });
    list.known_by(&proxy_digest(cluster));
    Ok(())
}

fn sysctl_text(place: Place<'_>) -> String {
    extras(place.cluster, place.group).sysctls.iter().map(|(name, value)| format!("{name} = {value}\n")).collect()
}

/// For `render`: absolute paths and their texts, without secrets.
pub(super) fn rendered(place: Place<'_>) -> Result<Vec<(String, String)>, String> {
    let mut files = vec![];
    for hook in hooks(place.cluster, place.group) {
        files.push(match &hook.action {
            HookAction::File(file) => (file.path.clone(), content(&hook, file, Secrets::Redacted)?.expose().to_owned()),
            HookAction::Script(script) => (format!("/var/lib/kubewright/scripts/{}", script.name), script.text.clone()),
        });
    }
    let packages = extras(place.cluster, place.group).extra_packages.iter().map(|name| format!("{name}\n")).collect();
    let lists = [(SYSCTL_FILE.to_owned(), sysctl_text(place)), ("/var/lib/kubewright/packages".to_owned(), packages)];
    files.extend(lists.into_iter().filter(|(_, text)| !text.is_empty()));
    if let Some(proxy) = &place.cluster.proxy {
        let (url, direct) = (Secrets::Redacted.proxy_url(proxy)?, place.cluster.no_proxy().join(","));
        let text = format!("http_proxy={0}\nhttps_proxy={0}\nno_proxy={direct},<address>,<subnet>\n", url.expose());
        files.push(("/var/lib/kubewright/proxy".into(), text));
    }
    Ok(files)
}
