//! What scripts make of a full etcd, of old snapshots, and of static pods that are not those of their manifests.

use serde_json::json;

use super::scripts_tests::run;
use super::steps::body;
use super::template::render;

const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/recorded");

fn in_this_directory(script: &str) -> String {
    script.replace("/etc/kubernetes/", "./").replace("/var/lib/etcd/member/snap/", "./")
}

#[test]
fn members_with_the_alarm_nospace_vote() {
    for (state, votes) in [("full", true), ("full-one-down", false), ("no-quorum", false)] {
        let health = format!("cat '{RECORDED}/health-{state}.txt'; exit 1");
        assert_eq!(run(&[("health", &health)], 1, &(body("etcdctl", json!({})).unwrap() + "votes health")).0, votes, "{state}");
    }
}

#[test]
fn a_restore_disarms_the_alarm_and_makes_room_for_a_snapshot_that_needs_it() {
    let step = body("etcd-start", json!({"forwards_clients": false, "rotated": false, "member": true, "serves": false})).unwrap();
    let step = in_this_directory(&step);
    for (size, flag, expected) in
        [("32M", "quota-backend-bytes=33554432", 56_u64), ("9M", "quota-backend-bytes=33554432", 32), ("2G", "name=a", 2576)]
    {
        let script = format!(
            "{step}mkdir -p run manifests kubewright/stopped; truncate -s {size} db; touch alarm\n\
             printf '    - --%s\\n' data-dir=/a {flag} >kubewright/stopped/etcd.yaml\n\
             sleep() {{ :; }}; crictl() {{ echo id; }}; here() {{ if [ $1 = alarm ]; then rm alarm; else [ ! -e alarm ]; fi; }}\n\
             main; quota_of manifests/etcd.yaml"
        );
        assert_eq!(run(&[], 1, &script), (true, format!("{}\n", expected << 20)));
    }
}

#[test]
fn the_schedule_keeps_the_last_snapshot_of_each_day() {
    let program = render("snapshot.sh.j2", json!({"part": 1, "keys": "-", "destination": "place"})).unwrap();
    let ids = program.lines().find(|line| line.starts_with("ids()")).unwrap();
    let (_, pruning) = program.split_once("say \"stored snapshot $id\"").unwrap();
    for (days, kept) in [("", "0410"), ("2", "0220 0320 0410")] {
        let script = format!(
            "mkdir s; directory=s mark=-m kept=1 days={days}\n{ids}\nlist() {{ ls s; }}; setting() {{ eval echo \\$$1; }}\n\
             date() {{ command date -u -d \"2026-01-04 11:00 UTC $3\" $4; }}\n\
             for at in 01T20 02T10 02T20 03T10 03T20 04T05 04T10; do touch s/202601${{at}}0000Z-m.json s/202601${{at}}0000Z-m.db.0001; done\n\
             {pruning}\nls s | cut -c 7,8,10,11 | xargs"
        );
        let twice = Vec::from_iter(kept.split(' ').flat_map(|id| [id, id])).join(" ");
        assert_eq!(run(&[], 1, &script), (true, twice + "\n"));
    }
}

#[test]
fn the_schedule_takes_no_destination_from_the_cluster() {
    let program = render("snapshot.sh.j2", json!({"part": 1, "keys": "-", "destination": "place"})).unwrap();
    let (settings, _) = program.split_once("member=$(").unwrap();
    let cluster =
        r#"kube() { echo '{"endpoint":"https://other","bucket":"other","directory":"/etc","mark":"/../a","every":"60"}'; }"#;
    let print = "for key in endpoint bucket directory mark every; do echo $key=$(setting $key); done | xargs";
    for (place, expected) in
        [("", ""), (r#"echo '{"bucket":"own"}' >place"#, "endpoint= bucket=own directory= mark=..a every=60\n")]
    {
        assert_eq!(run(&[], 1, &format!("{cluster}\n{place}\n{settings}{print}")), (true, expected.into()));
    }
}

#[test]
fn a_copy_of_a_manifest_and_a_flag_that_the_process_lacks_are_named() {
    let query = in_this_directory(&body("manifests", json!({})).unwrap()).replace("/proc/", "./");
    let prepare = r"mkdir manifests 7; printf 'etcd\0--a=1\0--b=1\0' >7/cmdline
        printf 'metadata:\n  name: etcd\nspec:\n  containers:\n  - command:\n    - etcd\n    - --a=1\n    - --b=1\n    image: a\n' >manifests/etcd.yaml";
    for (edit, expected) in [
        ("cp etcd.yaml .hidden; sed s/etcd/etcd-backup/ etcd.yaml >own.yaml", ""),
        ("sed -i.bak s/b=1/b=2/ etcd.yaml", "copy etcd ./manifests/etcd.yaml.bak\nlacks etcd --b\n"),
        ("sed -i 's/b=1/b=$(B)/' etcd.yaml", ""),
    ] {
        assert_eq!(
            run(&[("crictl", "echo 7")], 1, &format!("{prepare}\n(cd manifests; {edit})\n{query}")),
            (true, expected.into())
        );
    }
}

#[test]
fn a_container_counts_only_if_it_is_newer_than_its_manifest() {
    let library = body("restart", json!({"forwards_clients": false})).unwrap();
    let crictl = format!("cat '{RECORDED}/crictl-ps.txt'");
    for (written, id) in [(1_798_460_736, "cf67324e\n"), (1_798_460_737, "")] {
        let script = format!("{library}touch -d @{written} manifest; since manifest running kube-apiserver | cut -c 1-8");
        assert_eq!(run(&[("crictl", &crictl)], 1, &script), (true, id.into()));
    }
}

#[test]
fn the_schedule_writes_to_no_bucket_that_anyone_can_read() {
    let program = render("snapshot.sh.j2", json!({"part": 1, "keys": "-", "destination": "place"})).unwrap();
    let check = &program[program.find("refuse_public()").unwrap()..program.find("DIR=$DIR/schedule").unwrap()];
    for (public, passes) in [("nothing", true), ("p/demo/state.json", false), ("p/demo/etcd/1.json", false)] {
        let script = format!(
            "directory= folder=p/demo/etcd newest=1\nfail() {{ exit 1; }}\nendpoint() {{ echo s3; }}\nsetting() {{ echo b; }}\n\
             encoded() {{ echo $1; }}\noutside() {{ case $* in *s3/b/{public}) echo 200 ;; *) echo 403 ;; esac; }}\n{check}"
        );
        assert_eq!(run(&[], 1, &script).0, passes, "{public}");
    }
}

#[test]
fn a_defragmentation_turns_clients_away_and_recognises_a_restart_by_the_kubelet() {
    let step = super::scripts_tests::render_for_stubs("steps/etcd-defrag.sh.j2", json!({"serves_api": true}));
    let around = "others_work() { planes='a\nb'; }; close_api_port() { is_closed=yes; echo closed; }; open_api_port() { echo opened; }\n\
                  within() { :; }; echo 1 >pid\nmain";
    let programs = [("df", "echo 999999999"), ("pgrep", "cat pid"), ("sleep", "")];
    for (defrag, passes, end) in
        [("true", true, "opened\n"), ("echo Failed; false", false, "Failed\n"), ("echo 2 >pid; false", false, "shows\n")]
    {
        let here = format!("here() {{ [ $1 = defrag ] || return 1; {defrag}; }}\n");
        let (passed, said) = run(&programs, 1, &format!("{step}{here}{around}"));
        assert!(passed == passes && said.starts_with("closed\nopened\n") && said.ends_with(end), "{defrag}: {said}");
    }
}

#[test]
fn an_upload_has_a_signed_checksum_and_a_refusal_has_its_reason() {
    let program = render("snapshot.sh.j2", json!({"part": 1, "keys": "-", "destination": "place"})).unwrap();
    let functions = &program[program.find("\nsum()").unwrap()..program.find("\n# store NAME").unwrap()];
    let curl = "cat >&2; printf '<Error><Code>AccessDenied</Code><Message>Not yours</Message><Token>hidden</Token></Error> 403'";
    let stubs =
        "access=a secret=b session= region=r; endpoint() { echo https://s3; }; setting() { echo bucket; }; printf abc >file";
    let (passed, output) = run(&[("curl", curl)], 1, &format!("{stubs}{functions}\ns3 PUT /a '' file ''"));
    // The digest is that of RFC 1321's test suite.
    for part in ["content-md5:kAFQmDzST7DWlj99KOF/cg==", "SignedHeaders=content-md5;host;", "with 403: AccessDenied Not yours\n"]
    {
        assert!(!passed && output.contains(part) && !output.contains("hidden"), "{part}: {output}");
    }
}
