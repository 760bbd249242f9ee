//! Advice and scripts do not take silence for an answer.

use crate::code::sources;
use crate::{files, none, read};

#[test]
fn harmful_advice_is_worded_in_one_place() {
    let commands = [
        "reboot-instances",
        "terminate-instances",
        "etcd restore latest",
        "sudo sh /var/lib/kubewright/reset",
        "`kubeadm reset`",
    ];
    let mut findings = Vec::new();
    // Examples of the help are no advice.
    for source in sources("src").into_iter().filter(|source| !source.is_in(&["src/remedy.rs", "src/cli/args"])) {
        let lines = source.text.lines().zip(source.shipped.lines()).enumerate();
        let shipped = source.shipped.trim_end().lines().count();
        for (number, (line, _)) in lines.take(shipped).filter(|(_, (line, _))| !line.trim_start().starts_with("//")) {
            let found = commands.iter().filter(|command| line.contains(**command));
            findings.extend(found.map(|command| format!("{}:{}: {command}", source.path.display(), number + 1)));
        }
    }
    none(findings, "advice that reboots or destroys is built in src/remedy.rs, from a known fact");
}

/// Programs that ask the machine or the cluster, and so may fail.
const ASKS: [&str; 17] = [
    "list_images",
    "running_containers ",
    "kube ",
    "kubectl ",
    "system ",
    "ctr ",
    "\"$@\" ",
    "crictl ",
    "systemctl ",
    "here ",
    "ip ",
    "ss ",
    "findmnt ",
    "dpkg-query ",
    "apt-cache ",
    "containerd ",
    "df ",
];

/// Pipelines that lose the exit code of such a program, and why an empty output does no harm there.
const HARMLESS: [(&str, &str, &str); 23] = [
    ("dump.sh.j2", "timeout 10", "the error is part of the archive"),
    ("ctr.sh.j2", "sandboxes ls", "the tasks are listed again, and that listing must succeed"),
    ("addons.sh.j2", "create configmap", "the apply fails without input"),
    ("addons.sh.j2", "get daemonset", "it is waited for"),
    ("approve.sh.j2", "certificatesigningrequests", "nothing is approved"),
    ("diagnose.sh.j2", "df -Pk", "nothing is said"),
    ("dns.sh.j2", "kube get", "no pod is moved"),
    ("encrypt.sh.j2", "get secrets", "etcd is asked for what is left"),
    ("encrypt.sh.j2", "here get", "an end mark tells that it is whole"),
    ("etcd-patch.sh.j2", "endpoint status", "no version is never enough"),
    ("etcd-status.sh.j2", "here ", "an empty line reads as unknown"),
    ("etcd.sh.j2", "here ", "an empty line reads as unknown"),
    ("etcdctl.sh.j2", "list_images", "the image is pulled"),
    ("host.sh.j2", "route get", "the host is refused for its address"),
    ("dpkg.sh.j2", "Conffiles", "the plan says that config.toml is replaced"),
    ("charts.sh.j2", "helm/waited", "it only explains a failure"),
    ("leaving.sh.j2", "stuck=", "it only explains a failure"),
    ("look.sh.j2", "df -P", "an empty fact reads as unknown"),
    ("restart.sh.j2", "crictl ps", "the component is restarted, or waited for"),
    ("restore-files.sh.j2", "crictl ps", "the component returns after its back-off"),
    ("probes.sh.j2", "phase=Pending", "it only explains a failure"),
    ("vitals.sh.j2", "here ", "an empty line reads as unknown"),
    ("deprecated.sh.j2", "echo failed", "the failure is a line of its own"),
];

/// The shell of Debian 12 has no `pipefail`.
#[test]
fn no_script_takes_a_failed_listing_for_an_empty_one() {
    let (mut findings, mut used) = (Vec::new(), Vec::new());
    for path in files("templates").into_iter().filter(|path| path.to_string_lossy().ends_with(".sh.j2")) {
        let text = read(&path).replace("\\\n", " ").replace("|\n", "| \n");
        for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
            let starts = |part: &str| {
                let words = part
                    .trim_start_matches([' ', '!', '{'])
                    .split(' ')
                    .skip_while(|word| word.contains('=') || *word == "timeout" || word.parse::<u32>().is_ok());
                let command = words.collect::<Vec<_>>().join(" ");
                ASKS.iter().any(|program| command.starts_with(program))
            };
            let piped = line.match_indices(" | ").map(|(at, _)| &line[..at]);
            let commands = piped.flat_map(|head| {
                ["$(", "; ", "|| ", "&& ", "{ ", "if ", "\0"].map(|start| head.rsplit(start).next().unwrap_or(head))
            });
            if commands.into_iter().any(|command| starts(command) && !command.contains(") ||")) {
                match HARMLESS.iter().find(|(file, part, _)| path.ends_with(file) && line.contains(part)) {
                    Some(entry) => used.push(entry),
                    None => findings.push(format!("{}: {}", path.display(), line.trim())),
                }
            }
        }
    }
    findings.extend(HARMLESS.iter().filter(|entry| !used.contains(entry)).map(|entry| format!("{entry:?} is gone")));
    none(findings, "assign the output first, so that a failure ends the script");
}
