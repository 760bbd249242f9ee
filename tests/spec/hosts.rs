//! Mistakes in a spec of hosts.

use crate::spec::types::HOSTS;
use crate::spec::world::*;

#[test]
fn each_is_one_error_at_its_line() {
    assert!(load(HOSTS).unwrap().warnings.is_empty());
    let worker =
        |host: &str| format!("[[instance_group]]\nname = 'nodes'\nrole = 'node'\nhosts = [{{ {host} }}]\n[[registries]]");
    let cases = [
        ("[ssh]", "[ssh]\naccess = []", "is for clusters on EC2", "access"),
        ("\"control-plane\"", "\"control-plane\"\ncount = 1", "is for clusters on EC2", "count"),
        ("[ssh]", "[features]\nvolumes = true\n[ssh]", "is for clusters on EC2", "volumes"),
        ("name = \"pi\"", "name = \"Pi\"", "lower case", "Pi"),
        ("name = \"pi\"", &format!("name = \"{}\"", "p".repeat(57)), "62 characters", "ppp"),
        ("\"pi.example.com\"", "\"192.168.1.256\"", "IPv4 address", "256"),
        ("\"pi.example.com\"", "\"-oProxyCommand=x\"", "IPv4 address", "Proxy"),
        ("\"pi.example.com\"", "\"me@pi.example.com\"", "the keys `user` and `port`", "me@"),
        ("\"pi.example.com\"", "\"pi.example.com:2222\"", "the keys `user` and `port`", "2222"),
        ("[ssh]", "[aws]\nregion = 'us-east-1'\n[ssh]", "exclude each other", "[aws]"),
        ("[[registries]]", &worker("").replace("{  }", "'10.8.0.2'"), "{ name = ..., address = ... }", "10.8.0.2"),
        ("10.8.0.1", "127.0.0.1", "that other machines reach", "127"),
        ("scHR4f", "sc", "not a public host key", "host_key"),
        ("com:23", "com:0", "not a bastion", "bastion"),
        ("\"wg0\"", "\"wg 0\"", "an interface", "interface"),
        ("wg0.service", "wg0", "a unit of systemd", "after"),
        ("10.9.9.9", "10.9.9.9:443", "`loopback` needs", "loopback"),
        ("https://mirror", "http://mirror", "unencrypted", "mirrors"),
        ("https://mirror", "https://me@mirror", "without a user", "mirrors"),
        ("[[registries]]", &worker("name = 'pi', address = 'other'"), "a second host has this name", "name = \"pi\""),
        (
            "[[registries]]",
            &worker("name = 'b', address = 'b', private_address = '10.8.0.1'"),
            "this private address",
            "10.8.0.1",
        ),
        ("[[registries]]", &worker("name = 'b'"), "`address` is missing", "hosts"),
        ("[[registries]]", &worker("name = 'b', address = 'b'").replace("'node'", "'bastion'"), "in no group", "role"),
        (
            "[[registries]]",
            &worker("name = 'b', address = 'b'").replace("'node'", "'etcd'\nlabels.a = 'b'"),
            "not a Kubernetes node",
            "labels",
        ),
    ];
    for (from, to, says, line) in cases {
        let text = edit(HOSTS, from, to);
        let problems = load(&text).expect_err(to);
        let [only] = problems.list.as_slice() else { panic!("{}", problems.render(120, false)) };
        let at = text.lines().nth(only.place.as_ref().unwrap().line - 1).unwrap();
        let said = format!("{} {}", only.message, only.help.as_deref().unwrap_or_default());
        assert!(said.contains(says) && at.contains(line), "{}", problems.render(120, false));
    }
}

#[test]
fn a_patch_that_no_machine_of_its_group_takes_is_told() {
    let example = include_str!("../../clusters/external-etcd.toml");
    let files =
        Files::default().with("/home/demo/.ssh/id_ed25519.pub", ED25519).with("/specs/clusters/patch.yaml", "metadata: {}");
    for (role, target, is_told) in [
        ("etcd", "etcd", false),
        ("etcd", "kube-scheduler", true),
        ("control-plane", "etcd", true),
        ("control-plane", "kube-scheduler", false),
    ] {
        let line = format!("\nrole = \"{role}\"");
        let patch = format!("{line}\npatches = [{{ target = \"{target}\", file = \"patch.yaml\" }}]");
        let warnings = load_with(example.replace(&line, &patch).as_bytes(), &files).unwrap().warnings.render(200, false);
        assert_eq!(warnings.contains("has no effect in this group"), is_told, "{role} {target}: {warnings}");
    }
}
