//! How shell templates wait, and where their values stand.

use crate::{files, none, read};

/// Each line of a shell template that is no comment, with its place.
fn list_lines() -> Vec<(String, String)> {
    let scripts = files("templates").into_iter().map(|path| path.display().to_string()).filter(|path| path.ends_with(".sh.j2"));
    let lines_of = |path: String| {
        let text = read(&path);
        let code = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        Vec::from_iter(code.map(|line| (path["templates/".len()..path.len() - ".sh.j2".len()].to_owned(), line.to_owned())))
    };
    scripts.flat_map(lines_of).collect()
}

fn has_word(line: &str, word: &str) -> bool {
    line.split(|c: char| !c.is_alphanumeric() && !"_-.".contains(c)).any(|found| found == word)
}

#[test]
fn scripts_pause_only_in_the_shared_wait() {
    // How many pauses a script has. None of them waits for the Kubernetes API with a deadline.
    const PAUSES: [(&str, usize, &str); 20] = [
        ("lib/wait", 3, "the shared wait"),
        ("lib/environment", 1, "the factor"),
        ("lib/poll", 1, "kubewright's own question to a unit"),
        ("apt/apt-get", 1, "apt's lock"),
        ("apt/dpkg", 1, "dpkg's lock"),
        ("containerd/containerd-config", 1, "containerd's socket"),
        ("lib/runtime-setup", 1, "the runtime's socket"),
        ("steps/ipv6", 1, "the machine's address"),
        ("steps/virtual-ip", 2, "keepalived"),
        ("steps/unmanage", 1, "a unit"),
        ("steps/etcd-defrag", 1, "a size that stops falling"),
        ("steps/resolved", 1, "systemd-resolved rereads a file"),
        ("steps/ca-kubelet", 1, "a kubelet has to stay up"),
        ("steps/etcd-kubelet", 1, "a kubelet has to stay up"),
        ("lib/settings-kubelet", 1, "a kubelet has to stay up"),
        ("lib/settings-plane", 2, "a Lease expires, and components have to stay up"),
        ("lib/settings-cluster", 1, "an alarm has to stay off"),
        ("lib/api-port", 3, "requests that are under way, a reload of the firewall, and the next packet of idle clients"),
        ("lib/require-forwarding", 1, "a TCP handshake"),
        ("lib/swap-static-pod", 1, "the kubelet forgets a pod"),
    ];
    const BETWEEN_TRIES: [&str; 2] = ["steps/login", "queries/reach"];
    let lines = list_lines();
    let count = |script: &str| lines.iter().filter(|(of, line)| of == script && has_word(line, "sleep")).count();
    let allowed = |script: &str| {
        PAUSES.iter().find(|(of, ..)| *of == script).map_or(usize::from(BETWEEN_TRIES.contains(&script)), |(_, count, _)| *count)
    };
    let mut findings = Vec::from_iter(lines.iter().map(|(script, _)| script.clone()));
    findings.dedup();
    findings.retain(|script| count(script) != allowed(script));
    none(findings, "wait with `wait_for`, `retry` or `try_wait` of templates/lib/wait.sh.j2");
}

#[test]
fn no_wait_ends_a_step_without_its_reason() {
    let lines = list_lines();
    let mut findings = vec![];
    for (index, (script, line)) in lines.iter().enumerate().filter(|(_, (script, _))| script != "lib/wait") {
        let next = |count: usize| lines.iter().skip(index).take(count).map(|(_, line)| line.as_str());
        let statement = next(if line.ends_with("||") { 2 } else { 1 }).collect::<String>();
        let after_wait = statement.split_once("within ").map_or("", |(_, rest)| rest);
        let is_bare = has_word(after_wait, "fail") || has_word(after_wait, "give_up");
        let drops_reason = has_word(line, "try_wait") && !next(10).any(|line| line.contains("$reason"));
        let is_kubectl = line.contains("kube ") || line.contains("kubectl ");
        let has_own_timeout =
            is_kubectl && line.contains(" --timeout=") && !line.contains("--timeout=0s") && !line.contains(" drain ");
        if is_bare || drops_reason || has_own_timeout && script != "lib/objects" {
            findings.push(format!("{script}: {}", line.trim()));
        }
    }
    none(findings, "use `wait_for`, with `explain_object` for a Kubernetes object");
}

/// A value is rendered as one word in single quotes. Between other quotes, or in a here-document, those would protect nothing.
#[test]
fn every_value_stands_where_the_shell_reads_its_quotes() {
    let mut findings = vec![];
    for path in files("templates").into_iter().filter(|path| path.to_string_lossy().ends_with(".sh.j2")) {
        findings.extend(find_exposed_values(&read(&path)).into_iter().map(|line| format!("{}:{line}", path.display())));
    }
    none(findings, "close the quotes before the value");
    let sample = "a {{ x }} \"$(b {{ x }} \"c\")\" \\\"{{ x }} # it's\n\"{{ x }}\"\n'{{ x }}'\n# {{ x }}\ncat <<END\n{{ x }}\nEND\n{{ x }}";
    assert_eq!(find_exposed_values(sample), [2, 3, 4, 6]);
}

/// The numbers of the lines.
fn find_exposed_values(text: &str) -> Vec<usize> {
    let (mut open, mut exposed, mut at, mut is_raw) = (Vec::<&str>::new(), vec![], 0, false);
    let mut here_document = None;
    while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
        let past = |end: &str| rest.find(end).map_or(rest.len(), |found| found + end.len());
        let inside = open.last().copied();
        let is_code = matches!(inside, None | Some(")"));
        let first = rest.chars().next().unwrap();
        let mut length = first.len_utf8();
        if rest.starts_with("{% ") || rest.starts_with("{%- ") || rest.starts_with("{# ") {
            is_raw = rest.starts_with("{% raw");
            length = past(if rest.starts_with("{#") { "#}" } else { "%}" });
        } else if rest.starts_with("{{") && !is_raw {
            exposed.extend((!is_code).then(|| text[..at].matches('\n').count() + 1));
            length = past("}}");
        } else if let Some(end) = inside.filter(|end| rest.starts_with(end)) {
            open.pop();
            length = if end == "\n" { 0 } else { end.len() };
        } else if is_code || inside == Some("\"") {
            match first {
                '\\' => length += rest[1..].chars().next().map_or(0, char::len_utf8),
                '(' if is_code || text[..at].ends_with('$') => open.push(")"),
                '"' => open.push("\""),
                '\'' if is_code => open.push("'"),
                '#' if is_code && text[..at].chars().next_back().is_none_or(char::is_whitespace) => open.push("\n"),
                '<' if is_code && (rest.starts_with("<<END") || rest.starts_with("<<'END'")) => here_document = Some("\nEND\n"),
                '\n' if is_code => open.extend(here_document.take()),
                _ => {}
            }
        }
        at += length;
    }
    exposed
}
