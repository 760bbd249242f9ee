//! The libraries of the scripts, and steps that no container can show, in a shell with stand-ins for programs.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use serde_json::json;

use super::steps::body;

/// What every script begins with, and a clock that each pause advances by ten seconds.
pub(super) fn prelude() -> String {
    let clock = r#"
skipped=0
sleep() { skipped=$((skipped + 10)); }
date() { if [ "$*" = +%s ]; then echo $(($(command date +%s) + skipped)); else command date "$@"; fi; }
"#;
    format!("set -eu\n{}{clock}", body("environment", json!({"factor": 1})).unwrap())
}

/// A script without the libraries that reach etcd and the static pods, for a test that defines their functions before it.
pub(crate) fn render_for_stubs(path: &str, mut values: serde_json::Value) -> String {
    values["forwards_clients"] = false.into();
    let script = super::template::render(path, &values).unwrap();
    let libraries = ["restart", "etcdctl", "etcd-tool", "approve"].map(|name| body(name, values.clone()).unwrap());
    libraries.iter().fold(script, |script, library| script.replace(library, ""))
}

/// Runs a script with these programs first on its PATH; gives whether it ended well, and all that it printed.
pub(super) fn run(programs: &[(&str, &str)], factor: u32, script: &str) -> (bool, String) {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in programs {
        let path = directory.path().join(name);
        std::fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    let environment = body("environment", json!({"factor": factor})).unwrap();
    let whole = format!("set -eu\nexec 2>&1\n{environment}DIR=$PWD PATH=$PWD:$PATH\n{script}");
    let proxies = ["http_proxy", "HTTP_PROXY", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"]
        .map(|name| (name, "http://proxy.test"));
    let output = Command::new("sh").args(["-c", &whole]).current_dir(directory.path()).envs(proxies).output().unwrap();
    (output.status.success(), String::from_utf8(output.stdout).unwrap())
}

#[test]
fn only_downloads_use_a_proxy_and_that_of_apt_comes_first() {
    assert_eq!(run(&[], 1, "env | grep -i '^[a-z]*_proxy' || true"), (true, String::new()));
    let script = body("fetch", json!({})).unwrap() + "get file url";
    for (of_apt, tried) in
        [("", "http://proxy.test\n"), ("echo \"proxy='http://apt.test'\"", "http://apt.test\nhttp://proxy.test\n")]
    {
        assert_eq!(run(&[("apt-config", of_apt), ("curl", "echo $https_proxy; false")], 1, &script), (false, tried.into()));
    }
}

#[test]
fn the_factor_reaches_pauses_time_limits_and_requests_but_not_the_time_of_a_drain() {
    let programs = ["sleep", "timeout", "kubectl"].map(|name| (name, "echo \"$@\""));
    let script = "sleep 0.5; timeout 20 a b; kubectl --request-timeout=5s drain 'a b' --timeout=9s";
    assert_eq!(run(&programs, 3, script).1, "1.5\n60 a b\n--request-timeout=15s drain a b --timeout=9s\n");
    assert_eq!(run(&programs, 1, script).1, "0.5\n20 a b\n--request-timeout=5s drain a b --timeout=9s\n");
}

#[test]
fn a_wait_takes_its_time_once_for_each_factor_and_says_why_it_ends() {
    let programs = [("date", "awk '{ now += $1 } END { print int(now) }' pauses"), ("sleep", "echo $1 >>pauses")];
    let script = "touch pauses; trap date EXIT; explain() { printf '%s\\n' \"$1 is down\" '' 'see its log'; false; }\n";
    for factor in [1, 3] {
        let (passed, output) =
            run(&programs, factor, &format!("{script}wait_for 4 'no answer' false explain etcd; echo continues"));
        let (cause, seconds) = output.trim().split_once('\n').unwrap();
        assert_eq!((passed, cause), (false, "cause: no answer: etcd is down; see its log"));
        assert!((4 * factor..5 * factor).contains(&seconds.parse().unwrap()), "{output}");
    }
    let retried = "touch pauses; retry 1 'no Node' sh -c 'echo first; echo last >&2; false'";
    assert_eq!(run(&programs, 1, retried), (false, "cause: no Node: last\n".into()));
    assert_eq!(run(&programs, 1, "touch pauses; wait_for 9 'no pause' test explain -s pauses; date"), (true, "0\n".into()));
}

/// The example "GET Bucket (List Objects)" of the S3 API reference, "Signature Calculations for the Authorization Header".
#[test]
fn a_request_is_signed_as_in_the_example_of_aws() {
    let empty = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    let headers = format!("host:examplebucket.s3.amazonaws.com\nx-amz-content-sha256:{empty}\nx-amz-date:20130524T000000Z");
    let call = format!(
        "authorization ID wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY 20130524T000000Z us-east-1 GET / 'max-keys=2&prefix=J' '{headers}' {empty}"
    );
    let wanted = "AWS4-HMAC-SHA256 Credential=ID/20130524/us-east-1/s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, \
        Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7";
    assert_eq!(run(&[], 1, &(body("sigv4", json!({})).unwrap() + &call)), (true, wanted.into()));
}

#[test]
fn a_listing_that_fails_ends_the_inventory_or_is_noted_as_unknown() {
    let kinds = [
        ("ip", "link"),
        ("systemctl", "unit"),
        ("dpkg-query", "package"),
        ("ctr", "image"),
        ("iptables-save", "iptables"),
        ("ip6tables-save", "ip6tables"),
    ];
    let script = body("inventory", json!({})).unwrap() + "inventory list; cat list";
    for (failing, kind) in kinds {
        let programs = kinds.map(|(name, _)| (name, if name == failing { "exit 1" } else { "" }));
        let wanted = match ["link", "unit", "package"].contains(&kind) {
            true => (false, format!("cause: the {kind}s of this host cannot be listed; run the same command again\n")),
            false => (true, format!("unknown {kind}\n")),
        };
        assert_eq!(run(&programs, 1, &script), wanted);
    }
}

#[test]
fn every_runtime_defines_what_containerd_does() {
    let of = |name: &str| body(name, json!({})).unwrap();
    let defined = |text: String| Vec::from_iter(text.lines().filter_map(|line| Some(line.split_once("() ")?.0.to_owned())));
    let wanted = defined(of("ctr"));
    assert!(wanted.len() > 15, "{wanted:?}");
    for other in ["crio", "docker"] {
        let has = defined(of(other));
        assert!(wanted.iter().all(|name| has.contains(name)), "{other} has {has:?}");
        assert!(["RUNTIME_UNITS=", "IMAGE_KIND=", "IMPORT_COMMAND="].iter().all(|name| of(other).contains(name)), "{other}");
    }
}

/// The machine's own note still names the former runtime if the new one did not start.
#[test]
fn a_kubelet_is_resumed_on_the_runtime_of_its_group_wherever_it_points_and_keeps_other_sockets() {
    use crate::cluster::Runtime;
    let files = |runtime: Runtime| {
        let socket = super::runtime::setup(runtime).socket;
        [
            format!("ARGS=\"--container-runtime-endpoint={socket} --other=unix:///run/a.sock\"\n"),
            format!("containerRuntimeEndpoint: {socket}\ntracing:\n  endpoint: unix:///run/otel.sock\n"),
            format!("containerRuntimeEndpoint: \"{socket}\"\n"),
        ]
    };
    let cluster = crate::desired::fixture::cluster();
    for (from, to) in Runtime::ALL.into_iter().flat_map(|from| Runtime::ALL.map(|to| (from, to))) {
        let mut group = cluster.groups[0].clone();
        group.settings.runtime = to;
        let step = super::runtime::script("resume-kubelet", &cluster, &group).unwrap();
        let step = step.replace("/var/lib/kubelet/", "").replace("/etc/kubernetes/", "");
        let [flags, config, own] = files(from);
        let names = "kubeadm-flags.env config.yaml instance-config.yaml";
        let script = format!(
            "printf %s '{flags}' >kubeadm-flags.env; printf %s '{config}' >config.yaml; printf %s '{own}' >instance-config.yaml\n{step}main"
        );
        assert_eq!(run(&[("systemctl", &format!("cat {names}"))], 1, &script), (true, files(to).concat()), "{from:?} {to:?}");
    }
}

#[test]
fn docker_lists_images_by_their_whole_names() {
    let docker = "printf '%s\\n' busybox:1 a/b:2 localhost/c:3 r.test:5000/d/e:4 '<none>:<none>' 'f:<none>'";
    let listed = run(&[("docker", docker)], 1, &(body("docker", json!({})).unwrap() + "list_images")).1;
    assert_eq!(listed, "docker.io/library/busybox:1\ndocker.io/a/b:2\nlocalhost/c:3\nr.test:5000/d/e:4\n");
}

/// dockerd does not start with a flag that `daemon.json` has too.
#[test]
fn a_setting_of_daemon_json_replaces_its_flag() {
    let launcher = body("dockerd", json!({"mirrors": "mirrors"})).unwrap().replace("/etc/docker/", "");
    for (key, flag) in [
        ("exec-opts", "--exec-opt"),
        ("live-restore", "--live-restore"),
        ("bip", "--bridge"),
        ("log-opts", "--log-opt"),
        ("registry-mirrors", "--registry-mirror=https://m.test"),
    ] {
        for (config, has_flag) in [("other", true), (key, false)] {
            let script = format!("echo https://m.test >mirrors; echo '{{\"{config}\": 1}}' >daemon.json\n{launcher}");
            assert_eq!(run(&[("dockerd", "echo \"$@\"")], 1, &script).1.contains(flag), has_flag, "{key}");
        }
    }
}

/// systemd 257 calls `swapoff` without a device for a unit that was masked first.
#[test]
fn swap_is_off_before_its_units_are_masked() {
    let systemctl = "case $1 in list-units) printf '%s\\n' 'dev-disk-by\\x2duuid-1.swap loaded' 'swap.img.swap loaded' ;; *) printf '%s\\n' \"$*\" ;; esac";
    let step = body("swap", json!({})).unwrap().replace("/etc/fstab", "fstab").replace("/proc/swaps", "/dev/null");
    let script = format!("container() {{ false; }}\necho '/swap.img none swap sw' >fstab\n{step}main; cat fstab");
    let wanted = "turning swap off\nswapoff --all\nmask --quiet --no-reload -- dev-disk-by\\x2duuid-1.swap swap.img.swap\n\
        # turned off by kubewright: /swap.img none swap sw\n";
    assert_eq!(run(&[("systemctl", systemctl), ("swapoff", "echo swapoff $*")], 1, &script), (true, wanted.into()));
}

#[test]
fn conntrack_is_installed_for_the_minors_whose_kubeadm_wants_it() {
    let mut cluster = crate::desired::fixture::cluster();
    for minor in crate::cluster::KubernetesVersion::SUPPORTED_MINORS {
        cluster.kubernetes.minor = minor;
        assert_eq!(super::packages::apt_packages(&cluster, &[]).unwrap().contains("curl gpg conntrack;"), minor <= 31);
    }
}

#[test]
fn settings_of_containerd_are_merged_into_the_version_of_the_file_that_they_are_written_for() {
    let cluster = crate::desired::fixture::cluster();
    let cases = [("io.containerd.grpc.v1.cri", 2), ("io.containerd.cri.v1.images", 3), ("io.containerd.gc.v1.scheduler", 2)];
    for (plugin, version) in cases {
        let settings = json!({"plugins": {plugin: {"own": 1}}}).as_object().unwrap().clone();
        for text in super::runtime::containerd::containerd_configs(&cluster, &settings, None).unwrap() {
            let read: serde_json::Value = toml::from_str(&text).unwrap();
            assert_eq!((&read["version"], &read["plugins"][plugin]["own"]), (&json!(version), &json!(1)));
            assert!(text.contains("SystemdCgroup = true") && text.contains("/opt/cni/bin"), "{text}");
        }
    }
}

#[test]
fn a_mirror_with_the_path_of_a_project_is_asked_at_that_path() {
    for (mirror, overrides) in [("https://a.test", false), ("https://a.test/v2", false), ("https://a.test/v2/hub", true)] {
        let text =
            super::template::render("containerd/hosts.toml.j2", json!({"mirrors": [mirror], "authorization": null})).unwrap();
        assert_eq!(text.contains("override_path = true"), overrides, "{text}");
    }
}

#[test]
fn without_curl_only_the_reason_of_a_status_says_that_an_object_is_gone() {
    let requests = json!({"requests": [{"path": "/a", "accept": ""}, {"path": "/b", "accept": ""}]});
    let script = super::template::render("queries/api-objects.sh.j2", requests).unwrap();
    let script = script.replace("gzip -1", "cat").replace("/etc/kubernetes", "/nonexistent");
    for (error, status) in [
        ("Error from server (NotFound): pods \"a\" not found", Some(404)),
        ("Error from server (Expired): too old", Some(410)),
        ("Error from server (Forbidden): role \"a\" not found", None),
        ("error: context was not found", None),
    ] {
        let kubectl = format!("case $* in *=/a) echo '{error}' >&2; exit 1 ;; esac; echo '{{}}'");
        let (has_passed, answer) = run(&[("kubectl", &kubectl)], 1, &script);
        assert_eq!(has_passed, status.is_some(), "{answer}");
        let replies =
            crate::inspect::objects::Replies::parse(&answer, 2).ok().map(|all| [all.replies[0].status, all.replies[1].status]);
        assert_eq!(replies, status.map(|status| [status, 200]), "{answer}");
    }
}

#[test]
fn only_an_answer_of_the_api_server_counts_as_the_refusal_of_an_eviction() {
    let calls = json!([["remove", "create", "/eviction", "{}"]]);
    let values = json!({"calls": calls, "receipts": "", "node": "", "excluded": "", "detached": 0});
    let script = body("edit", values).unwrap().replace("/etc/kubernetes/", "");
    let fields = ["server", "certificate-authority-data", "client-certificate-data", "client-key-data"];
    let login = format!("printf '%s: YQ==\\n' {} >admin.conf\n", fields.join(" "));
    for (program, said, verdict) in [
        ("curl", "{}\n== 201", "ok"),
        ("curl", "{}\n== 404", "ok"),
        ("curl", "{\"message\":\"(NotFound)\"}\n\n== 429", "refused {\"message\":\"(NotFound)\"}"),
        ("curl", "{}\n== 504", "failed {}"),
        ("curl", "curl: (28) timed out\n\n== 000", "failed curl: (28) timed out"),
        ("kubectl", "Error from server (Conflict): uid", "ok"),
        ("kubectl", "Error from server (TooManyRequests): budget", "refused Error from server (TooManyRequests): budget"),
        ("kubectl", "connection refused (NotFound)", "failed connection refused (NotFound)"),
    ] {
        let login = if program == "curl" { login.as_str() } else { "" };
        let answer = run(&[(program, &format!("echo '{said}'; exit 1"))], 1, &format!("{login}{script}"));
        assert_eq!(answer, (true, format!("{verdict}\n")));
    }
}

#[test]
fn admission_is_unknown_if_daemon_sets_cannot_be_listed() {
    let script = super::template::render("queries/refusals.sh.j2", json!({})).unwrap() + "main";
    let script = script.replace("/etc/kubernetes", "/nonexistent");
    for code in [0, 1] {
        let kubectl = format!("case $* in *daemonsets*) exit {code} ;; esac");
        assert_eq!(run(&[("kubectl", &kubectl)], 1, &script).0, code == 0);
    }
}

#[test]
fn a_new_service_is_awaited_while_clients_back_off_from_a_restarted_api_server() {
    let library = body("probe-service", json!({})).unwrap();
    // The API server's age and the time until the Service answers, in seconds.
    for (age, delay, answers) in [(10, 70, true), (10, 200, false), (600, 70, false), (600, 10, true)] {
        let script = format!(
            "{}{library}
            start=$(($(date +%s) - {age}))
            kube() {{ echo process_start_time_seconds $start; }}
            answers() {{ [ $skipped -ge {delay} ]; }}
            await_service 35 answers",
            prelude()
        );
        assert_eq!(run(&[], 1, &script), (answers, String::new()), "age {age}, delay {delay}");
    }
}

#[test]
fn only_a_deleted_library_in_a_process_of_the_host_asks_for_a_reboot() {
    for (file, cgroup, reboots) in [
        ("/usr/lib/x86_64-linux-gnu/libssl.so.3 (deleted)", "/system.slice/ssh.service", true),
        ("/usr/lib64/libc.so.6;65a1b2c3 (deleted)", "/system.slice/docker.service", true),
        ("/usr/lib/libssl.so.3", "/init.scope", false),
        ("/tmp/lib/jni.so (deleted)", "/init.scope", false),
        ("/usr/lib/libssl.so.3 (deleted)", "/kubepods.slice/pod", false),
    ] {
        let script =
            format!("mkdir 7; echo '7f-8f r-xp 0 fe:01 9   {file}' >7/maps; echo 0::{cgroup} >7/cgroup; uses_deleted_library .");
        assert_eq!(run(&[], 1, &(body("stale-libraries", json!({})).unwrap() + &script)), (reboots, String::new()), "{file}");
    }
}

#[test]
fn only_the_metadata_of_a_chart_gives_its_range() {
    let kubectl = r#"pack() { echo "$1 $(printf '{"chart":{"metadata":{%s},"lock":null,"values":{"kubeVersion":"x"}}}' "$2" | gzip | base64 -w0 | base64 -w0)"; }
        pack one '"kubeVersion":"1.x"'; pack two ''"#;
    let script = super::template::render("queries/chart-ranges.sh.j2", json!({})).unwrap();
    assert_eq!(run(&[("kubectl", kubectl)], 1, &script), (true, "one \"1.x\"\ntwo \n".into()));
}

#[test]
fn classes_of_karpenter_are_patched_only_where_it_is_installed() {
    let script =
        body("bootstrap-data", json!({"objects": "", "outdated": "a", "classes": [{"selector": "b", "patch": "{}"}]})).unwrap();
    for (found, calls) in [("class/one", "patch class/one --type=merge --patch={}\n"), ("", "")] {
        let kube = format!("kube() {{ case $1 in get) echo {found} ;; patch) echo \"$@\" ;; esac; }}\nmain");
        assert_eq!(run(&[], 1, &format!("{script}{kube}")), (true, calls.into()));
    }
}
