//! Files, scripts, the proxy, charts, the virtual IP and the snapshots of hosts: what is refused, and at which line.

use kubewright::cluster::Cluster;
use kubewright::cluster::hooks::is_owned;
use kubewright::recipe::{Machine, render};
use kubewright::spec::{Code, Problems};

use crate::spec::world::*;

pub const CODES: [Code; 2] = [Code::Hook, Code::Proxy];
const SUM: &str = "sha256 = '0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef'";

/// One host, with these lines at the top.
fn with(lines: &str) -> Result<Cluster, Problems> {
    let group = "[[instance_group]]\nname = 'planes'\nrole = 'control-plane'\nhosts = [{ name = 'a', address = '10.1.0.1' }]\n";
    let text = format!(
        "schema = 1\nname = 'a.example.com'\nkubernetes = '1.34.2'\nssh.public_key = '{ED25519}'\n{}\n{group}",
        lines.replace("SUM", SUM)
    );
    let mut files = Files::default()
        .with("/specs/clusters/key.pem", "-----BEGIN PRIVATE KEY-----\n")
        .with("/specs/clusters/crlf.sh", "\u{feff}a\r\nb\r\n");
    files.files.insert("/specs/clusters/a.tgz".into(), vec![0x1f, 0x8b, 0xff]);
    load_with(text.as_bytes(), &files.with("/specs/clusters/text.tgz", "text")).map(|loaded| loaded.cluster)
}

#[test]
fn one_mistake_is_one_error_at_its_line_and_shows_no_secret() {
    let many =
        format!("files = [{}]", (0..201).map(|n| format!("{{ path = '/etc/{n}', content = '' }}")).collect::<Vec<_>>().join(","));
    for (line, says) in [
        ("files = [{ path = '/etc/a' }]", "exactly one of"),
        ("files = [{ path = '/etc/a', content = '', content_env = 'A' }]", "exactly one of"),
        ("files = [{ path = '/etc/a', source = 'none' }]", "no such file"),
        ("files = [{ path = '/etc/a', source = 'key.pem' }]", "pass it by `content_env`"),
        ("files = [{ path = '/etc/a', content = '-----BEGIN PRIVATE KEY-----hunter2' }]", "pass it by `content_env`"),
        ("files = [{ path = '/etc/a', content = \"\\u0000\" }]", "is not text"),
        ("files = [{ path = '/etc/a', content = '', mode = '0999' }]", "octal"),
        ("files = [{ path = '/etc/../etc/hosts', content = '' }]", "absolute path"),
        ("files = [{ path = '/etc//hosts', content = '' }]", "absolute path"),
        ("files = [{ path = '/etc/a b', content = '' }]", "absolute path"),
        ("files = [{ path = '/etc/kubernetes', content = '' }]", "writes itself"),
        ("files = [{ path = '/etc/systemd/system/kubewright-report.timer', content = '' }]", "writes itself"),
        ("files = [{ path = '/var/lib/kubelet/seccomp/a.json', content = '' }]", "must wait for the join"),
        ("files = [{ path = '/proc/sys/a', content = '' }]", "not on a disk"),
        ("files = [{ path = '/var/run/a', content = '' }]", "not on a disk"),
        ("files = [{ path = '/usr/lib/systemd/system/kubelet.service', content = '' }]", "writes itself"),
        ("files = [{ path = '/etc/a', content = '' }, { path = '/etc/a/b', content = '' }]", "an earlier file"),
        ("files = [{ path = '/etc/a', content = '', groups = ['plane'] }]", "did you mean \"planes\""),
        ("files = [{ path = '/etc/a', content = '', groups = [] }]", "is empty"),
        (&many, "at most 200"),
        ("scripts = [{ name = 'a' }]", "exactly one of"),
        ("scripts = [{ name = 'a', run = '' }, { name = 'a', run = '' }]", "a second script"),
        ("scripts = [{ name = 'a', run = '', when = 'before-joins' }]", "did you mean \"before-join\""),
        ("scripts = [{ name = 'a', run = '', env = ['PATH'] }]", "own PATH"),
        ("packages.extra = ['kubelet']", "installs kubelet itself"),
        ("packages.extra = ['systemd-']", "name of a package"),
        ("packages.extra = ['--purge']", "name of a package"),
        ("sysctls = { 'net.ipv4.ip_forward' = 0 }", "sets net.ipv4.ip_forward to 1"),
        ("sysctls = { 'vm.a' = \"1\\nvm.b = 2\" }", "one line"),
        ("sysctls = { 'vm/../a' = 1 }", "name of a sysctl"),
        ("proxy.url = 'http://me:hunter2@proxy:3128'", "credentials_env"),
        ("proxy.url = 'proxy:3128'", "such as"),
        ("proxy = { url = 'http://proxy:3128', no_proxy = ['*'] }", "a domain"),
        ("proxy = { url = 'http://proxy:3128', ca = 'key.pem' }", "private key"),
        ("proxy = { url = 'http://proxy:3128', ca = 'crlf.sh' }", "no PEM certificate"),
        ("addons = [{ name = 'a', chart = 'a', version = '1.0.0', SUM }]", "needs `repository`"),
        ("addons = [{ name = 'a', chart = 'oci://r.example.com/a', SUM }]", "exact `version`"),
        ("addons = [{ name = 'a', chart = 'oci://r.example.com/a', version = '1.0.0' }]", "needs `sha256`"),
        ("addons = [{ name = 'a', chart = 'a.tgz', version = '1.0.0' }]", "`version` is only for"),
        ("addons = [{ name = 'a', chart = 'a.tgz', version = '^1.0' }]", "an exact version"),
        ("addons = [{ name = 'a', chart = 'a.tgz', SUM }]", "its checksum is"),
        ("addons = [{ name = 'a', chart = 'text.tgz' }]", "not a packaged chart"),
        ("addons = [{ name = 'a', chart = 'a.tgz', values.db.rootPassword = 'hunter2' }]", "`values_env`"),
        ("addons = [{ name = 'a', chart = 'a.tgz', values_file = 'crlf.sh' }]", "not one table"),
        ("addons = [{ name = 'a', url = 'https://example.com/a', SUM, namespace = 'a' }]", "only for a chart"),
        ("releases.pod_network = { version = '1.20', SUM }", "an exact version"),
        ("releases.pod_network = { version = '1.20.6' }", "sha256"),
        ("releases.pod_network = { version = '1.20.6', SUM }\nnetwork.cni = 'none'", "installs no pod network"),
        ("dns.replicas = 0", "1 to 1000"),
        ("dns.resources.limits.memory = '256m'", "an amount of memory"),
        ("dns.resources.limits.cpu = '1Gi'", "a number of CPUs"),
        ("dns.max_replicas = 5", "needs `nodes_per_replica`"),
        ("dns = { nodes_per_replica = 8, max_replicas = 1 }", "which is 2"),
        ("dns.resources.requests.memory = '0.2Gi'", "170Mi"),
        ("dns.resources.limits.cpu = '50m'", "100m"),
        ("dns.forward.'a.example {' = ['10.0.0.2']", "a zone in lower case"),
        ("dns.forward.local = ['10.0.0.2']", "overlaps cluster.local"),
        ("dns.forward.'svc.cluster.local' = ['10.0.0.2']", "overlaps cluster.local"),
        ("dns.forward.corp = []", "1 to 15"),
        ("dns.forward.corp = ['127.0.0.53']", "that pods reach"),
        ("dns.forward.corp = ['10.0.0.2:+53']", "that pods reach"),
        ("dns.forward.corp = ['ns.example.com']", "that pods reach"),
        ("dns.forward.'.' = ['10.96.0.10:53']", "would loop"),
        ("network.kube_proxy = false", "calico needs kube-proxy"),
        ("kube_proxy.mode = 'ipvs'\nnetwork = { cni = 'none', kube_proxy = false }", "nothing reads [kube_proxy]"),
        ("cilium.values.kubeProxyReplacement = false\nnetwork = { cni = 'cilium', kube_proxy = false }", "Services need"),
        ("cilium.values.a = 1", "needs cni = \"cilium\""),
        ("api = { endpoint = 'k8s.example.com', virtual_ip = true }", "needs an IPv4 address"),
        ("api = { endpoint = '10.1.0.1', virtual_ip = true }", "a free address"),
        ("api = { endpoint = '10.1.0.9', virtual_ip = true, loopback = true }", "exclude each other"),
        ("etcd.snapshot_every = '1h'", "needs `snapshot_to`"),
        ("etcd.snapshot_to = '/srv'", "needs `snapshot_every`"),
        ("etcd = { snapshot_every = '1h', snapshot_to = 's3://bucket' }", "needs `snapshot_credentials_env`"),
        ("etcd = { snapshot_every = '1h', snapshot_to = '/srv', snapshot_region = 'a' }", "needs a bucket"),
    ] {
        let problems = with(line).err().unwrap_or_else(|| panic!("it loads: {line}"));
        let (shown, errors) = (problems.render(400, false), problems.errors());
        let error = problems
            .list
            .iter()
            .find(|problem| format!("{} {:?}", problem.message, problem.help).replace('\\', "").contains(says));
        assert_eq!((errors, error.and_then(|error| Some(error.place.as_ref()?.line))), (1, Some(5)), "{says}\n{shown}");
        assert!(!shown.contains("hunter2"), "{shown}");
    }
}

#[test]
fn files_and_scripts_keep_the_order_of_the_spec_and_scripts_get_unix_line_ends() {
    let cluster = with(
        "[[scripts]]\nname = 'z'\nfile = 'crlf.sh'\n[[files]]\npath = '/etc/a'\ncontent = ''\n[[scripts]]\nname = 'a'\nrun = ''",
    )
    .unwrap();
    assert_eq!(cluster.hooks.iter().map(ToString::to_string).collect::<Vec<_>>(), ["script z", "file /etc/a", "script a"]);
    assert_eq!(rendered(&cluster)["a/var/lib/kubewright/scripts/z"], b"a\nb\n");
}

fn rendered(cluster: &Cluster) -> std::collections::BTreeMap<String, Vec<u8>> {
    render(cluster, &[Machine { slot: "a".into(), group: "planes".into(), ..Machine::default() }], None).unwrap()
}

#[test]
fn every_path_that_kubewright_renders_is_refused_and_no_secret_is_rendered() {
    let lines = "proxy = { url = 'http://proxy:3128', credentials_env = 'PATH' }\nsysctls = { 'vm.a' = 1 }\n\
                 addons = [{ name = 'a', chart = 'a.tgz', values_env = { 'db.word' = 'PATH' } }]";
    let files = rendered(&with(lines).unwrap());
    for (path, text) in &files {
        assert!(is_owned(path[1..].split(' ').next().unwrap()), "{path}");
        assert!(!String::from_utf8_lossy(text).contains(&std::env::var("PATH").unwrap()), "{path}");
    }
    for free in [
        "/etc/kubewright.conf",
        "/srv/kubewright",
        "/etc/containerd/certs.d/a/ca.crt",
        "/etc/kubernetes/extra/a",
        "/etc/hosts.allow",
    ] {
        assert!(!is_owned(free), "{free}");
    }
    let values: serde_json::Value = serde_json::from_slice(&files["a/var/lib/kubewright/addons/a.values-1.yaml"]).unwrap();
    assert_eq!(values, serde_json::json!({"db": {"word": "<$PATH>"}}));
}

#[test]
fn cilium_reaches_the_api_by_name_only_where_its_service_would_not_work() {
    for (keys, by_name) in [("", true), (", interface = 'wg0'", true), (", kube_proxy = false", true)] {
        let files = rendered(&with(&format!("network = {{ cni = 'cilium'{keys} }}")).unwrap());
        let (_, values) = files.iter().find(|(path, _)| path.ends_with("/values.yaml")).unwrap();
        assert_eq!(String::from_utf8_lossy(values).contains("k8sServiceHost"), by_name, "{keys}");
    }
}

#[test]
fn kubeadm_gets_the_settings_of_its_add_ons_from_the_version_that_knows_them() {
    let mut cluster = with("network = { cni = 'cilium', kube_proxy = false }\ndns.resources.limits.memory = '1Gi'").unwrap();
    for (version, knows) in [("1.30.9", false), ("1.31.0", true)] {
        cluster.kubernetes = version.parse().unwrap();
        let files = rendered(&cluster);
        let has = |name: &str, text: &str| {
            files.iter().any(|(path, content)| path.contains(name) && String::from_utf8_lossy(content).contains(text))
        };
        assert_eq!(has("init.yaml", "proxy: {\"disabled\":true}"), knows);
        assert_eq!(has("patches/corednsdeployment", "1Gi"), knows);
        assert!(has("values.yaml", "kubeProxyReplacement: true\nk8sServiceHost: \"api.internal.a.example.com\""));
        assert!(!has("values.yaml", "portmap"));
    }
}
