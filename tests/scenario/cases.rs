//! Every key of a spec, with a change of it and what has to follow.

mod fields;

pub use fields::keys;

/// Has a value for everything that can be changed.
pub const BASE: &str = r#"schema = 1
name = "demo.k8s.example.com"
kubernetes = "1.34.2"
prevent_destroy = false
tags = { team = "blue", cost = "42" }

[aws]
region = "us-east-1"
zones = ["us-east-1a", "us-east-1b"]

[network]
cidr = "10.20.0.0/16"
pods = "192.168.0.0/16"
services = "10.96.0.0/12"
cni = "calico"
ports = ["22/tcp", "ipip", "4789/udp"]
topology = "public"

[api]
dns_zone = "k8s.example.com"
sans = ["k8s.corp.example.com"]
access = ["203.0.113.0/24"]

[ssh]
user = "admin"
port = 22
public_key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f demo@example"
private_key = "~/.ssh/id_ed25519"
access = ["203.0.113.0/24"]
address = "public"
host_keys = "console"

[node_ports]
access = ["203.0.113.0/24"]

[packages]
source = "bundle"
bundle = "../.lab/bundle"

[[instance_group]]
name = "control-plane"
role = "control-plane"
count = 1
machine_type = "t3.medium"
image = "debian-12"

[[instance_group]]
name = "nodes"
role = "node"
count = 2
zones = ["us-east-1a", "us-east-1b"]
machine_type = "t3.large"
image = "debian-12"
volume = { size_gib = 60, kind = "gp3" }
labels = { tier = "general", disk = "ssd" }
taints = ["dedicated=web:NoSchedule", "spot=yes:PreferNoSchedule"]
tags = { owner = "ops" }
instance_profile = "nodes"
metadata_hop_limit = 1
rolling_update = { max_surge = 1, max_unavailable = 0 }
# end
"#;

pub enum Then {
    /// Exactly these actions, by the beginning of their ids, each at least once.
    Does(&'static [&'static str]),
    /// Live machines stay as they are and are shown as behind; besides, these actions.
    Behind(&'static [&'static str]),
    /// Nothing but another revision: it is about the machines to come, or about kubewright itself.
    Registers,
    Refused,
}

pub use Then::{Behind, Does, Refused, Registers};

/// `(key, from, to, what follows, what is said)`
pub type Case = (&'static str, &'static str, &'static str, Then, &'static [&'static str]);

const OTHER: &str = "AAAAC3NzaC1lZDI1NTE5AAAAIPIdMxaDYhlCwc8ZfbIQVEJxpL0IX39CPxuS0Bg5dCu5";
const THIS: &str = "AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f";
const MORE: &str =
    "\n[[instance_group]]\nname = \"gpu\"\nrole = \"node\"\ncount = 1\nmachine_type = \"m5.large\"\nimage = \"debian-12\"\n";
const ADDON: &str = "[[addons]]\nname = \"own\"\nurl = \"https://example.com/own.yaml\"\n\
                     sha256 = \"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\"";

pub fn cases() -> Vec<Case> {
    vec![
        ("kubernetes", "1.34.2", "1.34.3", Refused, &["kubernetes 1.34.2 -> 1.34.3 is an upgrade"]),
        ("kubernetes", "1.34.2", "1.33.1", Refused, &["older than the cluster's 1.34.2"]),
        ("aws.region", "region = \"us-east-1\"", "region = \"us-west-2\"", Refused, &["aws.region", "us-east-1 -> us-west-2"]),
        (
            "aws.zones",
            "\"us-east-1b\"]\n\n",
            "\"us-east-1b\", \"us-east-1c\"]\n\n",
            Does(&["create subnet/us-east-1c", "routes route-table/public"]),
            &["subnet us-east-1c", "10.20."],
        ),
        ("network.cidr", "10.20.0.0/16", "10.30.0.0/16", Refused, &["network.cidr", "10.20.0.0/16 -> 10.30.0.0/16"]),
        ("network.pods", "192.168.0.0/16", "172.16.0.0/16", Refused, &["network.pods", "192.168.0.0/16 -> 172.16.0.0/16"]),
        ("network.services", "10.96.0.0/12", "10.112.0.0/12", Refused, &["network.services", "10.96.0.0/12 -> 10.112.0.0/12"]),
        ("network.cni", "\"calico\"", "\"none\"", Refused, &["network.cni", "calico -> none"]),
        (
            "network.ports",
            "\"4789/udp\"]",
            "\"4789/udp\", \"2000-2379/tcp\"]",
            Does(&["rules security-group/control-plane"]),
            &["+ tcp 2000-2379 from node machines", "network.ports, node", "the spec changed"],
        ),
        (
            "network.ports",
            "[\"22/tcp\", \"ipip\", ",
            "[",
            Does(&["rules security-group/control-plane"]),
            &["- tcp 22 from control-plane machines", "- ip-in-ip from node machines", "disruptive"],
        ),
        // It is open anyway.
        ("network.ports", ", \"4789/udp\"]", "]", Registers, &["network.ports"]),
        (
            "network.topology",
            "topology = \"public\"",
            "topology = \"private\"",
            Refused,
            &["network.topology", "public -> private"],
        ),
        ("api.dns_zone", "\"k8s.example.com\"", "\"example.com\"", Refused, &["api.dns_zone", "k8s.example.com -> example.com"]),
        (
            "api.sans",
            "k8s.corp.example.com",
            "api.corp.example.com",
            Does(&["configure control-plane-"]),
            &["~ api.sans: k8s.corp.example.com -> api.corp.example.com"],
        ),
        (
            "api.access",
            "access = [\"203.0.113.0/24\"]\n\n[ssh]",
            "access = [\"203.0.113.0/24\", \"198.51.100.0/24\"]\n\n[ssh]",
            Does(&["rules security-group/control-plane"]),
            &["+ tcp 6443 from 198.51.100.0/24", "the spec changed"],
        ),
        (
            "api.access",
            "access = [\"203.0.113.0/24\"]\n\n[ssh]",
            "access = [\"198.51.100.0/24\"]\n\n[ssh]",
            Does(&["rules security-group/control-plane"]),
            &["+ tcp 6443 from 198.51.100.0/24", "- tcp 6443 from 203.0.113.0/24", "disruptive"],
        ),
        ("ssh.user", "user = \"admin\"", "user = \"ops\"", Registers, &["ssh.user", "the user `ops` is never used"]),
        ("ssh.port", "port = 22", "port = 2222", Refused, &["ssh.port", "22 -> 2222", "revert it to 22"]),
        (
            "ssh.public_key",
            THIS,
            OTHER,
            Does(&["replace key-pair", "authorize "]),
            &["ssh.public_key changed", "the old one is removed after a login with it"],
        ),
        ("ssh.public_key", "demo@example", "somebody@else", Registers, &["ssh.public_key"]),
        ("ssh.private_key", "private_key = \"~/.ssh/id_ed25519\"\n", "", Registers, &["ssh.auth"]),
        (
            "ssh.access",
            "access = [\"203.0.113.0/24\"]\naddress",
            "access = []\naddress",
            Does(&["rules security-group/control-plane", "rules security-group/node"]),
            &["- tcp 22 from 203.0.113.0/24"],
        ),
        ("ssh.address", "address = \"public\"", "address = \"private\"", Registers, &["ssh.address"]),
        ("ssh.host_keys", "\"console\"", "\"trust-on-first-use\"", Registers, &["ssh.host_keys"]),
        (
            "node_ports",
            "[node_ports]\naccess = [\"203.0.113.0/24\"]",
            "[node_ports]\naccess = [\"203.0.113.0/24\", \"192.0.2.0/24\"]",
            Does(&["rules security-group/node"]),
            &["+ tcp 30000-32767 from 192.0.2.0/24", "+ udp 30000-32767 from 192.0.2.0/24"],
        ),
        (
            "tags",
            "team = \"blue\", cost = \"42\"",
            "team = \"red\", env = \"prod\"",
            Does(&["tag "]),
            &["~ tag team: blue -> red", "+ tag env: prod", "- tag cost"],
        ),
        ("packages", "../.lab/bundle", "../other", Registers, &["packages.bundle"]),
        ("packages", "source = \"bundle\"\nbundle = \"../.lab/bundle\"", "source = \"apt\"", Registers, &["packages"]),
        ("snapshots_kept", "\n[packages]", "\n[etcd]\nsnapshots_kept = 48\n[packages]", Registers, &["snapshots_kept"]),
        ("features", "# end", "[features]\nmetrics_server = true", Does(&["fetch ", "add-ons "]), &["+ features.metrics_server"]),
        ("registries", "# end", "[[registries]]\nname = 'ghcr.io'", Does(&["registries "]), &["ghcr.io"]),
        ("addons", "# end", ADDON, Does(&["fetch ", "add-ons "]), &["own"]),
        ("iam", "# end", "[iam]\npermissions_boundary = \"arn:aws:iam::aws:policy/PowerUserAccess\"", Registers, &["iam"]),
        ("group.volume", "kind = \"gp3\"", "iops = 4000", Behind(&[]), &["volume 60-gp3 -> 60-gp3", "4000"]),
        ("prevent_destroy", "prevent_destroy = false", "prevent_destroy = true", Registers, &["prevent_destroy"]),
        (
            "groups",
            "# end\n",
            MORE,
            Does(&["create instance/gpu-", "prepare gpu-", "join gpu-"]),
            &["instance group gpu", "0 -> 1", "new instance group", "m5.large"],
        ),
        (
            "group.name",
            "name = \"nodes\"\n",
            "name = \"web\"\n",
            Does(&["create instance/web-", "prepare web-", "join web-", "drain nodes-", "delete instance/nodes-"]),
            &["new instance group", "instance group nodes was removed from the spec"],
        ),
        (
            "group.role",
            "name = \"nodes\"\nrole = \"node\"",
            "name = \"nodes\"\nrole = \"bastion\"",
            Refused,
            &["the role cannot be changed", "node -> bastion"],
        ),
        (
            "group.count",
            "count = 2",
            "count = 4",
            Does(&["create instance/nodes-", "prepare nodes-", "join nodes-"]),
            &["2 -> 4", "count 2 -> 4"],
        ),
        (
            "group.count",
            "count = 2",
            "count = 1",
            Does(&["drain nodes-us-east-1b-1", "delete instance/nodes-us-east-1b-1"]),
            &["2 -> 1", "count 2 -> 1", "their pods move to other nodes"],
        ),
        ("group.count", "count = 2", "count = 0", Does(&["drain nodes-", "delete instance/nodes-"]), &["2 -> 0"]),
        (
            "group.count",
            "role = \"control-plane\"\ncount = 1",
            "role = \"control-plane\"\ncount = 3",
            Does(&[
                "create instance/control-plane-",
                "prepare control-plane-",
                "join-control-plane control-plane-",
                "ready control-plane-",
                "publish control-plane-",
            ]),
            &["1 -> 3", "count 1 -> 3"],
        ),
        (
            "group.zones",
            "zones = [\"us-east-1a\", \"us-east-1b\"]\nmachine",
            "zones = [\"us-east-1a\"]\nmachine",
            Does(&[
                "create instance/nodes-us-east-1a-2",
                "prepare nodes-us-east-1a-2",
                "join nodes-us-east-1a-2",
                "drain nodes-us-east-1b-1",
                "delete instance/nodes-us-east-1b-1",
            ]),
            &["us-east-1b"],
        ),
        (
            "group.machine_type",
            "t3.large",
            "m5.large",
            Behind(&[]),
            &["machine type t3.large -> m5.large", "2 need an update", "needs: replacement by new machines"],
        ),
        (
            "group.image",
            "image = \"debian-12\"\nvolume",
            "image = \"ubuntu-24.04\"\nvolume",
            Behind(&[]),
            &["image ami-", "2 need an update"],
        ),
        ("group.ssh_user", "# end", "ssh_user = \"ops\"\n# end", Registers, &["instance group nodes: ssh_user"]),
        ("group.volume", "size_gib = 60", "size_gib = 80", Behind(&[]), &["volume 60-gp3 -> 80-gp3"]),
        ("group.volume", "kind = \"gp3\"", "kind = \"gp2\"", Behind(&[]), &["volume 60-gp3 -> 60-gp2"]),
        (
            "group.labels",
            "tier = \"general\", disk = \"ssd\"",
            "tier = \"web\", team = \"a\"",
            Does(&["label nodes-"]),
            &[
                "~ label tier: general -> web",
                "+ label team=a",
                "- label disk",
                "labels or taints of instance group nodes changed",
            ],
        ),
        (
            "group.taints",
            "\"dedicated=web:NoSchedule\", \"spot=yes:PreferNoSchedule\"",
            "\"dedicated=db:NoSchedule\", \"slow=:NoExecute\"",
            Does(&["label nodes-"]),
            &["~ taint dedicated:NoSchedule: web -> db", "+ taint slow=:NoExecute", "- taint spot:PreferNoSchedule", "evicted"],
        ),
        (
            "group.tags",
            "owner = \"ops\"",
            "shift = \"night\"",
            Does(&["tag instance/nodes-"]),
            &["+ tag shift: night", "- tag owner"],
        ),
        (
            "group.tags",
            "owner = \"ops\"",
            "owner = \"ops\", team = \"green\"",
            Does(&["tag instance/nodes-"]),
            &["tag team: blue -> green"],
        ),
        ("group.instance_profile", "\"nodes\"\nmetadata", "\"other\"\nmetadata", Behind(&[]), &["profile nodes -> other"]),
        ("group.metadata_hop_limit", "metadata_hop_limit = 1", "metadata_hop_limit = 2", Behind(&[]), &["hop-limit 1 -> 2"]),
        (
            "group.rolling_update",
            "max_surge = 1, max_unavailable = 0",
            "max_surge = 0, max_unavailable = 1",
            Registers,
            &["instance group nodes: rolling_update"],
        ),
        (
            "api_server",
            "\n[packages]",
            "\n[api_server]\nextra_args = { v = \"4\" }\n[packages]",
            Does(&["configure control-plane-"]),
            &["+ api_server.extra_args.v: 4", "restarts kube-apiserver", "there is one control-plane node"],
        ),
        (
            "controller_manager",
            "\n[packages]",
            "\n[controller_manager]\nextra_envs = { GODEBUG = \"x\" }\n[packages]",
            Does(&["configure control-plane-"]),
            &["+ controller_manager.extra_envs.GODEBUG: x", "restarts kube-controller-manager"],
        ),
        (
            "controller_manager",
            "\n[packages]",
            "\n[controller_manager]\nextra_args = { node-cidr-mask-size = \"25\" }\n[packages]",
            Refused,
            &["node-cidr-mask-size cannot be changed in a live cluster: nothing -> 25", "pod CIDRs"],
        ),
        (
            "api_server",
            "\n[packages]",
            "\n[api_server]\nextra_args = { service-account-issuer = \"https://other\" }\n[packages]",
            Refused,
            &["service-account-issuer", "all existing service-account tokens would be rejected"],
        ),
        (
            "scheduler",
            "\n[packages]",
            "\n[[scheduler.extra_volumes]]\nname = \"x\"\nhost_path = \"/x\"\n[packages]",
            Does(&["configure control-plane-"]),
            &["+ scheduler.extra_volumes.x: /x at /x", "restarts kube-scheduler"],
        ),
        (
            "etcd",
            "\n[packages]",
            "\n[etcd]\nextra_args = { max-wals = \"4\" }\n[packages]",
            Does(&["snapshot control-plane-", "configure control-plane-"]),
            &["+ etcd.extra_args.max-wals: 4", "restarts etcd"],
        ),
        (
            "kubelet",
            "\n[packages]",
            "\n[kubelet]\nmaxPods = 60\n[packages]",
            Does(&["configure control-plane-", "configure nodes-"]),
            &["+ kubelet.maxPods: 60", "restarts the kubelet", "pods keep running"],
        ),
        (
            "kubelet",
            "\n[packages]",
            "\n[kubelet]\ncpuManagerPolicy = \"static\"\n[packages]",
            Refused,
            &["cpuManagerPolicy cannot be changed on running machines", "`kubelet` of instance groups"],
        ),
        (
            "kube_proxy",
            "\n[packages]",
            "\n[kube_proxy]\nmode = \"nftables\"\n[packages]",
            Does(&["configure control-plane-"]),
            &["+ kube_proxy.mode: nftables", "restarts kube-proxy"],
        ),
        (
            "patches",
            "\n[packages]",
            "\n[[patches]]\ntarget = \"etcd\"\nfile = \"patch.yaml\"\n[packages]",
            Does(&["snapshot control-plane-", "configure control-plane-"]),
            &["+ etcd.patches.1:", "restarts etcd"],
        ),
        (
            "ignore_preflight_errors",
            "schema = 1\n",
            "schema = 1\nignore_preflight_errors = [\"NumCPU\"]\n",
            Registers,
            &["ignore_preflight_errors"],
        ),
        ("group.kubelet", "# end", "kubelet = { maxPods = 60 }\n# end", Does(&["configure nodes-"]), &["+ kubelet.maxPods: 60"]),
        (
            "group.kubelet",
            "# end",
            "kubelet = { maxPods = 60, cpuManagerPolicy = \"static\" }\n# end",
            Behind(&[]),
            &["settings none ->"],
        ),
        (
            "group.kubelet_args",
            "# end",
            "kubelet_args = { v = \"4\" }\n# end",
            Does(&["configure nodes-"]),
            &["+ kubelet_args.v: 4"],
        ),
        (
            "group.patches",
            "# end",
            "[[instance_group.patches]]\ntarget = \"kubeletconfiguration\"\nfile = \"patch.yaml\"\n# end",
            Does(&["configure nodes-"]),
            &["+ kubelet.patches.1:"],
        ),
        (
            "group.ignore_preflight_errors",
            "# end",
            "ignore_preflight_errors = [\"NumCPU\"]\n# end",
            Registers,
            &["instance group nodes: ignore_preflight_errors"],
        ),
    ]
}
