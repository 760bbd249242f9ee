//! From what a failing command said to what is probably wrong.

use crate::secret::Secret;
use crate::suggestion::Suggest;

/// Told with the day, where the text has it.
const ENDED: &str = "a certificate has expired";

const KEY_EXPIRED: &str = "the key that signs the package repository has expired, and no later minor has an extended copy: \
    name one in packages.signing_key_file, or use Debian 13, whose apt accepts what was signed before the expiry";
const NO_IMAGE: &str = "an image that the node needs is missing and cannot be pulled";

/// Known symptoms, the most telling first: all words of one entry must appear (case ignored) in one line that is no warning.
/// An entry belongs here only if its words prove the cause.
const SYMPTOMS: &[(&[&str], &str)] = &[
    (&["another run of kubewright has taken this node over"], "two runs worked on this node; the later one continues"),
    (&["no space left on device"], "the node's disk is full"),
    (&["has only", "kib left"], "the node's disk is full"),
    (&["cgroup driver", "is different from"], "the container runtime on this node does not use the systemd cgroup driver"),
    (
        &["does not use the systemd cgroup driver"],
        "containerd on this node does not use the systemd cgroup driver: it has to read /etc/containerd/config.toml",
    ),
    (&["unknown service runtime.v1"], "the CRI plugin of containerd is disabled in its configuration"),
    (
        &["cri plugin of containerd does not run"],
        "the CRI plugin of containerd is not running: it has to read /etc/containerd/config.toml",
    ),
    (
        &["kubelet is v", ", not v"],
        "kubeadm and kubelet are of different versions: a kubelet must not be newer than its API server",
    ),
    (
        &["is neither in the bundle nor on this machine"],
        "the bundle lacks an image that the node needs: add its archive to the bundle",
    ),
    (&["the name of this machine is taken"], "another machine has joined under this machine's name"),
    (
        &["a node with name", "already exists in the cluster"],
        "a Node of this name is Ready already: from an earlier attempt, or from another machine",
    ),
    (&["too many learner members"], "etcd has a member that another join left unfinished"),
    (&["cgroups v1", "failcgroupv1"], "the node boots with cgroup v1, which this Kubernetes refuses"),
    (&["not run on a host using cgroup v1"], "the node boots with cgroup v1, which this Kubernetes refuses"),
    (&["could not get lock"], "another process holds apt's lock"),
    (&["dpkg was interrupted"], "an earlier package installation was interrupted; `dpkg --configure -a` on the node finishes it"),
    (
        &["signature packet v3 is not considered secure"],
        "the apt of this machine refuses the old signatures of the package repository: use Debian 12, or Kubernetes 1.31 or newer",
    ),
    (
        &["the key that signs", "/isv:/cri-o:/", "has expired"],
        "the key that signs CRI-O's repository has expired, and no later minor has an extended copy: \
         serve one as Release.key of packages.cri_o_mirror, or use Debian 13, whose apt accepts what was signed before the expiry",
    ),
    (&["the key that signs", "has expired"], KEY_EXPIRED),
    (
        &["every copy of the key", "/core:/stable:/", "is newer than"],
        "the package repository was signed before its key was extended: name the older copy of the key in packages.signing_key_file",
    ),
    (&["gives no release.key", "error: 404"], "there is no package repository of this Kubernetes minor at that address"),
    (&["has no kube", "; it has"], "the package repository does not have this version of Kubernetes"),
    (&["fingerprint", "pinned is"], "the package repository is signed by another key than the pinned one"),
    (&["differs from the bundle's checksums"], "the upload was damaged or truncated"),
    (&["[error imagepull]"], NO_IMAGE),
    (&["errimagepull"], NO_IMAGE),
    (&["imagepullbackoff"], NO_IMAGE),
    (&["failed to pull", "image"], NO_IMAGE),
    (&["[error port-", "is in use"], "another process, or an earlier cluster, uses a port that Kubernetes needs"),
    (&["address already in use"], "another process, or an earlier cluster, uses a port that Kubernetes needs"),
    (&["certificate has expired or is not yet valid", " is after "], ENDED),
    (&["certificate has expired or is not yet valid", " is before "], "the clocks of the nodes differ"),
    (&["token id", "is invalid for this cluster or it has expired"], "the bootstrap token has expired or was revoked"),
    (&["could not find a jws signature"], "the bootstrap token has expired or was revoked"),
    (&["can only promote a learner member"], "the new etcd member did not catch up with its leader in time"),
    (&["etcdserver", "unhealthy cluster"], "etcd has no healthy quorum"),
    (&["a password is required"], "the login user may not use sudo without a password"),
    (&["is not in the sudoers file"], "the login user may not use sudo"),
    (&["cannot evict pod", "disruption budget"], "a PodDisruptionBudget does not allow these pods to be evicted"),
    (&["running with swap on is not supported"], "swap is on"),
    (&["out of memory"], "the node ran out of memory"),
    (&["connection refused", "/run/containerd/containerd.sock"], "containerd is not running"),
    (&["containerd.sock", "no such file"], "containerd is not running"),
    (&["crio.sock", "connect: "], "CRI-O is not running"),
    (&["cri-dockerd.sock", "connect: "], "cri-dockerd is not running"),
    (&["cannot connect to the docker daemon"], "Docker Engine is not running"),
];

/// What keeps a machine from joining, and can be taken away at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// The next try has another one.
    Token,
    /// A Node of the machine's name is there.
    Node,
    /// etcd has a member for the machine.
    Member,
}

pub fn obstacle(lines: &[String]) -> Option<Obstacle> {
    const SIGNS: [(&[&str], Obstacle); 6] = [
        (&["could not find a jws signature"], Obstacle::Token),
        (&["invalid bearer token"], Obstacle::Token),
        (&["a node with name", "already exists in the cluster"], Obstacle::Node),
        (&["too many learner members"], Obstacle::Member),
        (&["member has already been bootstrapped"], Obstacle::Member),
        (&["etcdserver: peer urls already exists"], Obstacle::Member),
    ];
    let text = lines.join("\n").to_lowercase();
    SIGNS.iter().find(|(words, _)| words.iter().all(|word| text.contains(word))).map(|(_, obstacle)| *obstacle)
}

/// Characters of a stated cause. It may hold an object's conditions, events and log.
const LONGEST_CAUSE: usize = 1200;

/// Scripts name no command of kubewright's, since they do not know how it was called. These words of theirs get one.
const ADVICE: [(&str, Suggest); 2] = [("defragment it", Suggest::EtcdDefrag), ("has no Deployment coredns", Suggest::Validate)];

/// The cause that a script has stated in its last line, with `give_up`.
pub fn stated(output: &[u8], secrets: &[Secret]) -> Option<String> {
    let line = crate::clean::last_whole_line(output, secrets)?;
    let cause: String = line.strip_prefix("cause: ")?.chars().take(LONGEST_CAUSE).collect();
    Some(match ADVICE.iter().find(|(words, _)| cause.contains(words)) {
        Some((_, command)) => format!("{cause}; run `{}`", command.of_this_cluster()),
        None => cause,
    })
}

/// kubectl quotes all checks of `/readyz` in one line, which is too long to be shown as far as the failed ones.
pub fn list_failed_checks(output: &[u8]) -> Option<String> {
    let line = crate::clean::last_whole_line(output, &[])?;
    let names = Vec::from_iter(line.split("[-]").skip(1).filter_map(|check| Some(check.split_once(" failed")?.0)));
    (!names.is_empty()).then(|| crate::clean::line(&format!("these checks of /readyz fail: {}", names.join(", "))))
}

/// Why a command failed: what its output proves, or else its own error, with what the machine's logs prove.
pub fn of(output: &[String], log: &[String]) -> Option<String> {
    // In a log these words prove nothing: they stay there after the alarm.
    if output.iter().any(|line| line.contains("database space exceeded")) {
        return Some(format!("etcd has reached its quota and takes no writes: run `{}`", Suggest::EtcdDefrag.of_this_cluster()));
    }
    guess(output).or_else(|| match (own_error(output), guess(log)) {
        (Some(error), Some(logged)) => Some(format!("{error}; the log shows: {logged}")),
        (error, logged) => error.or(logged),
    })
}

fn is_warning(line: &str) -> bool {
    let is_klog = line.strip_prefix('W').is_some_and(|rest| rest.len() > 4 && rest.bytes().take(4).all(|b| b.is_ascii_digit()));
    is_klog || line.contains("[WARNING") || line.starts_with("W: ")
}

/// Programs end with advice, such as how to see a stack trace; their error stands before it.
fn own_error(output: &[String]) -> Option<String> {
    let is_advice = |line: &str| {
        ["To see the stack trace", "[preflight] If you know", "Usage:", "Try '"].iter().any(|text| line.starts_with(text))
    };
    let lines: Vec<&str> = output.iter().map(|line| line.trim()).filter(|line| !is_warning(line) && !is_advice(line)).collect();
    let preflight: Vec<&str> = lines.iter().copied().filter(|line| line.starts_with("[ERROR")).collect();
    if !preflight.is_empty() {
        return Some(preflight.join("; "));
    }
    // apt sums its errors up last.
    let is_apt = lines.last().is_some_and(|line| line.starts_with("E: "));
    let of_apt = lines
        .iter()
        .rev()
        .take_while(|line| !line.starts_with("going on"))
        .filter(|line| is_apt && line.starts_with("E: "))
        .last();
    let of_kubeadm = lines.iter().rfind(|line| line.starts_with("error execution phase") || line.starts_with("error: "));
    of_apt.or(of_kubeadm).or(lines.last()).map(|line| (*line).to_owned())
}

/// The cause that these lines prove; `None` if they prove none that is known.
pub fn guess(lines: &[String]) -> Option<String> {
    let lines: Vec<String> = lines.iter().filter(|line| !is_warning(line)).map(|line| line.to_lowercase()).collect();
    for (words, cause) in SYMPTOMS {
        if let Some(line) = lines.iter().find(|line| words.iter().all(|word| line.contains(word))) {
            return Some(
                ended(line)
                    .filter(|_| *cause == ENDED)
                    .map_or_else(|| (*cause).to_owned(), |day| format!("a certificate expired on {day}")),
            );
        }
    }
    unreachable_endpoint(&lines.join("\n"))
}

/// `current time 2026-12-22T01:06:13Z is after 2026-12-21T00:00:00Z`, in small letters.
fn ended(text: &str) -> Option<String> {
    let day: String = text.split_once(" is after ")?.1.chars().take(10).collect();
    day.parse::<jiff::civil::Date>().ok().map(|_| day)
}

/// Which address and port could not be reached, and how that looks.
fn unreachable_endpoint(text: &str) -> Option<String> {
    for line in text.lines() {
        let how = [
            ("connection refused", "nothing listens there"),
            ("i/o timeout", "it is off, or a firewall or route drops the packets"),
            ("context deadline exceeded", "it did not answer in time"),
            ("no route to host", "there is no route to it"),
            ("no such host", "the name is not in DNS (yet)"),
        ];
        let Some((_, why)) = how.iter().find(|(words, _)| line.contains(words)) else { continue };
        let address = ["dial tcp ", "https://", "lookup "].iter().find_map(|before| {
            let rest = line.split_once(before)?.1;
            let end = rest
                .find(|character: char| !(character.is_ascii_alphanumeric() || ".:-[]".contains(character)))
                .unwrap_or(rest.len());
            rest.get(..end).map(|address| address.trim_end_matches(':').to_string()).filter(|address| !address.is_empty())
        });
        return Some(match address {
            Some(address) => format!("{address} cannot be reached: {why}"),
            // Go says this of any timeout, also of a slow container runtime.
            None if line.contains("context deadline exceeded") => continue,
            None => format!("an address cannot be reached: {why}"),
        });
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_checks_are_named_however_many_have_passed() {
        let passed = r"[+]poststarthook/generic-apiserver-start-informers ok\n".repeat(30);
        let failed = r"[-]etcd failed: reason withheld\n[-]poststarthook/rbac/bootstrap-roles failed: reason withheld\n";
        let error =
            format!("Error from server (InternalError): an error on the server (\"{passed}{failed}readyz check failed\")");
        let named = list_failed_checks(error.as_bytes());
        assert_eq!(named.as_deref(), Some("these checks of /readyz fail: etcd, poststarthook/rbac/bootstrap-roles"));
        assert_eq!(list_failed_checks(b"connection refused"), None);
    }

    #[test]
    fn a_timeout_without_an_address_is_not_blamed_on_the_network() {
        let line = "stopping the container: rpc error: code = DeadlineExceeded desc = context deadline exceeded".to_owned();
        assert_eq!(of(std::slice::from_ref(&line), &[]), Some(line));
    }

    #[test]
    fn a_stated_cause_is_longer_than_other_lines_and_has_no_secret() {
        let output = format!("cause: earlier\ncause: {} hunter2 \u{1b}[1mend\n\n", "x".repeat(900));
        let cause = stated(output.as_bytes(), &[Secret::new("hunter2")]).unwrap();
        assert!(cause.ends_with(" end") && !cause.contains("hunter2"), "{cause}");
        assert_eq!(stated(b"cause: earlier\nother", &[]), None);
        assert!(stated(b"cause: etcd is full: defragment it", &[]).unwrap().contains("kubewright etcd defrag"));
    }

    #[test]
    fn every_known_symptom_is_recognised() {
        let own = "[ERROR] a Node with name \"i-0a\" and status \"Ready\" already exists in the cluster. You must delete the existing Node";
        let cases = [
            (
                "misconfiguration: kubelet cgroup driver: \"systemd\" is different from docker cgroup driver: \"cgroupfs\"",
                "systemd cgroup driver",
            ),
            ("unknown service runtime.v1.RuntimeService", "CRI plugin"),
            ("[ERROR ImagePull]: failed to pull image registry.k8s.io/etcd", "image"),
            ("kubelet is v1.35.2, not v1.34.2", "must not be newer"),
            ("the image registry.k8s.io/pause:3.9 is neither in the bundle nor on this machine", "the bundle lacks an image"),
            ("the name of this machine is taken: Node i-0a is Ready and belongs to 10.0.0.9", "another machine has joined"),
            (own, "Ready already"),
            ("too many learner members in cluster", "another join"),
            (
                "sqv returned an error code (1), error message is: Error: Policy rejected packet type Caused by: \
                 Signature Packet v3 is not considered secure since 2026-02-01T00:00:00Z",
                "Debian 12",
            ),
            ("[ERROR Port-10250]: Port 10250 is in use", "port"),
            (
                "x509: certificate has expired or is not yet valid: current time 2026-01-01T00:00:00Z is before 2026-01-01T00:09:00Z",
                "clocks",
            ),
            (
                "x509: certificate has expired or is not yet valid: current time 2026-12-22T01:06:13Z is after 2026-12-21T00:00:00Z",
                "a certificate expired on 2026-12-21",
            ),
            ("x509: certificate has expired or is not yet valid: current time x is after y", "a certificate has expired"),
            ("could not find a JWS signature in the cluster-info ConfigMap for token ID", "token"),
            ("E: Could not get lock /var/lib/dpkg/lock-frontend. It is held by process 812 (unattended-upgr)", "apt's lock"),
            ("write /var/lib/etcd: no space left on device", "disk is full"),
            (
                "Get \"https://api.internal.demo:6443/api\": dial tcp 10.20.0.4:6443: connect: connection refused",
                "10.20.0.4:6443 cannot be reached: nothing",
            ),
            ("dial tcp 10.20.0.4:6443: i/o timeout", "10.20.0.4:6443 cannot be reached: it is off, or a firewall"),
            (
                "dial tcp: lookup api.internal.demo.example.com: no such host",
                "api.internal.demo.example.com cannot be reached: the name",
            ),
            ("Cannot evict pod as it would violate the pod's disruption budget.", "PodDisruptionBudget"),
            ("sudo: a password is required", "sudo"),
        ];
        let obstacles = [
            (
                "error: could not find a JWS signature in the cluster-info ConfigMap for token ID \"abcdef\"",
                Some(Obstacle::Token),
            ),
            (own, Some(Obstacle::Node)),
            ("rpc error: etcdserver: too many learner members in cluster", Some(Obstacle::Member)),
            ("x509: certificate has expired", None),
        ];
        for (said, wanted) in obstacles {
            assert_eq!(obstacle(&[said.to_owned()]), wanted, "{said}");
        }
        for (said, cause) in cases {
            let guess = guess(&[said.to_string()]).unwrap_or_default();
            assert!(guess.contains(cause), "{said}: {guess}");
        }
        assert_eq!(guess(&["all is well".into()]), None);
    }

    #[test]
    fn words_in_different_lines_or_in_warnings_prove_nothing() {
        for (words, cause) in SYMPTOMS {
            let warning = [format!("\t[WARNING Check]: {}", words.join(" ")), "it failed".into()];
            assert_eq!(of(&warning, &[]).as_deref(), Some("it failed"), "{cause}");
            let apart: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
            assert!(words.len() == 1 || guess(&apart).is_none_or(|guess| guess != *cause), "{cause}");
        }
    }

    #[test]
    fn the_commands_own_error_is_the_cause_and_not_its_last_line() {
        let cases = [
            (
                "error: preflight\n\t[ERROR DirAvailable]: is not empty\n[preflight] If you know what\nTo see the stack trace",
                "[ERROR DirAvailable]: is not empty",
            ),
            ("error execution phase x: y\nmore\nTo see the stack trace of this error", "error execution phase x: y"),
            ("E: Failed to fetch http://a 503\nE: Some index files failed to download.", "E: Failed to fetch http://a 503"),
            (
                "E: Failed to fetch http://a\ngoing on with the apt sources\nE: Unable to locate package b",
                "E: Unable to locate package b",
            ),
            ("swapoff: bad usage\nTry 'swapoff --help'", "swapoff: bad usage"),
        ];
        for (said, cause) in cases {
            let lines: Vec<String> = said.lines().map(str::to_owned).collect();
            assert_eq!(of(&lines, &["containerd: Failed with result 'timeout'".into()]).as_deref(), Some(cause));
            assert_eq!(
                of(&lines, &["no space left on device".into()]),
                Some(format!("{cause}; the log shows: the node's disk is full"))
            );
        }
    }
}
