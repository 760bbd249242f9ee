//! Every key of a spec, changed on a live cluster: the plan shows exactly that and why, and after it there is nothing to do; or
//! it is refused with the old and the new value.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kubewright::change::{Change, Ref};
use kubewright::cloud::fake::{Fault, When};
use kubewright::desired::{Peer, Protocol, Rule};
use kubewright::plan::Plan;

use crate::scenario::by_hand::{authorize, everywhere, id, rule};
use crate::scenario::cases::*;
use crate::support::sweep::thin;
use crate::support::world::*;

fn plan_of(ran: &Ran) -> Plan {
    let printed: serde_json::Value = serde_json::from_str(&ran.out).unwrap_or_else(|error| panic!("{error}\n{ran}"));
    serde_json::from_value(printed["plan"].clone()).unwrap()
}

/// What Kubernetes knows of each machine is what its group says.
fn assert_marks(world: &World) {
    let state = world.state();
    for (slot, node) in &state.nodes {
        let group = state.model.groups.iter().find(|group| slot.starts_with(&format!("{}-us-", group.name))).unwrap();
        if group.role != kubewright::cluster::Role::Bastion {
            let mut want = group.marks();
            let mut have = world.nodes.marks.lock().unwrap()[&node.instance].clone();
            want.taints.sort();
            have.taints.sort();
            assert_eq!(have, want, "{slot}");
        }
    }
    let joined = state.nodes.values().filter(|node| node.marks.is_some()).count();
    assert_eq!(world.nodes.marks.lock().unwrap().len(), joined, "Nodes of machines that are gone");
}

#[tokio::test(start_paused = true)]
async fn every_key_of_a_spec_has_a_case() {
    let world = World::of(BASE).await;
    let of_cases: BTreeSet<&str> = cases().into_iter().map(|(key, ..)| key).collect();
    // The name is what says which cluster is meant: a test of its own.
    assert_eq!(keys(world.state().model), of_cases);
}

#[tokio::test(start_paused = true)]
async fn a_changed_key_is_planned_with_its_reason_applied_and_then_at_rest() {
    for (key, from, to, then, says) in thin(cases()) {
        let what = format!("{key}: {from:?} -> {to:?}");
        let world = World::of(BASE).await;
        let (original, kinds) = (world.account(), world.shape());
        if key == "api.dns_zone" {
            world.cloud.plant_zone("example.com", false);
        }
        let text = edit(BASE, from, to);
        let text = if key == "aws.region" { text.replace("us-east-1", "us-west-2") } else { text };
        // A bastion has no labels, and is for private addresses.
        let text = if key == "group.role" {
            text.replace("labels = {", "# ").replace("taints = [", "# ").replace("address = \"public\"", "address = \"private\"")
        } else {
            text
        };
        let text = if key == "network.topology" { text.replace("address = \"public\"", "address = \"private\"") } else { text };
        let file = world.spec(&text);
        let before = world.everything().await;
        let shown = world.run(&["update", "-f", &file, "--detailed-exitcode"]).await;
        let plan = plan_of(&world.run(&["update", "-f", &file, "-o", "json"]).await);
        assert_eq!(world.everything().await, before, "{what}: a dry run wrote");
        let ids: Vec<&str> = plan.actions.iter().map(|action| action.id.as_str()).collect();
        let text = shown.to_string();
        let exactly = |wanted: &[&str]| {
            for id in &ids {
                assert!(wanted.iter().any(|begin| id.starts_with(begin)), "{what}: {id} was not asked for\n{text}");
            }
            for begin in wanted {
                assert!(ids.iter().any(|id| id.starts_with(begin)), "{what}: no {begin}\n{text}");
            }
        };
        if let Refused = then {
            let _ = shown.expect(5).says(says);
            let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(5).says(says);
            assert_eq!(world.everything().await, before, "{what}");
            continue;
        }
        let warns = plan.warnings.iter().any(|warning| !warning.starts_with("no node runs workloads"));
        assert!(plan.errors.is_empty() && !warns, "{what}\n{shown}");
        assert!(
            plan.actions.iter().all(|action| !action.reasons.is_empty()
                || action.id.starts_with("create subnet")
                || ids.iter().any(|id| id.starts_with("create instance/"))),
            "{what}: no reason\n{shown}"
        );
        let shown = shown.says(says);
        match &then {
            Does(wanted) => {
                let shown = shown.expect(2);
                exactly(wanted);
                assert!(plan.behind.is_empty(), "{what}\n{shown}");
            }
            Behind(wanted) => {
                exactly(wanted);
                let slots: BTreeSet<&str> = plan.behind.iter().map(|behind| behind.slot.as_str()).collect();
                assert_eq!(slots.len(), if key.starts_with("ssh") { 3 } else { 2 }, "{what}");
            }
            Registers => {
                assert!(ids.is_empty() && plan.behind.is_empty(), "{what}\n{shown}");
                let _ = shown.says(&["it becomes revision 2"]);
            }
            Refused => {}
        }
        let machines =
            |world: &World| world.state().nodes.into_iter().map(|(slot, node)| (slot, node.instance)).collect::<BTreeSet<_>>();
        let (old, asked) = (machines(&world), world.nodes.inner.asked().len());
        let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(0);
        let planned: BTreeSet<&str> = plan
            .actions
            .iter()
            .filter_map(|action| action.id.split_once(' '))
            .map(|(_, subject)| subject.trim_start_matches("instance/"))
            .collect();
        for (slot, instance) in old.difference(&machines(&world)) {
            assert!(planned.contains(slot.as_str()), "{what}: {slot} ({instance}) is gone");
        }
        for asked in &world.nodes.inner.asked()[asked..] {
            assert!(planned.contains(asked.slot.as_str()), "{what}: {asked:?} was not planned");
        }
        let rest = world.settled().await;
        if let Behind(_) = then {
            let _ = rest.says(says.iter().copied().filter(|text| !text.contains("changed")).collect::<Vec<_>>().as_slice());
        } else {
            let _ = rest.silent_about("behind");
        }
        assert_marks(&world);

        // And back again.
        let file = world.spec(BASE);

        let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(0);
        let _ = world.settled().await.silent_about("behind");
        // Machines do not move because a zone comes back.
        if key == "group.zones" {
            assert_eq!(world.shape(), kinds, "{what}");
        } else {
            assert_eq!(world.account(), original, "{what}");
        }
        assert_marks(&world);
    }
}

/// Of the private topology: how many NAT gateways, and whether there is a bastion.
#[tokio::test(start_paused = true)]
async fn nat_gateways_and_the_bastion_come_and_go() {
    let one = edit(PRIVATE, "per-zone", "one");
    let end = PRIVATE.find("[[instance_group]]\nname = \"control-plane\"").unwrap();
    let begin = PRIVATE.find("[[instance_group]]\nname = \"bastion\"").unwrap();
    let without = format!("{}{}", &PRIVATE[..begin], &PRIVATE[end..]).replace("203.0.113.0/24", "10.9.0.0/16");
    for other in [one, without] {
        let there = World::of(PRIVATE).await.account();
        let back = World::of(&other).await.account();
        let world = World::of(PRIVATE).await;
        for (text, shape) in [(other.as_str(), &back), (PRIVATE, &there)] {
            let file = world.spec(text);
            world.cloud.reset_log();
            let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(0);
            let _ = world.settled().await.silent_about("behind");
            assert_eq!(world.account(), *shape);
            let calls = changes(&world.cloud.log());
            let place = |action: &str| calls.iter().position(|call| call == action);
            if let (Some(deleted), Some(replaced)) = (place("ec2:DeleteNatGateway"), place("ec2:ReplaceRoute")) {
                assert!(replaced < deleted, "the route leads nowhere meanwhile: {calls:?}");
            }
            assert!(world.state().resources.contains_key(&"records".parse().unwrap()), "the records are still known");
        }
        let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_zone_that_leaves_takes_its_subnet_and_its_machines_along() {
    let world = World::of(PRIVATE).await;
    let file = world.spec(&edit(PRIVATE, "zones = [\"us-east-1a\", \"us-east-1b\"]", "zones = [\"us-east-1a\"]"));
    let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(0);
    let _ = world.settled().await.silent_about("behind");
    assert!(!world.cloud.snapshot().contains("us-east-1b"), "{}", world.cloud.snapshot());
    assert_marks(&world);
}

/// The name says which cluster is meant; in a file it cannot become another one.
#[tokio::test(start_paused = true)]
async fn another_name_is_another_cluster() {
    let world = World::of(BASE).await;
    let file = world.spec(&edit(BASE, NAME, "prod.k8s.example.com"));
    let before = world.everything().await;
    for yes in [&[][..], &["--yes"]] {
        let named = [&["update", NAME, "-f", &file][..], yes].concat();
        let _ = world.run(&named).await.expect(5).says(&["prod.k8s.example.com", NAME]);
        let _ =
            world.run(&[&["update", "-f", &file][..], yes].concat()).await.expect(1).says(&["there is no cluster prod", NAME]);
    }
    assert_eq!(world.everything().await, before);
}

/// A tag that one run set and did not live to record as applied is still taken away when it leaves the spec.
#[tokio::test(start_paused = true)]
async fn tags_of_an_unfinished_revision_are_taken_away_again() {
    use kubewright::cloud::fake::{Fault, When};
    let world = World::of(SMALL).await;
    // A refusal that may come from a tag that is not known everywhere yet is not believed at once.
    tokio::time::sleep(Duration::from_secs(3600)).await;
    let clean = world.cloud.snapshot();
    let tagged = world.spec(&edit(SMALL, "schema = 1\n", "schema = 1\ntags = { team = \"blue\" }\n"));
    world.cloud.reset_log();
    world.cloud.fail(When::Action("CreateTags".into(), 4), Fault::refused("UnauthorizedOperation", "no"));
    let _ = world.run(&["update", "-f", &tagged, "--yes"]).await.expect(1);
    assert!(world.cloud.snapshot().contains("team=blue"));
    let _ = world.run(&["update", "-f", &world.spec(SMALL), "--yes"]).await.expect(0);
    assert_eq!(world.cloud.snapshot(), clean);
}

#[tokio::test(start_paused = true)]
async fn labels_of_a_node_that_fails_are_shown_again_and_the_others_have_theirs() {
    let world = World::of(BASE).await;
    let text = edit(BASE, "tier = \"general\"", "tier = \"web\"");
    let file = world.spec(&text);
    world.nodes.inner.fail_at(
        kubewright::task::NodeTask::Label,
        "nodes-us-east-1b-1",
        "labels",
        "the API server does not answer",
    );
    let _ =
        world.run(&["update", "-f", &file, "--yes"]).await.expect(7).says(&["node nodes-us-east-1b-1", "step `labels` failed"]);
    let plan = plan_of(&world.run(&["update", "-o", "json"]).await);
    assert_eq!(plan.actions.iter().map(|action| action.id.as_str()).collect::<Vec<_>>(), ["label nodes-us-east-1b-1"]);
    let _ = world.run(&["update", "--yes"]).await.expect(0);
    let _ = world.settled().await;
    assert_marks(&world);
}

/// What control planes take besides is opened by the spec, and by nothing else; what is new comes before anything goes.
#[tokio::test(start_paused = true)]
async fn ports_between_machines_are_those_of_the_spec() {
    let spec = |ports: &str| edit(BASE, "\"22/tcp\", \"ipip\", \"4789/udp\"", ports).replace("\"calico\"", "\"none\"");
    let world = World::of(&spec("")).await;
    let closed = world.account();
    let by_hand = Rule {
        egress: false,
        protocol: Protocol::Tcp,
        ports: Some((2379, 2379)),
        peer: Peer::Foreign(id(&world, "security-group/node")),
        description: "backup".into(),
    };
    authorize(&world, "security-group/control-plane", by_hand.clone());
    let _ = world.run(&["update", "--yes"]).await.expect(0).says(&["tcp 2379 from node machines backup is there, was not there"]);
    assert_eq!(world.account(), closed, "a port that was opened by hand");

    // The spec takes over what a hand did.
    authorize(&world, "security-group/control-plane", by_hand);
    let file = world.spec(&spec("\"2379/tcp\""));
    let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(0).says(&["network.ports, node"]);
    let _ = world.settled().await;
    let open = |world: &World, port: u16| {
        world.cloud.edit(|account| {
            let rules = account.security_groups.values().flat_map(|group| &group.rules);
            rules.filter(|rule| rule.ports == Some((port, port))).count()
        })
    };
    assert_eq!(open(&world, 2379), 1, "control-plane nodes have it open to each other");

    world.cloud.reset_log();
    let file = world.spec(&spec("\"2380/tcp\""));
    let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(0).says(&["the spec changed", "disruptive"]);
    let mut order = BTreeMap::<String, Vec<&str>>::new();
    for change in world.cloud.log().into_iter().filter_map(|call| call.change) {
        match change {
            Change::RevokeRules { group: Ref::Known(group), .. } => order.entry(group).or_default().push("revoke"),
            Change::AuthorizeRules { group: Ref::Known(group), .. } => order.entry(group).or_default().push("authorize"),
            Change::CreateTags { tags, .. } if tags.contains_key(kubewright::desired::tags::STATE) => {}
            other => panic!("{other:?}"),
        }
    }
    assert!(order.len() == 1 && order.values().all(|calls| *calls == ["authorize", "revoke"]), "{order:?}");
    assert_eq!((open(&world, 2379), open(&world, 2380)), (0, 1));
    let _ = world.settled().await;

    let file = world.spec(&spec(""));
    let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(0);
    assert_eq!(world.account(), closed);
}

/// Puts into the two groups what earlier versions let through between machines: a rule for each port, here with Calico.
fn by_port(world: &World) {
    let [planes, nodes] = ["control-plane", "node"].map(|role| id(world, &format!("security-group/{role}")));
    let rule = |protocol, first, last, peer: &str, text: &str| Rule {
        egress: false,
        protocol,
        ports: Some((first, last)),
        peer: Peer::Foreign(peer.to_owned()),
        description: text.into(),
    };
    let of_both = [
        rule(Protocol::Tcp, 10250, 10250, &planes, "kubelet, API server"),
        rule(Protocol::Tcp, 10250, 10250, &nodes, "kubelet, metrics-server"),
        rule(Protocol::Udp, 4789, 4789, &planes, "Calico VXLAN, control-plane"),
        rule(Protocol::Udp, 4789, 4789, &nodes, "Calico VXLAN, node"),
    ];
    let of_planes = [
        rule(Protocol::Tcp, 6443, 6443, &planes, "API server, control-plane"),
        rule(Protocol::Tcp, 6443, 6443, &nodes, "API server, node"),
        rule(Protocol::Tcp, 2379, 2380, &planes, "etcd clients and peers"),
    ];
    world.cloud.edit(|account| {
        for (group, own) in [(&planes, &of_planes[..]), (&nodes, &[])] {
            let rules = &mut account.security_groups.get_mut(group).unwrap().rules;
            rules.retain(|rule| !matches!(rule.peer, Peer::Foreign(_)));
            rules.extend(of_both.iter().chain(own).cloned());
        }
    });
}

#[tokio::test(start_paused = true)]
async fn a_cluster_of_an_earlier_version_gets_the_rules_between_machines_and_nobody_is_blamed_or_cut_off() {
    let offices: Vec<String> = (0..60).map(|n| format!("\"10.{n}.0.0/16\"")).collect();
    // With so many the old and the new rules have no room beside each other.
    for full in [false, true] {
        let list = if full { offices[..52].join(", ") } else { offices[0].clone() };
        let text = edit(SMALL, "access = [\"203.0.113.0/24\"] }", &format!("access = [{list}] }}"));
        let world = World::of(&text).await;
        let wanted = world.account();
        by_port(&world);
        let old = world.account();
        assert_ne!(old, wanted);
        let says = [
            "~ security group control-plane created by an earlier version of kubewright",
            "~ security group node created by an earlier version of kubewright",
            "+ all from node machines",
            "- tcp 10250 from control-plane machines",
            "2 to change",
        ];
        let quiet = |ran: Ran| ran.silent_about("by hand").silent_about("disruptive").silent_about("the spec changed");
        let _ = quiet(world.run(&["update"]).await.expect(0).says(&says));
        let file = world.spec(&edit(&text, "access = [\"203.0.113.0/24\"]\n", "access = [\"198.51.100.0/24\"]\n"));
        let ran = world.run(&["update", "-f", &file]).await.expect(0);
        let _ = ran.says(&["the spec changed", "earlier version"]).silent_about("by hand");
        if !full {
            world.cloud.fail(When::Every("RevokeSecurityGroupIngress".into()), Fault::refused("UnauthorizedOperation", "no"));
            let _ = world.run(&["update", "--yes"]).await.expect(1);
            world.cloud.clear_faults();
            let open = world.account();
            assert!(old.iter().chain(&wanted).all(|line| open.contains(line)), "{open:#?}");
            let _ = quiet(world.run(&["update"]).await.expect(0).says(&["earlier version"]));
        }
        let _ = quiet(world.run(&["update", "--yes"]).await.expect(0));
        let _ = world.settled().await;
        assert_eq!(world.account(), wanted);

        by_port(&world);
        authorize(&world, "security-group/node", rule(false, everywhere(), "mine"));
        let ran = world.run(&["update", "--yes"]).await.expect(0);
        let _ = ran.says(&["by hand: tcp 22 from 0.0.0.0/0 mine is there", "earlier version"]);
        assert_eq!(world.account(), wanted);
    }
    let many = edit(SMALL, "access = [\"203.0.113.0/24\"] }", &format!("access = [{}] }}", offices.join(", ")));
    let world = World::new();
    let _ = world.run(&["create", "-f", &world.spec(&many)]).await.expect(0).says(&["gets 66 inbound rules", "L-0EA8095F"]);
}
