//! What a machine says when it is asked why its node does not work, and the one cause that this comes to.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::clean;
use crate::diagnostic::Diagnostic;
use crate::inspect::cause;

/// Restarts of the kubelet that are no accident any more: systemd waits ten seconds between two.
pub const CRASHES: u64 = 3;
/// Seconds. Clocks that differ more break certificates and leases sooner or later; kubeadm dates its own back by five minutes only.
pub const CLOCK_LIMIT: f64 = 60.0;

/// The units of the other runtimes. A machine's own text must not become part of a command that is suggested.
const UNITS: [&str; 3] = ["crio", "docker", "cri-docker"];

/// What etcd, bbolt and raft say, in lower case, if the data on the disk cannot be used.
const DAMAGE: [&str; 9] = [
    "invalid database",
    "checksum error",
    "crc mismatch",
    "file size too small",
    "freepages: failed to get all reachable pages",
    "invalid freelist page",
    "page expected to be",
    "failed to recover v3 backend from snapshot",
    "was the raft log corrupted",
];

/// What the machine said. Texts are empty and numbers `None` where it did not say.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Look {
    /// systemd's ActiveState.
    pub kubelet: String,
    /// systemd's SubState: `auto-restart` between two attempts.
    pub kubelet_sub: String,
    pub kubelet_restarts: u64,
    /// `kubelet.conf` is there: a join got as far as that.
    pub joined: bool,
    /// systemd's ActiveState of the container runtime, whichever that is.
    pub containerd: String,
    /// The unit that this state is of.
    pub runtime_unit: String,
    /// Files in `/etc/cni/net.d`.
    pub cni: Option<u64>,
    /// The runtime has not read them.
    #[serde(skip)]
    pub is_cni_unloaded: bool,
    /// The name of its Node, if its host name is another one.
    #[serde(skip)]
    pub lost_name: Option<String>,
    pub disk_free_kib: Option<u64>,
    /// Only if etcd has its own file system.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd_free_kib: Option<u64>,
    pub inodes_free: Option<u64>,
    /// The state of the kubelet's client certificate: `valid`, `expired`.
    pub certificate: String,
    /// Static pods of the API that do not run, each with its last fatal message.
    pub ended: BTreeMap<String, String>,
    /// Seconds that the machine's clock is ahead of ours.
    pub clock_ahead: Option<f64>,
    /// Telling lines of the kubelet's log, the last one last.
    pub kubelet_log: Vec<String>,
    pub containerd_log: Vec<String>,
}

impl Look {
    /// `now` is our clock when the answer came, in seconds since 1970; the script reads the machine's last.
    pub fn parse(text: &str, now: f64) -> Self {
        Self::parse_since(text, now, None)
    }

    /// If the fault of a running kubelet began `fault_age` seconds ago, its older lines are no evidence, and are left out.
    pub fn parse_since(text: &str, now: f64, fault_age: Option<f64>) -> Self {
        let fault_age = fault_age.filter(|_| text.lines().any(|line| line == "fact kubelet active"));
        let mut values = BTreeMap::new();
        let mut look = Self::default();
        for line in text.lines() {
            match line.split_once(' ') {
                Some(("fact", rest)) => {
                    let (name, value) = rest.split_once(' ').unwrap_or((rest, ""));
                    values.insert(name, clean::whole_line(value.trim()));
                }
                Some(("kubelet", rest)) => {
                    let (age, line) = split_age(rest);
                    look.kubelet_log.extend(fault_age.is_none_or(|fault| age <= fault).then(|| clean::line(line)));
                }
                Some(("containerd", rest)) => look.containerd_log.push(clean::line(rest)),
                _ => {}
            }
        }
        let text = |name: &str| values.get(name).cloned().unwrap_or_default();
        let number = |name: &str| values.get(name).and_then(|value| value.parse::<u64>().ok());
        let ended = |name: &str| {
            let said = values.get(&*format!("ended_{name}")).filter(|said| !said.is_empty())?;
            Some((name.to_owned(), extract_error(said)))
        };
        Self {
            kubelet: text("kubelet"),
            kubelet_sub: text("kubelet_sub"),
            kubelet_restarts: number("kubelet_restarts").unwrap_or_default(),
            joined: text("kubelet_config") == "yes",
            containerd: text("containerd"),
            runtime_unit: UNITS.into_iter().find(|unit| *unit == text("runtime_unit")).unwrap_or("containerd").into(),
            cni: number("cni"),
            is_cni_unloaded: text("cni_unloaded") == "yes",
            lost_name: Some(text("lost_name")).filter(|name| is_host_name(name)),
            disk_free_kib: number("disk_free_kib"),
            etcd_free_kib: number("etcd_free_kib"),
            inodes_free: number("inodes_free"),
            certificate: text("certificate"),
            ended: ["etcd", "kube-apiserver"].into_iter().filter_map(ended).collect(),
            clock_ahead: values.get("clock").and_then(|clock| clock.parse::<f64>().ok()).map(|clock| clock - now),
            ..look
        }
    }

    /// The kubelet comes up and ends, again and again.
    pub fn kubelet_crashes(&self) -> bool {
        self.kubelet == "activating" && self.kubelet_sub == "auto-restart"
            || self.kubelet == "failed"
            || self.kubelet_restarts >= CRASHES && self.kubelet != "active"
    }

    /// What the kubelet said when it gave up; the last error where it did not.
    pub fn last_words(&self) -> Option<String> {
        let fatal = |line: &&String| {
            let line = line.to_lowercase();
            ["command failed", "failed to run kubelet", "error: ", "unknown flag", "panic:"]
                .iter()
                .any(|word| line.contains(word))
        };
        let line = self.kubelet_log.iter().rev().find(fatal).or(self.kubelet_log.last())?;
        Some(extract_error(line))
    }

    /// Whether etcd exits because of its data.
    pub fn has_damaged_etcd(&self) -> bool {
        self.ended.get("etcd").is_some_and(|said| DAMAGE.iter().any(|words| said.to_lowercase().contains(words)))
    }

    /// Whether the kubelet's client certificate has ended. Only `certs renew` gives it another.
    pub fn has_expired(&self) -> bool {
        self.certificate == "expired"
    }

    /// Whether its components would fail with any settings.
    pub fn fails_with_any_files(&self) -> bool {
        self.has_damaged_etcd()
            || self.has_expired()
            || self.has_full_etcd_volume()
            || self.has_full_disk()
            || self.lost_name.is_some()
    }

    fn has_full_disk(&self) -> bool {
        self.disk_free_kib.is_some_and(|free| free < 100 * 1024)
    }

    /// etcd needs 64 MB for each segment of its log.
    pub fn has_full_etcd_volume(&self) -> bool {
        self.etcd_free_kib.is_some_and(|free| free < 100 * 1024)
    }

    /// A kubelet that crashes, by its last words.
    pub fn crash(&self) -> Option<Diagnostic> {
        let times = if self.kubelet_restarts > 0 { format!(" ({} restarts)", self.kubelet_restarts) } else { String::new() };
        let words = self.last_words().unwrap_or_else(|| "its log does not say why".to_owned());
        let why = cause::guess(&self.kubelet_log).map_or_else(|| words.clone(), |known| format!("{known} ({words})"));
        let fix = Some("journalctl --unit=kubelet --lines=50".to_owned());
        Some(Diagnostic::new(format!("the kubelet crashes{times}: {why}")).maybe_next(fix))
    }

    /// The one cause, the most fundamental first; `None` if the machine looks well.
    pub fn cause(&self) -> Option<Diagnostic> {
        let cause = |what: String, fix: &str| Some(Diagnostic::new(what).maybe_next((!fix.is_empty()).then(|| fix.to_owned())));
        if self.has_full_etcd_volume() {
            return cause("etcd's volume has no space left".into(), "df -h /var/lib/etcd");
        }
        if self.has_full_disk() {
            return cause(
                format!("the disk is full: {} MiB are free on /var/lib", self.disk_free_kib.unwrap_or_default() / 1024),
                "df -h",
            );
        }
        if self.inodes_free == Some(0) && self.disk_free_kib.is_some() {
            return cause("the disk has no inodes left on /var/lib".into(), "df -i");
        }
        if let Some(ahead) = self.clock_ahead.filter(|ahead| ahead.abs() > CLOCK_LIMIT) {
            let side = if ahead > 0.0 { "ahead" } else { "behind" };
            return cause(format!("its clock is {:.0} s {side}", ahead.abs()), "timedatectl");
        }
        if !["", "active"].contains(&self.containerd.as_str()) {
            let unit = &self.runtime_unit;
            return cause(format!("{unit} is {}", self.containerd), &format!("systemctl restart {unit}"));
        }
        // A kubelet that starts with it crashes.
        if self.has_expired() {
            return cause("the kubelet's certificate has expired".into(), "");
        }
        if self.kubelet_crashes() {
            return self.crash();
        }
        if !["", "active", "activating", "reloading"].contains(&self.kubelet.as_str()) {
            return cause(format!("the kubelet is {}", self.kubelet), "systemctl start kubelet");
        }
        if let Some(name) = &self.lost_name {
            let fix = format!("'hostname {name} && echo {name} | sudo tee /etc/hostname && sudo systemctl restart kubelet'");
            return cause(format!("its host name was changed, and its kubelet may only act as {name}"), &fix);
        }
        if let Some((name, said)) = self.ended.first_key_value() {
            let because = if self.has_damaged_etcd() { ", because its data is damaged" } else { "" };
            return cause(format!("{name} does not run{because}: {said}"), "crictl ps --all");
        }
        if self.cni == Some(0) {
            return cause("/etc/cni/net.d is empty: the pod network has not been set up here".into(), "");
        }
        if self.is_cni_unloaded {
            let unit = &self.runtime_unit;
            return cause(
                format!("{unit} has not loaded the pod network from /etc/cni/net.d"),
                &format!("systemctl restart {unit}"),
            );
        }
        if !self.kubelet.is_empty() && !self.joined {
            return cause("it has no kubelet.conf: it has not joined".into(), "");
        }
        cause::guess(&self.kubelet_log).and_then(|known| cause(known, "journalctl --unit=kubelet --lines=50"))
    }
}

/// Such a name is safe in a command.
fn is_host_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.chars().all(|one| one.is_ascii_alphanumeric() || ".-".contains(one))
}

/// Splits `@SECONDS LINE`.
fn split_age(text: &str) -> (f64, &str) {
    let dated = text.strip_prefix('@').and_then(|rest| rest.split_once(' '));
    dated.and_then(|(age, line)| Some((age.parse().ok()?, line))).unwrap_or((0.0, text))
}

/// What went wrong, from a line of etcd's JSON or of klog.
pub(super) fn extract_error(line: &str) -> String {
    let said = match serde_json::from_str::<serde_json::Value>(line) {
        Ok(fields) if fields.get("msg").is_some() => {
            Vec::from_iter(["msg", "error"].iter().filter_map(|name| fields.get(*name)?.as_str())).join(": ")
        }
        // klog has it as the value of `err`, in quotes.
        _ => line.split_once("err=\"").map_or(line, |(_, rest)| rest.strip_suffix('"').unwrap_or(rest)).replace("\\\"", "\""),
    };
    clean::line(&said.chars().take(300).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    const WELL: &str = "fact kubelet active\nfact kubelet_sub running\nfact kubelet_restarts 0\nfact kubelet_config yes\n\
        fact containerd active\nfact cni 1\nfact disk_free_kib 44511904\nfact inodes_free 15927883\nfact certificate valid\n\
        fact ended_etcd \nfact ended_kube-apiserver \nfact clock 1000.4\n";

    fn cause_of(good: &str, bad: &str) -> Option<Diagnostic> {
        assert!(WELL.contains(good), "{good}");
        Look::parse(&WELL.replacen(good, bad, 1), 1000.0).cause()
    }

    #[test]
    fn a_machine_that_is_well_has_no_cause_and_one_that_says_nothing_has_none_either() {
        assert_eq!(Look::parse(WELL, 1000.0).cause(), None);
        assert_eq!(Look::parse("", 1000.0).cause(), None);
    }

    #[test]
    fn each_fault_is_told_with_what_to_type() {
        for (good, bad, what, fix) in [
            ("fact kubelet active", "fact kubelet inactive", "the kubelet is inactive", "systemctl start kubelet"),
            (
                "fact containerd active",
                "fact containerd failed\nfact runtime_unit crio",
                "crio is failed",
                "systemctl restart crio",
            ),
            ("fact containerd active", "fact containerd inactive", "containerd is inactive", "systemctl restart containerd"),
            ("fact cni 1", "fact cni 0", "/etc/cni/net.d is empty", ""),
            ("fact cni 1", "fact cni 1\nfact cni_unloaded yes", "has not loaded the pod network", "systemctl restart containerd"),
            ("fact cni 1", "fact cni 1\nfact lost_name i-1", "its host name was changed", "hostname i-1 "),
            ("fact cni 1", "fact cni 0\nfact lost_name i-1;reboot", "/etc/cni/net.d is empty", ""),
            ("44511904", "20480", "20 MiB are free", "df -h"),
            ("fact clock 1000.4", "fact clock 1700.4", "700 s ahead", "timedatectl"),
            ("fact clock 1000.4", "fact clock 400.4", "600 s behind", "timedatectl"),
            ("certificate valid", "certificate expired", "certificate has expired", ""),
            ("ended_etcd ", "ended_etcd panic: \u{1b}[31mcorrupt", "etcd does not run: panic: corrupt", "crictl"),
            ("kubelet_config yes", "kubelet_config no", "has not joined", ""),
        ] {
            let cause = cause_of(good, bad).unwrap_or_else(|| panic!("{bad}"));
            assert!(cause.what.contains(what) && cause.next.unwrap_or_default().contains(fix), "{bad}: {}", cause.what);
        }
    }

    #[test]
    fn a_kubelet_that_crashes_is_told_by_its_last_words() {
        let log = "fact kubelet activating\nfact kubelet_sub auto-restart\nfact kubelet_restarts 7\nfact kubelet_config yes\n\
            kubelet E1121 15:34:09.1 1788 run.go:72] \"command failed\" err=\"failed to load kubelet config file, path: /var/lib/kubelet/config.yaml, error: \\\"bad\\\"\"\n\
            kubelet kubelet.service: Failed with result 'exit-code'.\n";
        let cause = Look::parse(log, 0.0).cause().unwrap();
        assert_eq!(
            cause.what,
            "the kubelet crashes (7 restarts): failed to load kubelet config file, path: /var/lib/kubelet/config.yaml, error: \"bad\""
        );
        let other = log.replace("failed to load kubelet config file", "unknown service runtime.v1.RuntimeService");
        assert!(Look::parse(&other, 0.0).cause().unwrap().what.contains("CRI plugin of containerd is disabled"));
        let silent = log.lines().take(4).collect::<Vec<_>>().join("\n");
        assert!(Look::parse(&silent, 0.0).cause().unwrap().what.ends_with("its log does not say why"));
    }

    #[test]
    fn what_a_running_kubelet_logged_before_its_fault_is_no_cause() {
        let old = format!("{WELL}kubelet @300 E0104 10:00:00.1 1 pod.go:1] failed to pull image\n");
        let find = |text: &str, fault_age| Look::parse_since(text, 1000.0, fault_age).cause().map(|cause| cause.what);
        assert_eq!(find(&old, Some(60.0)), None);
        for fault_age in [None, Some(301.0)] {
            assert!(find(&old, fault_age).unwrap().contains("cannot be pulled"));
        }
        let failed = old.replace("fact kubelet active", "fact kubelet failed");
        assert!(find(&failed, Some(60.0)).unwrap().ends_with("(E0104 10:00:00.1 1 pod.go:1] failed to pull image)"));
    }

    #[test]
    fn containerd_comes_before_the_kubelet_that_misses_it() {
        let both = WELL
            .replace("fact containerd active", "fact containerd failed")
            .replace("fact kubelet active", "fact kubelet failed");
        assert_eq!(Look::parse(&both, 1000.0).cause().unwrap().what, "containerd is failed");
    }
}
