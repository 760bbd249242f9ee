//! What a Node of a dual-stack cluster gets besides. Only the machine knows its IPv6 address, so it fills that into kubeadm's files.

use std::net::Ipv6Addr;

use serde_json::json;

use super::kubeadm::Place;
use super::steps::{List, MINUTE, Work, body};
use crate::clean;

/// The address that a kubelet's serving certificate may have, in 32 hexadecimal digits: a label takes no colons.
pub(super) const LABEL: &str = "node-restriction.kubernetes.io/kubewright-ipv6";
pub(super) const STEP: &str = "ipv6";
/// Prints what that step has noted.
pub(crate) const READ_ADDRESS: &str = "cat /var/lib/kubewright/ipv6-address\n";

fn is_dual_stack_node(place: Place<'_>) -> bool {
    place.cluster.network.is_dual_stack() && place.group.role.joins()
}

/// The kubelet's `--node-ip`.
pub(super) fn show_node_addresses(place: Place<'_>) -> String {
    let ipv4 = &place.machine.private_address;
    if is_dual_stack_node(place) { format!("{ipv4},<ipv6-address>") } else { ipv4.clone() }
}

pub(super) fn prepare_machine(list: &mut List, place: Place<'_>) -> Result<(), String> {
    if is_dual_stack_node(place) {
        list.add(STEP, 3 * MINUTE, Work::Now(body(STEP, json!({"address": place.machine.private_address}))?));
    }
    Ok(())
}

/// For a machine of an Auto Scaling group.
pub(super) fn fill_join_file(list: &mut List, place: Place<'_>) -> Result<(), String> {
    if is_dual_stack_node(place) {
        let written = list.0.last().map(|step| step.hash.clone()).unwrap_or_default();
        list.add("ipv6-join-file", MINUTE, Work::Now(body("ipv6-join-file", json!({}))?));
        list.mix(&written);
    }
    Ok(())
}

pub(super) fn label_node(list: &mut List, place: Place<'_>) {
    if is_dual_stack_node(place) {
        list.add("ipv6-label", 2 * MINUTE, Work::LabelIpv6);
    }
}

/// The script of [`Work::LabelIpv6`], from the machine's answer to [`READ_ADDRESS`].
pub(crate) fn render_label(node: &str, answer: &str) -> Result<String, String> {
    let address: Ipv6Addr =
        answer.trim().parse().map_err(|_| format!("its IPv6 address cannot be read: {}", clean::line(answer)))?;
    body("ipv6-label", json!({"node": node, "label": format!("{LABEL}={:032x}", address.to_bits())}))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recipe::scripts_tests::run;

    /// Runs functions of the step on a machine where `ip` prints this.
    fn run_step(listing: &str, commands: &str) -> (bool, String) {
        let step = body(STEP, json!({"address": "10.0.0.1"}))
            .unwrap()
            .replace("/proc/sys/net/ipv6", ".")
            .replace("/etc/kubernetes", ".");
        let stand_ins =
            format!("link=eth0\nput() {{ printf %s \"$3\" >\"$1\"; }}\nsleep() {{ :; }}\nip() {{ echo '{listing}'; }}");
        run(&[], 1, &format!("{step}\n{stand_ins}\n{commands}"))
    }

    #[test]
    fn a_node_takes_its_most_lasting_address_and_keeps_it() {
        let mut listing = "3: eth1 inet6 fd00::1/64 scope global \\\n".to_owned();
        listing.extend(
            ["temporary", "deprecated", "tentative"].map(|flag| format!("2: eth0 inet6 fd00::2/64 scope global {flag} \\\n")),
        );
        let note = "note_address; cat ipv6-address";
        assert!(run_step(&listing, note).1.starts_with("cause: eth0 has no IPv6 address"));
        for (address, flag) in [("2001:db8::3", "dynamic"), ("2001:db8::4", ""), ("fd00::5", "dynamic")] {
            listing += &format!("2: eth0 inet6 {address}/64 scope global {flag} \\\n");
            assert_eq!(run_step(&listing, note), (true, address.into()));
        }
        for (noted, taken) in [("2001:db8::3", "2001:db8::3"), ("fd00::2", "fd00::5")] {
            assert_eq!(run_step(&listing, &format!("printf {noted} >ipv6-address; {note}")).1, taken);
        }
    }

    #[test]
    fn only_interfaces_that_took_router_advertisements_go_on_taking_them() {
        for (accepts, forwards, wanted) in [(1, 0, 2), (2, 1, 2), (0, 0, 0), (1, 1, 0)] {
            let link = format!("mkdir -p $link; echo {accepts} >$link/accept_ra; echo {forwards} >$link/forwarding");
            let commands = format!("(for link in conf/eth0 conf/wan.7 conf/cni0; do {link}; done); list_settings");
            let (_, settings) = run_step("default via fe80::1 dev wan.7 metric 1024", &commands);
            assert_eq!(settings.matches("accept_ra = 2").count(), wanted, "{settings}");
            assert!(settings.ends_with("all/forwarding = 1\n") && !settings.contains("cni0"), "{settings}");
        }
    }

    #[test]
    fn the_noted_address_reaches_the_join_file_and_the_label() {
        let step = body("ipv6-join-file", json!({})).unwrap().replace("/etc/kubernetes/kubewright/", "");
        let script = format!("{step}printf fd00::5 >ipv6-address; echo 'a,<ipv6-address>' >join.yaml; main; cat join.yaml");
        assert_eq!(run(&[], 1, &script).1, "a,fd00::5\n");
        assert!(render_label("a", "fd00::5").unwrap().contains("=fd000000000000000000000000000005"));
        assert!(render_label("a", "fd00::5 b=c").is_err());
    }
}
