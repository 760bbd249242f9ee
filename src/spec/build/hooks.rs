//! Files, scripts, packages, sysctls and the proxy, with the local files that they name.

use super::components::text;
use super::features::LONGEST;
use super::{Surroundings, resolve, sorted, value};
use crate::cluster::{Content, Extras, Hook, HookAction, MachineFile, Proxy, Script};
use crate::spec::file::{FileKeys, ScriptKeys, SpecFile};
use crate::spec::place::At;
use crate::spec::problem::{Code, Fault, Findings, quoted};
use crate::spec::read::{List, Map};
use crate::spec::values::hooks::{LongText, PackageName, SysctlName, SysctlValue};
use crate::spec::values::machine::PathText;

/// Of all files and scripts together: their texts are in every write of the state.
const LONGEST_TOGETHER: usize = 4 * LONGEST;

/// In the order of the spec. All files are read, so that all problems are reported.
pub(super) fn all(spec: &SpecFile, around: &Surroundings, findings: &mut Findings) -> Option<Vec<Hook>> {
    let files = spec.files.iter().flat_map(|list| &list.value.items);
    let scripts = spec.scripts.iter().flat_map(|list| &list.value.items);
    // The rules have reported it.
    if files.clone().count() + scripts.clone().count() > crate::spec::rules::hooks::MOST {
        return None;
    }
    let mut all: Vec<_> = files.map(|at| (&at.span, file(&at.value, around, findings))).collect();
    all.extend(scripts.map(|at| (&at.span, script(&at.value, around, findings))));
    all.sort_by_key(|(span, _)| span.start);
    let mut size = 0;
    for (span, hook) in &all {
        size += match hook.as_ref().map(|hook| &hook.action) {
            Some(
                HookAction::File(MachineFile { content: Content::Text(text), .. }) | HookAction::Script(Script { text, .. }),
            ) => text.len(),
            _ => 0,
        };
        if size > LONGEST_TOGETHER {
            findings.error(
                span,
                Fault::new(Code::Hook, "files and scripts have more than 1 MiB together; let a script download large ones"),
            );
            return None;
        }
    }
    all.into_iter().map(|(_, hook)| hook).collect()
}

fn file(keys: &FileKeys, around: &Surroundings, findings: &mut Findings) -> Option<Hook> {
    let (content, mode) = match value(&keys.content_env) {
        Some(variable) => (Content::Env(variable.0), "0600"),
        None => (Content::Text(given(&keys.source, &keys.content, "content_env", around, findings)?), "0644"),
    };
    let file =
        MachineFile { path: value(&keys.path)?.0, mode: value(&keys.mode).map_or_else(|| mode.into(), |mode| mode.0), content };
    Some(Hook { when: value(&keys.when)?.0, groups: sorted(&keys.groups, |name| &name.0), action: HookAction::File(file) })
}

fn script(keys: &ScriptKeys, around: &Surroundings, findings: &mut Findings) -> Option<Hook> {
    // No shell reads a script as editors on Windows save it.
    let text = given(&keys.file, &keys.run, "env", around, findings)?.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    let script =
        Script { name: value(&keys.name)?.0, text, timeout: value(&keys.timeout)?.0, env: sorted(&keys.env, |name| &name.0) };
    Some(Hook { when: value(&keys.when)?, groups: sorted(&keys.groups, |name| &name.0), action: HookAction::Script(script) })
}

/// The text of a local file, or of the spec itself. `secret_key` is the key that takes a secret instead.
fn given(
    path: &Option<At<PathText>>,
    inline: &Option<At<LongText>>,
    secret_key: &str,
    around: &Surroundings,
    findings: &mut Findings,
) -> Option<String> {
    let (span, what, read) = match (path, inline) {
        (Some(at), _) => {
            let read = text(&super::resolve_content(&at.value, &at.span, around, findings)?, LONGEST, around);
            (&at.span, format!("the file {}", quoted(&at.value.0)), read)
        }
        (None, Some(at)) => (&at.span, "this text".to_owned(), Ok(at.value.0.clone())),
        (None, None) => return None,
    };
    let fault = |reason: &str| Fault::new(Code::Hook, format!("{what} cannot be used: {reason}"));
    match read {
        Ok(text) if text.contains("PRIVATE KEY-----") => {
            findings.error_hidden(span, fault(&format!("its private key would be in the state; pass it by `{secret_key}`")));
        }
        Ok(text) if text.len() > LONGEST || text.contains('\0') => {
            findings.error(span, fault("it has more than 256 KiB, or is not text"))
        }
        Ok(text) => return Some(text),
        Err(reason) => findings.error(span, fault(&reason)),
    }
    None
}

pub(super) fn extras(packages: &Option<At<List<PackageName>>>, sysctls: &Option<At<Map<SysctlName, SysctlValue>>>) -> Extras {
    let sysctls = sysctls.iter().flat_map(|map| &map.value.0).map(|(name, value)| (name.value.0.clone(), value.value.0.clone()));
    Extras { extra_packages: sorted(packages, |name| &name.0), sysctls: sysctls.collect() }
}

/// The outer `None`: a problem was reported.
pub(super) fn proxy(spec: &SpecFile, around: &Surroundings, findings: &mut Findings) -> Option<Option<Box<Proxy>>> {
    let Some(At { value: keys, .. }) = &spec.proxy else { return Some(None) };
    let ca = match &keys.ca {
        Some(at) => Some(certificates(at, Code::Proxy, around, findings)?),
        None => None,
    };
    let url = value(&keys.url)?;
    let (no_proxy, credentials_env) = (sorted(&keys.no_proxy, |entry| &entry.0), value(&keys.credentials_env).map(|name| name.0));
    Some(Some(Box::new(Proxy { host: url.host, port: url.port, no_proxy, credentials_env, ca })))
}

pub(super) fn certificates(at: &At<PathText>, code: Code, around: &Surroundings, findings: &mut Findings) -> Option<String> {
    let reason = match text(&resolve(&at.value, &at.span, around, findings)?, LONGEST, around) {
        Ok(text) if text.contains("PRIVATE KEY-----") => "it holds a private key".into(),
        Ok(text) if text.contains("-----BEGIN CERTIFICATE-----") => return Some(text),
        Ok(_) => "it holds no PEM certificate".into(),
        Err(reason) => reason,
    };
    findings.error(&at.span, Fault::new(code, format!("the CA {} cannot be used: {reason}", quoted(&at.value.0))));
    None
}
