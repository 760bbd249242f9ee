//! What protects clients and etcd's quorum while a control-plane node restarts, in a shell with stand-ins for programs.

use serde_json::json;

use super::scripts_tests::run;
use super::steps::body;

/// A restart with new settings of etcd closes the port twice.
#[test]
fn clients_of_a_load_balancer_are_never_refused_while_the_port_closes_and_opens() {
    // Each rule is a file. After each change, this logs what happens to a new connection.
    let iptables = r#"
        case "$*" in *' -S '*) exit ;; *DNAT\ --to*) rule=dnat ;; *MASQUERADE*) rule=masquerade ;; *ACCEPT) rule=accept ;; *ASSURED) exit ;; *DROP) rule=drop ;; *) rule=reject ;; esac
        case "$*" in *' -I '*) touch $rule ;; *) rm $rule || exit 1 ;; esac
        if [ -e dnat ] && [ -e masquerade ] && [ -e accept ]; then echo forwarded
        elif [ -e dnat ]; then echo lost
        elif [ -e reject ]; then echo refused
        elif [ -e drop ]; then echo delayed
        else echo served
        fi >>clients"#;
    let programs = [("iptables", iptables), ("systemd-run", ""), ("systemctl", ""), ("timeout", ""), ("sleep", "")];
    let two = "other True 10.0.0.2\nown True 10.0.0.1";
    for (forwards_clients, planes, round) in
        [(true, two, "served forwarded served"), (false, two, "refused served"), (true, "own True 10.0.0.1", "delayed served")]
    {
        let library = body("restart", json!({"forwards_clients": forwards_clients})).unwrap().replace("/run/", "./");
        let script = format!(
            "{library}planes='{planes}'; serves() {{ :; }}\n\
             for round in 1 2; do close_api_port; close_api_port; open_api_port; uniq clients | xargs; rm clients; done"
        );
        assert_eq!(run(&programs, 1, &script), (true, format!("{round}\n{round}\n")));
    }
}

#[test]
fn clients_are_forwarded_only_to_a_node_that_still_serves_once_this_port_is_closed() {
    let iptables = r#"for last; do :; done
        case "$*" in *'-I PREROUTING'*"! -s $last "*) touch "to-$last" ;; *'-D PREROUTING'*) rm "to-$last" ;; *'-I INPUT'*) touch closed ;; esac"#;
    let programs = [("iptables", iptables), ("systemd-run", ""), ("systemctl", ""), ("timeout", "")];
    let library = body("restart", json!({"forwards_clients": true})).unwrap().replace("/run/", "./");
    for (b, c, target) in
        [("true", "true", "b"), ("false", "true", "c"), ("[ ! -e closed ]", "true", "c"), ("[ ! -e closed ]", "false", "*")]
    {
        let script = format!(
            "{library}ME=a planes='a True a\nb True b\nc True c'; sleep() {{ :; }}; within() {{ shift; \"$@\"; }}\n\
             serves() {{ case $1 in *//b:*) {b} ;; *) {c} ;; esac; }}\nclose_api_port; echo to-*"
        );
        let (passed, output) = run(&programs, 1, &script);
        assert!(passed && output.lines().last() == Some(&format!("to-{target}")), "{b} {c}: {output}");
        assert_eq!(output.contains("kubewright warns: this node cannot forward"), target == "*", "{output}");
    }
}

#[test]
fn rules_that_a_firewall_reload_removes_come_back_until_the_port_is_opened() {
    let iptables = r#"for word; do case $word in -[CIDS]) verb=$word ;; INPUT | FORWARD | P*ROUTING) rule=rule-$word ;; esac; done
        case $verb in -C) test -e $rule ;; -I) touch $rule ;; -D) rm $rule ;; esac"#;
    let library = body("restart", json!({"forwards_clients": true})).unwrap().replace("/run/", "./");
    let script = format!(
        "{library}ME=a planes='a True a\nb True b'; serves() {{ :; }}; is_whole() {{ set -- rule-*; [ $# = 4 ]; }}\n\
         close_api_port; rm rule-*; within 60 is_whole; open_api_port; wait; echo rule-*"
    );
    let programs = [("iptables", iptables), ("systemd-run", ""), ("systemctl", "")];
    assert_eq!(run(&programs, 1, &script), (true, "rule-*\n".into()));
}

/// `forwarded_clients_meet_real_firewalls` does the same with real packets.
#[test]
fn forwarding_ends_early_only_if_clients_try_and_none_connects() {
    let library = body("restart", json!({"forwards_clients": true})).unwrap().replace("/run/", "./");
    let script = format!(
        "{library}ME=a planes='a True a\nb True b'; serves() {{ :; }}; sleep() {{ :; }}; close_api_port; wait; open_api_port"
    );
    for (attempts, connected, ends) in [("9", "0", true), ("9", "3", false), ("1", "0", false), ("9", "error", false)] {
        let iptables = format!(
            "case $* in *'L FORWARD') echo {connected} 6443 ASSURED ;; *'L PREROUTING') echo {attempts} DNAT 6443 ;; esac"
        );
        let three_times = "echo >>turns; [ $(wc -l <turns) -le 3 ]";
        let programs = [("iptables", &*iptables), ("systemd-run", ""), ("systemctl", ""), ("sleep", three_times)];
        let (passed, output) = run(&programs, 1, &script);
        let warns = output.contains("kubewright warns: this node stopped forwarding");
        assert_eq!((passed, warns), (true, ends), "{attempts} {connected}: {output}");
    }
}

#[test]
fn restored_rules_are_removed_once_after_a_boot_unless_a_step_has_them() {
    // Each chain has a restored rule, and an equal rule of the user.
    let iptables = r#"for chain; do :; done
        case $* in *-S*) printf -- "-A $chain %s-j ACCEPT\n" '-m comment --comment kubewright-api-port ' '' ;;
        *-D*kubewright-api-port*) echo "$*" | grep -oE 'INPUT|FORWARD|P[A-Z]*ROUTING' ;; *-D*) echo uncommented ;; esac"#;
    let library = body("restart", json!({"forwards_clients": true})).unwrap().replace("/run/", "./");
    let script = format!("{library}{{ remove_restored_port_rules; remove_restored_port_rules; }} | xargs");
    for (active_timer, removed) in [
        ("none", "INPUT INPUT PREROUTING POSTROUTING FORWARD\n"),
        ("api-port", "\n"),
        ("forward", "\n"),
        ("door", "INPUT INPUT uncommented uncommented PREROUTING POSTROUTING FORWARD\n"),
    ] {
        let systemctl = format!("case $* in *kubewright-{active_timer}.timer*) ;; *) exit 3 ;; esac");
        let programs = [("iptables", iptables), ("systemctl", &systemctl)];
        assert_eq!(run(&programs, 1, &script), (true, removed.into()), "{active_timer}");
    }
}

#[test]
fn an_upgrade_stops_once_before_the_restart_of_a_node_that_cannot_forward() {
    let library = ["restart", "require-forwarding"].map(|name| body(name, json!({"forwards_clients": true})).unwrap()).concat();
    let (one, two) = ("a True a", "a True a\nb True b");
    for (planes, peer_serves, attempts, connected, code) in [
        (two, "true", "1", "0", 76),
        (two, "false", "0", "0", 76),
        (two, "[ ! -e tried ]", "1", "0", 0),
        (two, "true", "1", "2", 0),
        (two, "true", "0", "0", 0),
        (two, "true", "1", "error", 0),
        (one, "false", "1", "0", 0),
        ("", "false", "1", "0", 0),
    ] {
        let iptables = format!(
            "case $* in *'L FORWARD') echo {connected} 6443 ASSURED ;; *'L PREROUTING') echo {attempts} DNAT 6443 ;;\n\
             *'-I PREROUTING'*) touch rule-dnat tried ;; *'-D PREROUTING'*) rm rule-dnat ;; *'-I INPUT'*) touch rule-closed ;; esac"
        );
        let script = format!(
            "{}ME=a planes='{planes}'; serves() {{ {peer_serves}; }}; within() {{ shift; \"$@\"; }}\n\
             for turn in 1 2; do (require_forwarding 2>/dev/null) && echo 0 || echo $?; rm -f tried; done; echo rule-*",
            library.replace("/run/", "./")
        );
        let programs = [("iptables", &*iptables), ("systemd-run", ""), ("systemctl", "")];
        assert_eq!(run(&programs, 1, &script), (true, format!("{code}\n0\nrule-*\n")), "{planes} {attempts} {connected}");
    }
}

#[test]
fn only_a_native_chain_that_can_drop_forwarded_clients_withdraws_a_node() {
    let script = body("forward-filter", json!({})).unwrap() + "may_drop_forwarded_clients";
    for (table, policy, rules, drops) in [
        ("inet own", "drop", "ct state established accept", true),
        ("ip own", "accept", "counter packets 0 bytes 0 drop", true),
        ("inet firewalld", "accept", "ct status dnat accept\n\t\treject with icmpx admin-prohibited", false),
        ("inet own", "accept", "tcp dport 6443 drop", true),
        ("inet own", "accept", "jump other", true),
        ("inet own", "accept", "tcp dport vmap @ports", true),
        ("inet own", "accept", "tcp dport 6443 drop\n\t\tct status dnat accept", true),
        ("inet own", "drop", "ct status dnat tcp dport 80 accept", true),
        ("inet own", "drop", "tcp dport 6443 return\n\t\tct status dnat accept", true),
        ("inet own", "drop", "ct status dnat counter packets 0 bytes 0 accept comment \"do not drop this\"", false),
        ("inet own", "accept", "ct state invalid drop", false),
        ("ip kube-proxy", "accept", "ct state new jump service-endpoints-check", false),
        ("ip filter", "drop", "", false),
        ("ip6 own", "drop", "", false),
    ] {
        let hook = format!("type filter hook forward priority filter; policy {policy};");
        let nft = format!("echo 'table {table} {{\n\tchain FORWARD {{\n\t\t{hook}\n\t\t{rules}\n\t}}\n}}'");
        assert_eq!(run(&[("nft", &nft)], 1, &script), (drops, String::new()), "{table}");
    }
}

#[test]
fn a_member_is_stopped_only_if_the_others_keep_the_quorum() {
    let library = body("etcdctl", json!({})).unwrap().replace("/etc/kubernetes/manifests/", "./");
    // The first member is this machine's.
    for (members, passes) in
        [("+", true), ("++", true), ("+++", true), ("++-", false), ("-++", true), ("++++-", true), ("+++--", false)]
    {
        let describe =
            |(number, sign)| format!("https://10.0.0.{number}:2379 is {}healthy: why\n", if sign == '+' { "" } else { "un" });
        let health = String::from_iter(members.chars().enumerate().map(describe));
        let script = format!(
            "{library}touch etcd.yaml; within() {{ shift; \"$@\"; }}\n\
             here() {{ case $* in *--cluster) echo '{health}' ;; *) {} ;; esac; }}\nwait_for_quorum",
            members.starts_with('+')
        );
        let (passed, output) = run(&[], 1, &script);
        assert_eq!((passed, output.contains(&format!("10.0.0.{}", members.len() - 1))), (passes, !passes), "{members}: {output}");
        assert_eq!(output.starts_with("etcd needs this member"), !passes, "{members}: {output}");
    }
}

#[test]
fn an_upgrade_needs_room_for_its_own_copy_of_etcd_and_for_that_of_kubeadm() {
    let library = body("upgrade-etcd", json!({"etcd_patch": null})).unwrap().replace("/etc/kubernetes/", "./");
    let stubs = "MANIFESTS=.; echo '- --data-dir=./data' >etcd.yaml; mkdir -p data/member\n\
                 for name in render rendered is_at_least print_version takes; do eval \"$name() { :; }\"; done";
    for full in ["./data", "./tmp", "none"] {
        let df = format!("printf 'Avail\\n%s\\n' $([ $3 = {full} ] && echo 100 || echo 1000)");
        let (passed, output) = run(&[("df", &df)], 1, &format!("{library}{stubs}\nprepare_etcd"));
        assert_eq!((passed, output.contains(&format!("free in {full},"))), (full == "none", !passed), "{output}");
    }
}
