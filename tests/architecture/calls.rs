//! Every script includes the functions that it calls. shellcheck takes a missing function for a program, so only a node would notice.

use std::collections::{BTreeMap, BTreeSet};

use crate::shell::{TOP_LEVEL, expand_variants, parse_functions};
use crate::{files, none, read};

/// Functions that wrap the program of the same name.
const PROGRAMS: [&str; 3] = ["sleep", "timeout", "kubectl"];

/// Functions that a script defines twice on purpose. The later definition counts.
const REDEFINED: [(&str, &str); 2] = [("steps/upgrade-kubelet.sh.j2", "main"), ("steps/upgrade-static-pods.sh.j2", "main")];

/// Calls that a script does not reach, with the reason.
const UNREACHED: [(&str, &str, &str); 4] = [
    ("renew-certificates.sh.j2", "votes", "it never restarts etcd"),
    ("steps/rekey.sh.j2", "votes", "it restarts only the API server"),
    ("steps/etcd-salvage.sh.j2", "etcd_image", "only lib/etcdctl sets THERE"),
    ("steps/etcd-stage.sh.j2", "etcd_image", "only lib/etcdctl sets THERE"),
];

/// The template that kubewright sends before a script. Libraries have none, and are checked within the scripts that include them.
fn find_prelude(script: &str) -> Option<&'static str> {
    match script.split_once('/') {
        Some(("steps", _) | ("queries", "node.sh.j2" | "pods.sh.j2")) => Some("lib/prelude.sh.j2"),
        Some(("queries", name)) if name != "host.sh.j2" => Some("lib/environment.sh.j2"),
        Some(("apt", "renew-keys.sh.j2")) | None => Some("program.sh.j2"),
        Some(_) => None,
    }
}

/// `known` has the functions of all templates. Any other command is taken for a program.
fn find_faults(name: &str, script: &str, known: &BTreeSet<String>) -> Vec<String> {
    let (functions, mut faults) = (parse_functions(script), vec![]);
    let (mut open, mut reached) = (vec![TOP_LEVEL, "main"], BTreeSet::from([TOP_LEVEL, "main"]));
    while let Some(caller) = open.pop() {
        let calls = functions.get(caller).into_iter().flatten().flat_map(|definition| &definition.calls);
        for call in calls.filter(|call| known.contains(**call) && reached.insert(call)) {
            if !functions.contains_key(call) && !UNREACHED.iter().any(|(script, function, _)| (*script, function) == (name, call))
            {
                faults.push(format!("{name}: {caller} calls {call}, which is not included"));
            }
            open.push(call);
        }
    }
    for (function, definitions) in functions.iter().filter(|(function, _)| !REDEFINED.contains(&(name, function))) {
        if definitions.iter().any(|one| definitions.iter().any(|other| one.conflicts_with(other))) {
            faults.push(format!("{name}: {function} has two definitions"));
        }
    }
    faults
}

#[test]
fn every_script_defines_each_function_that_it_calls_once() {
    let paths = files("templates").into_iter().map(|path| path.display().to_string()).filter(|path| path.ends_with(".sh.j2"));
    let templates = BTreeMap::from_iter(paths.map(|path| (path["templates/".len()..].to_owned(), read(&path))));
    let lines = templates.values().flat_map(|text| text.lines());
    let defined = lines.filter_map(crate::shell::parse_function_name).filter(|name| !PROGRAMS.contains(name));
    let known = BTreeSet::from_iter(defined.map(str::to_owned));
    let mut faults = BTreeSet::new();
    for (name, prelude) in templates.keys().filter_map(|name| Some((name, find_prelude(name)?))) {
        for script in expand_variants(&templates, &[prelude, name]) {
            faults.extend(find_faults(name, &script, &known));
        }
    }
    none(Vec::from_iter(faults), "add an `{% include %}` to the script, or rename one of the functions");
}

#[test]
fn each_way_to_call_or_redefine_a_function_is_found() {
    let count_faults = |script: &str| find_faults("sample", script, &["undo".into(), "main".into(), "step".into()].into()).len();
    for call in ["undo", "a || undo", "if ! undo; then :; fi", "a=\"$(undo)\"", "A=b undo", "trap 'a; undo' EXIT", "retry 3 undo"]
    {
        let script = format!("step() {{\n  {call}\n}}\nmain() {{ step; }}\n");
        assert_eq!((count_faults(&script), count_faults(&(script.clone() + "undo() { :; }\n"))), (1, 0), "{call}");
    }
    assert_eq!(count_faults("step() { undo; }\nmain() {\n  echo undo \"; undo\" '; undo' # undo\n}\n"), 0);
    assert_eq!(count_faults("undo() { a; }\nif a; then\nundo() { b; }\nfi\n"), 1);
    assert_eq!(count_faults("if a; then\nundo() { a; }\nelse\nundo() { b; }\nfi\n"), 0);
}
