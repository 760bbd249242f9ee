//! Who is in etcd, who is well, and who leads.

use std::collections::BTreeMap;

use super::etcdctl::{self, Member};
use crate::cluster::policy::{EtcdVersion, etcd_version};

/// What a control plane said; `None` where it did not say.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Etcd {
    pub members: Option<Vec<Member>>,
    /// Id of the leader, as members have it.
    pub leader: Option<String>,
    /// The members were asked how they are.
    pub health: bool,
    /// The versions of the members that answer, by id.
    pub versions: BTreeMap<String, EtcdVersion>,
}

impl Etcd {
    pub fn parse(text: &str) -> Self {
        let endpoints = etcdctl::endpoints(text, "status");
        let version = |status: &etcdctl::Status| Some((status.member_id(), etcd_version(&status.version)?));
        Self {
            members: etcdctl::members(text),
            leader: etcdctl::leader(&endpoints),
            health: etcdctl::answer(text, "health")
                .is_some_and(|json| serde_json::from_str::<Vec<serde_json::Value>>(json).is_ok()),
            versions: endpoints.iter().filter_map(|endpoint| version(&endpoint.status)).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMBERS: &str = "members {\"members\":[\
        {\"ID\":10,\"name\":\"i-1\",\"peerURLs\":[\"https://10.0.0.4:2380\"],\"clientURLs\":[\"https://10.0.0.4:2379\"]},\
        {\"ID\":11,\"name\":\"i-2\",\"peerURLs\":[\"https://10.0.0.5:2380\"],\"clientURLs\":[\"https://10.0.0.5:2379\"]}]}\n";

    #[test]
    fn the_leader_is_who_all_say_it_is() {
        let health = "health [{\"endpoint\":\"https://10.0.0.4:2379\",\"health\":true},{\"endpoint\":\"https://10.0.0.5:2379\",\"health\":false}]\n";
        let status = |leaders: [u64; 2]| {
            let each = leaders.map(|leader| format!("{{\"Endpoint\":\"x\",\"Status\":{{\"header\":{{}},\"leader\":{leader}}}}}"));
            format!("{MEMBERS}{health}status [{}]\n", each.join(","))
        };
        let seen = Etcd::parse(&status([10, 10]));
        assert_eq!(seen.leader.as_deref(), Some("a"));
        assert!(seen.health);
        let healthy: Vec<bool> = seen.members.unwrap().iter().map(|member| member.healthy).collect();
        assert_eq!(healthy, [true, false]);
        assert_eq!(Etcd::parse(&status([10, 11])).leader, None, "they do not agree");
        assert_eq!(Etcd::parse(&status([0, 11])).leader.as_deref(), Some("b"), "one has lost touch");
    }

    #[test]
    fn members_tell_their_versions() {
        let status = |id: u64, version: &str| {
            format!("{{\"Status\":{{\"header\":{{\"member_id\":{id}}},\"version\":\"{version}\",\"leader\":10}}}}")
        };
        let seen = Etcd::parse(&format!("{MEMBERS}status [{},{}]\n", status(10, "3.5.24"), status(11, "next")));
        assert_eq!(seen.versions, BTreeMap::from([("a".to_owned(), (3, 5, 24))]));
        assert_eq!(seen.leader.as_deref(), Some("a"));
    }

    #[test]
    fn what_is_cut_off_is_unknown() {
        for text in ["", "members \nhealth \nstatus \n", "members {\nhealth [\nstatus [{\n", "status [{}]"] {
            assert_eq!(Etcd::parse(text), Etcd::default(), "{text}");
        }
        assert!(!Etcd::parse(MEMBERS).health);
    }
}
