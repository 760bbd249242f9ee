//! An Auto Scaling group without a hosted zone, behind a proxy, with an instance profile of the user's own, on real Kubernetes.

use crate::lab::company::with_debian;
use crate::lab::hosts::{applied, done};
use crate::lab::live::LONG;
use crate::lab::minors::{apply_flannel, from_apt};
use crate::lab::permissions::log_in;
use crate::lab::rack::rack;
use crate::lab::scaling::{aws, eventually, of_node, plane, ready, replaced};
use crate::support::cluster::{Cluster, Spec};
use crate::support::lab::Lab;
use crate::support::machine::Machine;

const MINIMAL: &str = include_str!("../../clusters/minimal.toml");

/// With the policy that the manual shows.
fn create_profile(lab: &Lab, cluster: &str) {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/scaling.md")).expect("the page");
    let policy = page.split("```").find_map(|block| block.strip_prefix("json\n")).expect("a policy").replace("CLUSTER", cluster);
    let trust = kubewright::desired::roles::trust("aws").to_string();
    aws(lab, &["iam", "create-role", "--role-name=workers", "--path=/team/", "--assume-role-policy-document", &trust]);
    aws(lab, &["iam", "put-role-policy", "--role-name=workers", "--policy-name=join", "--policy-document", &policy]);
    aws(lab, &["iam", "create-instance-profile", "--instance-profile-name=own"]);
    aws(lab, &["iam", "add-role-to-instance-profile", "--instance-profile-name=own", "--role-name=workers"]);
}

/// The policies in `clusters` pass only kubewright's own roles. From here on, the lab enforces the exported ones.
fn grant_permissions(cluster: &mut Cluster<'_>, spec: &Spec) {
    let (file, role) = (cluster.write("spec.toml", spec), "arn:aws:iam::123456789012:role/team/workers");
    let template = cluster.ok(&["export", "iam-policy", "-f", &file, "--user", "operator", "--pass-role", role]).out;
    let stack = cluster.write("iam.json", &Spec(template));
    log_in(cluster, &["operator", "--stack", &stack]);
}

/// It is in another VPC, so the cluster uses its public address.
fn start_proxy(lab: &Lab) -> (Machine, String) {
    let hosts = rack(&mut Cluster::real(lab, "gate", false), ["public"]);
    with_debian(lab, &hosts);
    let [gate] = hosts;
    gate.sh("apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq -y install tinyproxy");
    gate.sh("printf 'Port 3128\\nLogLevel Connect\\nLogFile \"/srv/proxy.log\"\\n' >/srv/proxy.conf");
    gate.sh("systemd-run --quiet tinyproxy -d -c /srv/proxy.conf");
    let url = format!("http://{}:3128", gate.public);
    (gate, url)
}

/// The API's addresses as the machine and its kube-proxy see them.
fn read_addresses(worker: &Machine) -> String {
    worker
        .sh("cd /proc/$(pidof kube-proxy)/root && awk '/api.internal/ { print $1 }' /etc/hosts etc/hosts | sort -u")
        .trim()
        .to_owned()
}

pub fn live(lab: &Lab) {
    let (gate, proxy) = start_proxy(lab);
    let mut cluster = Cluster::real(lab, "zoneless", false);
    create_profile(lab, &cluster.name);
    let spec = from_apt(lab, &cluster.spec(MINIMAL)).count("nodes", 99).0.replace("\ndns_zone", "\n# dns_zone");
    let spec = spec.replace("count = 99", "scale = { min = 1, max = 2 }\ninstance_profile = 'own'");
    let boundary = kubewright::desired::boundary::arn(&cluster.name, "aws", "123456789012");
    let spec = Spec(format!("{spec}[proxy]\nurl = '{proxy}'\n[iam]\npermissions_boundary = '{boundary}'\n"));
    grant_permissions(&mut cluster, &spec);
    applied(&cluster, "create", &spec, &[]);
    apply_flannel(&cluster);
    let (old, worker) = (plane(lab), of_node(lab, &ready(&cluster, "nodes")[0]));
    assert_eq!(read_addresses(&worker), old.private);
    cluster.kubectl(&["get", "--raw", &format!("/api/v1/nodes/{}/proxy/healthz", worker.instance)]);
    let kube_proxy = worker.sh("pidof kube-proxy");

    // The worker follows the roll without EC2, and kube-proxy without a restart.
    worker.sh("iptables -A OUTPUT -p tcp --dport 4566 -j REJECT; iptables -A OUTPUT -p tcp --dport 3128 -j REJECT");
    done(&cluster, &["delete", "instance", &old.instance], &[]);
    cluster.kubeconfig();
    let new = plane(lab).private;
    assert_ne!(new, old.private);
    eventually("the new address alone", || read_addresses(&worker) == new);
    cluster.kubectl(&["create", "service", "clusterip", "later", "--tcp=80"]);
    eventually("kube-proxy's rule for a new Service", || worker.sh("iptables-save").contains("default/later"));
    assert_eq!(worker.sh("pidof kube-proxy"), kube_proxy);

    // A machine that has missed the roll asks EC2, which only the proxy reaches.
    worker.sh(&format!("iptables -D OUTPUT -p tcp --dport 3128 -j REJECT; sed -i 's/^{new} /{} /' /etc/hosts", old.private));
    eventually("the address from EC2", || read_addresses(&worker) == new);
    assert_eq!(read_addresses(&of_node(lab, &replaced(&cluster))), new);
    // The Node of the killed machine is deleted after five minutes, and holds its pods until then.
    cluster.run_within(&["validate", "--wait", "9m"], LONG).expect(0);
    cluster.ok(&["update", "--detailed-exitcode"]);
    gate.sh("grep -q 'POST http://203.0.113.20:4566' /srv/proxy.log && grep -q 'CONNECT .*tokens.lab.internal' /srv/proxy.log");
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["0 remain"]);
}
