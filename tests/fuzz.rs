//! kubewright's own parsers on mutations of valid input: none panics, and what they accept is sound.
//!
//! The mutations are the same in every run. `KUBEWRIGHT_FUZZ_SECONDS=100` tries random ones for so long on each parser.

use std::path::Path;
use std::time::{Duration, Instant};

use kubewright::bootstrap::console::host_keys;
use kubewright::bootstrap::facts::HostFacts;
use kubewright::bootstrap::ssh::{is_public_key, known_keys};
use kubewright::cli::kubeconfig::merge;
use kubewright::inspect::{Etcd, EtcdStatus, Vitals};
use kubewright::store::envelope::Document;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use crate::support::fleet;

const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f";
const NUMBERS: &[&str] = &["0", "1", "-1", "4294967296", "9223372036854775807", "18446744073709551615", "1e999", "NaN", "null"];
const PIECES: &[&str] = &[
    "\n",
    "\r",
    " ",
    "\0",
    "\u{1b}[2J",
    "\u{9b}",
    "\u{202e}",
    "é",
    "😀",
    "\"",
    "\\",
    "{",
    "}",
    "[]",
    ",",
    ":",
    "|",
    "- ",
    "&a ",
    "*a",
    "\\u001b",
];

#[derive(Clone, Debug)]
enum Mutation {
    Byte(Index, u8),
    Insert(Index, &'static str),
    Delete(Index, usize),
    Truncate(Index),
    /// Replaces one run of digits.
    Number(Index, &'static str),
    DeleteLine(Index),
    CopyLine(Index, Index),
}

fn mutation() -> impl Strategy<Value = Mutation> {
    let at = any::<Index>;
    prop_oneof![
        1 => (at(), any::<u8>()).prop_map(|(at, byte)| Mutation::Byte(at, byte)),
        4 => (at(), select(PIECES)).prop_map(|(at, piece)| Mutation::Insert(at, piece)),
        2 => (at(), 1..20_usize).prop_map(|(at, length)| Mutation::Delete(at, length)),
        1 => at().prop_map(Mutation::Truncate),
        5 => (at(), select(NUMBERS)).prop_map(|(at, number)| Mutation::Number(at, number)),
        2 => at().prop_map(Mutation::DeleteLine),
        2 => (at(), at()).prop_map(|(from, to)| Mutation::CopyLine(from, to)),
    ]
}

fn apply(mut bytes: Vec<u8>, mutation: &Mutation) -> Vec<u8> {
    let length = bytes.len();
    if length == 0 {
        return bytes;
    }
    let mut lines: Vec<&[u8]> = bytes.split_inclusive(|byte| *byte == b'\n').collect();
    match mutation {
        Mutation::Byte(at, byte) => bytes[at.index(length)] = *byte,
        Mutation::Insert(at, piece) => drop(bytes.splice(at.index(length)..at.index(length), piece.bytes())),
        Mutation::Delete(at, count) => drop(bytes.drain(at.index(length)..length.min(at.index(length) + count))),
        Mutation::Truncate(at) => bytes.truncate(at.index(length)),
        Mutation::Number(at, number) => {
            let mut runs: Vec<&[u8]> = bytes.chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit()).collect();
            if let Some(run) = (at.index(runs.len())..runs.len()).find(|run| runs[*run][0].is_ascii_digit()) {
                runs[run] = number.as_bytes();
            }
            return runs.concat();
        }
        Mutation::DeleteLine(at) => {
            lines.remove(at.index(lines.len()));
            return lines.concat();
        }
        Mutation::CopyLine(from, to) => {
            lines.insert(to.index(lines.len()), *from.get(&lines));
            return lines.concat();
        }
    }
    bytes
}

/// `parse` asserts what must hold, and says whether it accepted the input.
fn fuzz(valid: &str, parse: impl Fn(&str) -> bool) {
    assert!(parse(valid), "the valid input is not accepted");
    let seconds = std::env::var("KUBEWRIGHT_FUZZ_SECONDS").ok().map(|seconds| seconds.parse().expect("a number of seconds"));
    let end = Instant::now() + Duration::from_secs(seconds.unwrap_or(0));
    let (tried, accepted) = (std::cell::Cell::new(0), std::cell::Cell::new(0));
    while tried.get() == 0 || Instant::now() < end {
        let config = Config { cases: 1000, failure_persistence: None, ..Config::default() };
        let mut runner = match seconds {
            Some(_) => TestRunner::new(config),
            None => TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha)),
        };
        let inputs = prop::collection::vec(mutation(), 1..4)
            .prop_map(|all| String::from_utf8_lossy(&all.iter().fold(valid.as_bytes().to_vec(), apply)).into_owned());
        let result = runner.run(&inputs, |input| {
            tried.set(tried.get() + 1);
            accepted.set(accepted.get() + usize::from(parse(&input)));
            Ok(())
        });
        result.unwrap_or_else(|error| panic!("{error}"));
    }
    println!("{} inputs, {} accepted", tried.get(), accepted.get());
    assert!((1..tried.get()).contains(&accepted.get()), "the mutations reach only one outcome");
}

#[track_caller]
fn is_printable(text: &str) {
    assert!(!text.contains(|c: char| c.is_control() && c != '\n' || c == '\u{202e}'), "{text:?} would reach a terminal");
}

#[test]
fn a_state_is_refused_if_it_was_changed_and_is_written_back_whole() {
    let valid = include_str!("released/e871d52/features/store/demo.k8s.example.com/state.json");
    fuzz(valid, |text| {
        assert_eq!(Document::read(text.as_bytes(), "demo.k8s.example.com").is_ok(), text == valid);
        // Past the checksum, as if a faulty program had written it.
        let Ok(document) = serde_json::from_str::<Document>(text) else { return false };
        let written = document.render().unwrap();
        assert_eq!(serde_json::from_slice::<Document>(&written).unwrap().render().unwrap(), written);
        true
    });
}

#[test]
fn a_console_gives_only_public_keys() {
    let valid = format!(
        "[   12.5] cloud-init[601]: booting\r\n-----BEGIN SSH HOST KEY KEYS-----\r\n{KEY} root@ip-10-0-0-4\r\n\
         -----END SSH HOST KEY KEYS-----\r\nlogin: "
    );
    fuzz(&valid, |text| {
        let keys = host_keys(text);
        assert!(keys.iter().all(|key| is_public_key(key)), "{keys:?}");
        keys.iter().for_each(|key| is_printable(key));
        !keys.is_empty()
    });
}

#[test]
fn known_hosts_gives_only_keys_of_the_host() {
    let hashed = "|1|F1E1KeoE/eEWhi10WpGv4OdiO6Y=|3988QV0VE8wmZL7suNrYQLITLCg=";
    let valid = format!("# hosts\npi,10.0.0.1 {KEY} a comment\n[gate]:2222 {KEY}\n{hashed} {KEY}\n@cert-authority * {KEY}\n");
    fuzz(&valid, |text| {
        assert_eq!(known_keys(text, "stranger", 22), Vec::<String>::new());
        let keys = known_keys(text, "10.0.0.1", 22);
        assert!(keys.iter().all(|key| is_public_key(key)), "{keys:?}");
        keys.iter().for_each(|key| is_printable(key));
        !keys.is_empty()
    });
}

#[test]
fn facts_are_judged_and_shown_safely() {
    let valid = "fact root yes\nfact systemd yes\nfact os_id debian\nfact os_name Debian 12\nfact os_version 12\nfact arch x86_64\n\
                 fact kernel 6.1.0\nfact cpus 4\nfact cgroup 2\nfact memory_kib 8000000\nfact disk_free_kib 30000000\nfact swap 1\n\
                 fact apt apt-get\nfact hostname pi-1\nfact clock 1000.5\nfact runtime_version 1.7.24\nfact cluster other\n\
                 address 192.168.1.11 eth0 1500 02:00:00:00:00:01\nroute 192.168.1.0/24 eth0\njournal kernel 1f2e3d 2026\n\
                 image registry.k8s.io/pause:3.10\nunknown ctr images ls\n";
    let cluster = fleet::cluster(KEY, Path::new("key"), Path::new("bundle"));
    fuzz(valid, |text| {
        let host = HostFacts::parse(text, 1000.0);
        for problem in cluster.groups.iter().flat_map(|group| host.problems(&cluster, group, "mine")) {
            is_printable(&problem.what);
            is_printable(problem.advice());
        }
        host.has_address("192.168.1.11")
    });
}

#[test]
fn answers_of_etcd_never_give_more_healthy_members_than_there_are() {
    let member = |id: u8| format!(r#"{{"ID":{id},"name":"i-{id}","clientURLs":["https://10.0.0.{id}:2379"]}}"#);
    let health = |id: u8| format!(r#"{{"endpoint":"https://10.0.0.{id}:2379","health":{},"error":"slow"}}"#, id != 3);
    let status = |id: u8| {
        let counts = r#""dbSize":20480,"dbSizeInUse":16384,"raftTerm":2,"raftIndex":100,"raftAppliedIndex":99"#;
        format!(
            r#"{{"Endpoint":"x","Status":{{"header":{{"member_id":{id},"revision":7}},"version":"3.6.5","leader":1,{counts}}}}}"#
        )
    };
    let all = |one: &dyn Fn(u8) -> String| [1, 2, 3].map(one).join(",");
    let valid = format!(
        "local [{}]\nmembers {{\"members\":[{}]}}\nhealth [{}]\nstatus [{}]\nalarms {{\"alarms\":[{{\"memberID\":2,\"alarm\":1}}]}}\n",
        status(1),
        all(&member),
        all(&health),
        all(&status)
    );
    fuzz(&valid, |text| {
        let seen = EtcdStatus::parse(&[("cp-1".into(), text.into())], &[("i-1".into(), "cp-1".into())].into());
        assert!(seen.healthy <= seen.members.len() && seen.may_lose <= seen.healthy, "{seen:?}");
        for member in &seen.members {
            [&member.name, &member.address, &member.error].into_iter().chain(&member.version).for_each(|text| is_printable(text));
        }
        Vitals::parse(text);
        Etcd::parse(text).members.is_some()
    });
}

#[test]
fn a_kubeconfig_that_was_merged_once_stays_as_it_is() {
    let config = |name: &str| {
        format!(
            "apiVersion: v1\nkind: Config\nclusters:\n- name: {name}\n  cluster:\n    server: https://{name}:6443\nusers:\n\
             - name: {name}\n  user: {{token: '0123', exec: {{args: [1, 2.5]}}}}\ncontexts:\n- name: {name}\n  context:\n    cluster: {name}\n\
             \x20   user: {name}\ncurrent-context: {name}\n"
        )
    };
    let new = config("new");
    fuzz(&config("old"), |text| {
        let Ok(merged) = merge(text, &new) else { return false };
        assert!(merged.contains("https://new:6443"), "{merged}");
        assert_eq!(merge(&merged, &new).as_ref(), Ok(&merged));
        true
    });
}
