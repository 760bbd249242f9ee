//! What kops puts on machines: file assets, hooks, user data, packages and sysctls. And the egress proxy.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};

use super::yaml::Node;
use super::{Import, Kind, Object};
use crate::address::UrlParts;
use crate::cluster::hooks::is_owned;

/// The name and the role that a group has in the spec.
pub(super) struct Named<'a> {
    pub object: Object<'a>,
    pub name: String,
    pub role: &'static str,
}

#[derive(Default)]
struct Hooks {
    files: Vec<Value>,
    scripts: Vec<Value>,
}

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>, groups: &[Named<'_>]) {
    proxy(import, cluster);
    import.draft.set("sysctls", sysctls(cluster.spec));
    import.draft.set("packages.extra", cluster.spec.take("packages", Node::texts));
    let groups: Vec<&Named<'_>> = groups.iter().filter(|group| group.role != "bastion").collect();
    let mut hooks = Hooks::default();
    hooks.add(import, cluster, &groups, false);
    for group in &groups {
        hooks.add(import, group.object, &[group], true);
    }
    import.draft.set("files", hooks.files);
    import.draft.set("scripts", hooks.scripts);
}

pub(super) fn sysctls(spec: &Node) -> Option<Map<String, Value>> {
    let pair = |line: &String| line.split_once('=').map(|(name, value)| (name.trim().to_owned(), Value::from(value.trim())));
    spec.take("sysctlParameters", |node| node.texts()?.iter().map(pair).collect())
}

fn proxy(import: &mut Import, cluster: Object<'_>) {
    let Some(given) = cluster.spec.take("egressProxy.httpProxy.host", Node::text) else { return };
    let host = UrlParts::strip_scheme("http", &given).rsplit('@').next().unwrap_or_default();
    if given.contains('@') {
        import.note(Kind::Differs, cluster, "egressProxy", "export USER:PASSWORD of the proxy as PROXY_LOGIN");
        import.draft.set("proxy.credentials_env", "PROXY_LOGIN");
    }
    let port = cluster.spec.take("egressProxy.httpProxy.port", Node::number).unwrap_or(80);
    import.draft.set("proxy.url", if host.contains(':') { format!("http://{host}") } else { format!("http://{host}:{port}") });
    let excludes = cluster.spec.take("egressProxy.excludes", Node::text).unwrap_or_default();
    let entries = excludes.split(',').map(|entry| entry.trim().trim_start_matches('*')).filter(|entry| !entry.is_empty());
    import.draft.set("proxy.no_proxy", entries.collect::<Vec<_>>());
}

impl Hooks {
    fn add(&mut self, import: &mut Import, object: Object<'_>, groups: &[&Named<'_>], is_group: bool) {
        for field in ["additionalUserData", "fileAssets", "hooks"] {
            for item in object.spec.get(field).iter().flat_map(|list| list.items()) {
                let roles = item.take("roles", Node::texts).unwrap_or_default();
                let has_role = |role: &str| {
                    roles.iter().any(|given| (given.to_lowercase() == "node") == (role == "node") && given != "Bastion")
                };
                let names: Vec<&str> = groups
                    .iter()
                    .filter(|group| roles.is_empty() || has_role(group.role))
                    .map(|group| group.name.as_str())
                    .collect();
                if item.take("disabled", Node::flag) == Some(true) {
                    item.mark();
                    import.note_at(Kind::Missing, object.file, item.line, field, "no unit is disabled; do that in [[scripts]]");
                    continue;
                }
                if names.is_empty() {
                    item.mark();
                    import.note_at(Kind::Missing, object.file, item.line, field, "left out: no group of nodes has these roles");
                    continue;
                }
                let groups = json!((is_group || !roles.is_empty()).then_some(names));
                let earlier = self.scripts.len();
                let added = match field {
                    "additionalUserData" => self.user_data(item, &groups),
                    "fileAssets" => self.asset(item, &groups),
                    _ => self.unit(item, &groups),
                };
                if let Some(name) = self.scripts.get(earlier).and_then(|script| script["name"].as_str()) {
                    let text = format!(
                        "read the script {name}: a machine does not join if it fails, the image may be another one, \
                        and kubewright needs its key in authorized_keys"
                    );
                    import.note_at(Kind::Differs, object.file, item.line, field, &text);
                }
                if let Err(why) = added {
                    item.mark();
                    import.note_at(Kind::Missing, object.file, item.line, field, why);
                }
            }
        }
    }

    fn script(&mut self, name: &str, run: String, when: &str, groups: &Value) {
        let name: String =
            name.to_lowercase().chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).take(50).collect();
        let name = format!("{}-{}", name.trim_matches('-'), self.scripts.len() + 1);
        self.scripts.push(json!({"name": name.trim_start_matches('-'), "run": run, "when": when, "groups": groups}));
    }

    fn user_data(&mut self, item: &Node, groups: &Value) -> Result<(), &'static str> {
        let is_script = text(item, "type").as_deref() == Some("text/x-shellscript");
        let run = text(item, "content")
            .filter(|_| is_script)
            .ok_or("only shell scripts are carried over; write this part as [[files]] and [[scripts]]")?;
        self.script(&text(item, "name").unwrap_or_default(), run, "before-packages", groups);
        Ok(())
    }

    fn asset(&mut self, item: &Node, groups: &Value) -> Result<(), &'static str> {
        let name = text(item, "name");
        let path = text(item, "path").or_else(|| Some(format!("/srv/kubernetes/assets/{}", name?)));
        let path = path.filter(|path| !is_owned(path)).ok_or("not carried over: kubewright writes this path itself")?;
        let given = text(item, "content").unwrap_or_default();
        let content = match item.take("isBase64", Node::flag) {
            Some(true) => {
                STANDARD.decode(given.split_whitespace().collect::<String>()).ok().and_then(|bytes| String::from_utf8(bytes).ok())
            }
            _ => Some(given),
        };
        let content = content
            .filter(|text| !text.contains('\0'))
            .ok_or("not carried over: files are text; let a script download this one")?;
        if content.contains("PRIVATE KEY-----") {
            return Err("not carried over: it holds a private key; pass it by `content_env` of [[files]]");
        }
        let mode = text(item, "mode").unwrap_or_else(|| "0440".into());
        self.files.push(json!({"path": path, "content": content, "mode": mode, "groups": groups}));
        Ok(())
    }

    /// A hook is a systemd unit, as kops writes it.
    fn unit(&mut self, item: &Node, groups: &Value) -> Result<(), &'static str> {
        let manifest =
            text(item, "manifest").ok_or("not carried over: a hook runs no container; write it as one of [[scripts]]")?;
        let name = text(item, "name").unwrap_or_else(|| format!("kops-hook-{}", self.files.len()));
        let is_typed = [".service", ".timer", ".mount", ".socket", ".path"].iter().any(|kind| name.ends_with(kind));
        let name = if is_typed { name } else { format!("{name}.service") };
        let lines = |field: &str, key: &str| -> String {
            item.take(field, Node::texts).into_iter().flatten().map(|unit| format!("{key}={unit}\n")).collect()
        };
        let content = match item.take("useRawManifest", Node::flag) {
            Some(true) => manifest,
            _ => format!("[Unit]\n{}{}\n[Service]\n{manifest}\n", lines("requires", "Requires"), lines("before", "Before")),
        };
        self.files.push(json!({"path": format!("/etc/systemd/system/{name}"), "content": content, "groups": groups}));
        let unit = crate::shell::word(&name);
        self.script(
            &name,
            format!("systemctl add-wants multi-user.target {unit}\nsystemctl restart {unit}\n"),
            "before-join",
            groups,
        );
        Ok(())
    }
}

fn text(item: &Node, field: &str) -> Option<String> {
    item.take(field, Node::text)
}
