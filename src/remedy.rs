//! Advice that destroys data or reboots a machine. It is worded nowhere else, and is given only for a fact that is known.

use crate::suggestion::{Suggest, Suggestion};

/// Something about a cluster that somebody has asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact<T> {
    Known(T),
    /// Why nobody could tell.
    Unknown(String),
}

impl Fact<bool> {
    fn is(&self, value: bool) -> bool {
        *self == Self::Known(value)
    }
}

/// Reboots an instance. That SSH does not reach it says nothing: the operator's own way may be closed.
pub fn reboot(instance: &str, fails_status_check: &Fact<bool>) -> Option<String> {
    fails_status_check.is(true).then(|| format!("aws ec2 reboot-instances --instance-ids {instance}"))
}

/// Terminates an instance that holds nothing of the cluster.
pub fn terminate(instance: &str, is_member: &Fact<bool>) -> Option<String> {
    is_member.is(false).then(|| format!("aws ec2 terminate-instances --instance-ids {instance}"))
}

/// Replaces all that etcd holds with the newest snapshot.
pub fn restore(cluster: &str, has_quorum: &Fact<bool>) -> Option<Suggestion> {
    has_quorum.is(false).then(|| Suggest::EtcdRestore.of(cluster).operand("latest"))
}

/// What to do with instances that do not start. `members` is the size of etcd, if this group runs it.
pub fn replace_stopped(group: &str, members: Option<u32>) -> String {
    match members {
        None => format!("If you terminate an instance of {group}, `start` replaces it with an empty disk."),
        Some(..3) => format!("Do not terminate an instance of {group}: etcd's data is on its disk."),
        Some(members) => format!(
            "The disks of {group} hold etcd's data. Terminate an instance only while {} others run; `start` then replaces it.",
            members / 2 + 1
        ),
    }
}

/// Wipes a host. `ssh` leads to it, and may be empty. The script refuses a host that is not this Node.
pub fn reset(ssh: &str, node: &str, cluster_needs_it: &Fact<bool>) -> Option<String> {
    cluster_needs_it.is(false).then(|| format!("{ssh} sudo sh /var/lib/kubewright/reset {node}").trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_advised_for_what_is_unknown() {
        let all = |fact: Fact<bool>| {
            [reboot("i-1", &fact), terminate("i-1", &fact), restore("a", &fact).map(String::from), reset("", "h", &fact)]
        };
        assert_eq!(all(Fact::Unknown("no answer".into())), [None, None, None, None]);
        assert_eq!(all(Fact::Known(true)).map(|advice| advice.is_some()), [true, false, false, false]);
        assert_eq!(all(Fact::Known(false)).map(|advice| advice.is_some()), [false, true, true, true]);
    }
}
