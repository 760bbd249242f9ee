//! Drains, run by a shell with a `kubectl` that keeps pods and a clock that goes as told.

use std::process::Command;

use serde_json::{Value, json};

use super::scripts_tests::prelude;
use super::template::render;

/// Pods that an eviction leaves, when the first drain ends, and what `kubectl drain` was asked then.
struct Ran {
    status: Option<i32>,
    asked: Vec<String>,
    said: String,
}

/// `kept`: evictions leave pods. `takes`: seconds after which a drain gives up.
fn run(step: &str, mut values: Value, kept: bool, takes: u32) -> Ran {
    (values["excluded"], values["detached"]) = (json!(""), json!(0));
    let folder = tempfile::tempdir().unwrap();
    let place = folder.path().display();
    std::fs::create_dir(folder.path().join("run")).unwrap();
    // Time goes on only while a drain runs.
    let stub = format!(
        "{}DIR={place}\necho 1000 >$DIR/now\ndate() {{ cat $DIR/now; }}\n\
         kube() {{ printf '%s\\n' \"$*\" >>$DIR/asked; case \"$*\" in *'-o name') echo node/i-2 ;; drain*eviction=false*) echo {} >$DIR/now; return {} ;; esac; }}\n",
        prelude(),
        1000 + takes,
        i32::from(kept)
    );
    let script = format!("{stub}{}\nmain </dev/null\n", crate::recipe::steps::body(step, values).unwrap());
    let output = Command::new("/bin/sh").args(["-c", &script]).output().unwrap();
    let asked = std::fs::read_to_string(folder.path().join("asked")).unwrap();
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    Ran { status: output.status.code(), asked: asked.lines().map(str::to_owned).collect(), said }
}

fn is_forced(ran: &Ran) -> bool {
    ran.asked.iter().any(|call| call.contains("--disable-eviction=true"))
}

#[test]
fn an_eviction_that_had_its_time_says_so_and_one_that_broke_off_does_not() {
    let values = |force: &str| json!({"node": "i-2", "timeout": 90, "force": force});
    for (kept, takes, status) in [(false, 5, 0), (true, 90, 75), (true, 93, 75), (true, 89, 1), (true, 0, 1)] {
        let ran = run("evict", values("false"), kept, takes);
        assert_eq!(ran.status, Some(status), "{takes} s: {:?}", ran.asked);
        assert!(ran.asked.contains(&"cordon i-2".into()) && !is_forced(&ran), "{:?}", ran.asked);
        assert!(ran.asked.iter().any(|call| call.ends_with("--timeout=90s")), "{:?}", ran.asked);
    }
    let ran = run("evict", values("true"), true, 0);
    assert!(ran.status == Some(0) && is_forced(&ran), "{:?}", ran.asked);
}

#[test]
fn pods_of_a_machine_that_is_taken_away_are_deleted_only_when_they_had_their_time_and_only_where_that_is_asked_for() {
    for (force, kept, takes, status, forced) in [
        ("false", false, 5, 0, false),
        ("false", true, 600, 75, false),
        ("true", false, 5, 0, false),
        ("true", true, 599, 1, false),
        ("true", true, 600, 0, true),
    ] {
        let ran = run("drain", json!({"node": "i-2", "timeout": 600, "forced": 700, "force": force}), kept, takes);
        assert_eq!((ran.status, is_forced(&ran)), (Some(status), forced), "{force} {takes}: {:?}", ran.asked);
        assert_eq!(ran.said.contains("deleting them"), forced, "{}", ran.said);
        assert_eq!(ran.asked.iter().any(|call| call.starts_with("delete node i-2")), status == 0, "{:?}", ran.asked);
        assert!(!forced || ran.asked.iter().any(|call| call.ends_with("--disable-eviction=true --timeout=700s")));
    }
}

#[test]
fn the_pods_of_a_machine_that_is_gone_or_goes_are_deleted_after_its_node_and_an_error_of_that_stops_nothing() {
    let drained = json!({"node": "i-2", "timeout": 600, "forced": 700, "force": "false"});
    for (step, mut values) in [("forget", json!({"node": "i-2"})), ("drain", drained)] {
        (values["excluded"], values["detached"]) = (json!(""), json!(0));
        for fails in [0, 1] {
            let folder = tempfile::tempdir().unwrap();
            std::fs::create_dir(folder.path().join("run")).unwrap();
            let stub = format!(
                "{}DIR={}\nkube() {{ printf '%s\\n' \"$*\" >>$DIR/asked; case \"$*\" in *'-o name') echo node/i-2 ;; *pods*) return {fails} ;; esac; }}\n",
                prelude(),
                folder.path().display()
            );
            let script = format!("{stub}{}\nmain\n", crate::recipe::steps::body(step, values.clone()).unwrap());
            assert!(Command::new("/bin/sh").args(["-c", &script]).status().unwrap().success(), "{step}");
            let asked = std::fs::read_to_string(folder.path().join("asked")).unwrap();
            let asked: Vec<&str> = asked.lines().collect();
            let [.., node, pods, wait] = asked.as_slice() else { panic!("{step}: {asked:?}") };
            assert!(wait.contains("get node/i-2"), "pods stop getting requests before a finalizer is waited for: {asked:?}");
            assert!(node.starts_with("delete node i-2 --ignore-not-found"), "{step}: {asked:?}");
            assert!(
                pods.starts_with("delete pods --all-namespaces") && pods.contains("spec.nodeName=i-2 --force"),
                "{step}: {asked:?}"
            );
        }
    }
}

#[test]
fn a_drain_waits_for_the_volumes_of_its_node_unless_the_kubelet_is_away() {
    let script = render("lib/leaving.sh.j2", json!({"node": "i-2", "excluded": "", "detached": 5})).unwrap();
    for (node, until, ready, waits, succeeds) in
        [("i-2", 3, "True", 3, true), ("i-2", 9, "True", 6, false), ("i-2", 9, "Unknown", 0, true), ("i-3", 9, "True", 0, true)]
    {
        let stub = format!(
            "now=0\ndate() {{ echo $now; }}\nsleep() {{ now=$((now + 1)); }}\n\
             kube() {{ case \"$*\" in *'get node'*) echo {ready} ;; \
             *volumeattachments*) [ $now -ge {until} ] || echo ebs.csi.aws.com {node} csi-1 pv-1 ;; esac; }}\n"
        );
        let output = Command::new("/bin/sh").args(["-c", &format!("{}{stub}{script}\ndetached", prelude())]).output().unwrap();
        let waited = String::from_utf8_lossy(&output.stdout).matches("detached: pv-1").count();
        assert_eq!((waited, output.status.success()), (waits, succeeds), "{node} {until} {ready}");
    }
}

/// The only API server started at second 970, and it is second 1000. Its clients are back at `BACK`.
const RESTARTED: &str = r#"
STARTED=9.7e+02 JOINED=@500 NEWEST=@600 RECORDED=960 BACK=1020 OWNER=ReplicaSet GROUP=cilium.io AGENT=0 DNS=a now=1000
sleep() { now=$((now + 10)); }
date() { case $* in +%s) echo $now ;; *) command date "$@" ;; esac; }
watches() { echo "apiserver_longrunning_requests{group=\"$1\",resource=\"$2\",subresource=\"\",verb=\"WATCH\"} $3"; }
kube() {
  case $* in
  *metrics)
    echo process_start_time_seconds $STARTED
    watches '' pods 5
    watches "$GROUP" ciliumnodes $((1 + (now >= AGENT)))
    watches discovery.k8s.io endpointslices $((5 + (now >= BACK))) ;;
  *control-plane*) echo $JOINED ;;
  *creationTimestamp*) echo $NEWEST ;;
  *'-o name') echo node/i-2 ;;
  *ownerReferences*) printf 'of %s\n' Node DaemonSet "$OWNER" ;;
  *kube-dns*) printf '%s\n' $DNS ;;
  drain*) echo "drain at $now" ;;
  esac
}
"#;

const RECORD: &str = "ciliumnodes 2\nendpoints 6\npods 5\n";

fn run_after_restart(step: &str, but: &str, commands: &str) -> String {
    let values = json!({"node": "i-2", "timeout": 9, "forced": 9, "force": "false", "excluded": "", "detached": 0});
    let step = crate::recipe::steps::body(step, values).unwrap();
    let script = format!(
        "{step}{RESTARTED}{but}\nmkdir run; WATCHES=record; printf '{RECORD}' >record; touch -d @$RECORDED record\n{commands}"
    );
    let (passed, output) = super::scripts_tests::run(&[], 1, &script);
    assert!(passed, "{but}: {output}");
    output
}

#[test]
fn no_pod_is_evicted_until_clients_have_reconnected_to_the_only_api_server() {
    let by_evidence = [("", 1020), ("OWNER=", 1020), ("AGENT=1050", 1050)];
    let whole_time = ["BACK=9999", "RECORDED=800", "NEWEST=@990", "AGENT=9999", "GROUP=crd.projectcalico.org", "DNS='a b'"];
    let at_once = ["STARTED=870", "STARTED=9000", "JOINED=@980", "JOINED='@500 @500'", "JOINED=", "OWNER=DaemonSet", "BACK=0"];
    for (but, second) in by_evidence.into_iter().chain(whole_time.map(|but| (but, 1100))).chain(at_once.map(|but| (but, 1000))) {
        for step in ["evict", "drain"] {
            let output = run_after_restart(step, but, "main");
            assert!(output.contains(&format!("drain at {second}\n")), "{step}: {but}: {output}");
        }
    }
}

#[test]
fn a_second_restart_does_not_forget_clients_that_are_still_away() {
    for (but, record) in [("", RECORD), ("STARTED=800", "ciliumnodes 2\nendpoints 5\npods 5\n"), ("RECORDED=800", "")] {
        assert_eq!(run_after_restart("evict", but, "record_watches; [ ! -e record ] || cat record"), record, "{but}");
    }
}

#[test]
fn an_eviction_that_an_admission_rule_denies_is_retried_and_no_other_error_is() {
    for (error, until, output) in [
        ("admission webhook \"policy\" denied the request", 1050, "drained at 1050"),
        ("ValidatingAdmissionPolicy with binding denied request", 1050, "drained at 1050"),
        ("failed calling webhook", 9999, "status 75"),
        ("connection refused", 1050, "status 1"),
    ] {
        let step = crate::recipe::steps::body(
            "evict",
            json!({"node": "i-2", "timeout": 90, "force": "false", "excluded": "", "detached": 0}),
        );
        let script = format!(
            "{}\nmkdir run; DIR=.; echo 1000 >now\ndate() {{ cat now; }}\nsleep() {{ echo $(($(date) + 10)) >now; }}\n\
             kube() {{ [ \"$1\" = drain ] || {{ echo node/i-2; return 0; }}; [ $(date) -ge {until} ] || {{ echo '{error}' >&2; return 1; }}; echo drained at $(date); }}\n\
             (main) || echo status $?",
            step.unwrap()
        );
        let (_, said) = super::scripts_tests::run(&[], 1, &script);
        assert!(said.contains(output), "{error}: {said}");
    }
}

#[test]
fn only_the_api_server_can_say_that_a_node_is_gone() {
    let values =
        json!({"node": "i-2", "timeout": 9, "forced": 9, "force": "false", "excluded": "", "detached": 0, "verb": "cordon"});
    for step in ["drain", "evict", "cordon"] {
        for (kubectl, is_gone) in [("true", true), ("echo 'sh: kubectl: not found' >&2; return 127", false)] {
            let body = crate::recipe::steps::body(step, values.clone()).unwrap();
            let script = format!("{}set -eu\nkube() {{ {kubectl}; }}\n{body}\nmain\n", prelude());
            assert_eq!(Command::new("/bin/sh").args(["-c", &script]).output().unwrap().status.success(), is_gone, "{step}");
        }
    }
}
