//! The Go modules under `lab/components`: which programs each has, and how its version gets into them.

use super::releases::{self, Project};
use crate::pins;

/// One Go module of the lab's own. It has no source of its own where a program's main package can be built as it is.
pub struct Module {
    /// Its folder under `lab/components`.
    pub name: &'static str,
    pub version: &'static str,
    pub files: &'static [(&'static str, &'static str)],
    /// Packages and the programs that they become.
    pub programs: &'static [(&'static str, &'static str)],
    /// Text that is set when linking, with VERSION, MAJOR and MINOR for the module's.
    pub stamp: &'static str,
    /// Has C in it. It is linked statically all the same, so that it runs in an image of its own.
    pub c: bool,
    /// Of a Kubernetes version: etcd and CoreDNS as its kubeadm asks for them.
    pub with: &'static [&'static Module],
    /// Where its programs come from on a machine that reaches the release servers.
    pub release: Option<&'static Project>,
}

macro_rules! files {
    ($module:literal: $($file:literal)+) => {
        &[$(($file, include_str!(concat!("../../components/", $module, "/", $file)))),+]
    };
}

const KUBERNETES_STAMP: &str = "-X k8s.io/component-base/version.gitVersion=vVERSION \
    -X k8s.io/component-base/version.gitMajor=MAJOR -X k8s.io/component-base/version.gitMinor=MINOR \
    -X k8s.io/component-base/version.gitTreeState=clean -X k8s.io/component-base/version.gitCommit=lab";

const KUBEADM: &[(&str, &str)] = &[("k8s.io/kubernetes/cmd/kubeadm", "kubeadm")];

/// kubeadm first: it says which images it wants, and the largest part of what the others share is compiled for it.
const ALL: &[(&str, &str)] = &[
    KUBEADM[0],
    ("k8s.io/kubernetes/cmd/kubectl", "kubectl"),
    ("k8s.io/kubernetes/cmd/kubelet", "kubelet"),
    ("k8s.io/kubernetes/cmd/kube-apiserver", "kube-apiserver"),
    ("k8s.io/kubernetes/cmd/kube-controller-manager", "kube-controller-manager"),
    ("k8s.io/kubernetes/cmd/kube-scheduler", "kube-scheduler"),
    ("k8s.io/kubernetes/cmd/kube-proxy", "kube-proxy"),
];

/// One module for each Kubernetes version. Those with kubeadm alone show that it reads what kubewright writes for it.
pub const KUBERNETES: &[Module] = &[
    Module {
        name: "kubernetes-1.34",
        version: "1.34.2",
        files: files!("kubernetes-1.34": "go.mod" "go.sum"),
        programs: ALL,
        stamp: KUBERNETES_STAMP,
        c: false,
        with: &[&ETCD[0], &COREDNS[0]],
        release: Some(&releases::KUBERNETES),
    },
    Module {
        name: "kubernetes-1.35",
        version: "1.35.4",
        files: files!("kubernetes-1.35": "go.mod" "go.sum"),
        programs: ALL,
        stamp: KUBERNETES_STAMP,
        c: false,
        with: &[&ETCD[1], &COREDNS[1]],
        release: Some(&releases::KUBERNETES),
    },
    Module {
        name: "kubernetes-1.36",
        version: "1.36.8",
        files: files!("kubernetes-1.36": "go.mod" "go.sum"),
        programs: ALL,
        stamp: KUBERNETES_STAMP,
        c: false,
        with: &[&ETCD[8], &COREDNS[2]],
        release: Some(&releases::KUBERNETES),
    },
    Module {
        name: "kubernetes-1.37",
        version: "1.37.3",
        files: files!("kubernetes-1.37": "go.mod" "go.sum"),
        programs: ALL,
        stamp: KUBERNETES_STAMP,
        c: false,
        with: &[&ETCD[9], &COREDNS[2]],
        release: Some(&releases::KUBERNETES),
    },
    Module {
        name: "kubeadm-1.29",
        version: "1.29.6",
        files: files!("kubeadm-1.29": "go.mod" "go.sum"),
        programs: KUBEADM,
        stamp: KUBERNETES_STAMP,
        c: false,
        with: &[],
        release: Some(&releases::KUBERNETES),
    },
    Module {
        name: "kubeadm-1.37",
        version: "1.37.0",
        files: files!("kubeadm-1.37": "go.mod" "go.sum"),
        programs: KUBEADM,
        stamp: KUBERNETES_STAMP,
        c: false,
        with: &[],
        release: Some(&releases::KUBERNETES),
    },
];

const ETCD_PROGRAMS: &[(&str, &str)] = &[
    ("go.etcd.io/etcd/server/v3", "etcd"),
    ("go.etcd.io/etcd/etcdctl/v3", "etcdctl"),
    ("go.etcd.io/etcd/etcdutl/v3", "etcdutl"),
];

macro_rules! etcd {
    ($module:literal, $version:literal) => {
        Module {
            name: $module,
            version: $version,
            files: files!($module: "go.mod" "go.sum"),
            programs: ETCD_PROGRAMS,
            stamp: "-X go.etcd.io/etcd/api/v3/version.GitSHA=lab",
            c: false,
            with: &[],
            release: Some(&releases::ETCD),
        }
    };
}

/// Those of Kubernetes 1.34, 1.35 and 1.34.0, then those of conda-forge's patches of 1.29 to 1.33, then those of 1.36 and 1.37.
pub const ETCD: &[Module] = &[
    etcd!("etcd", "3.6.5"),
    etcd!("etcd-3.6.6", "3.6.6"),
    etcd!("etcd-3.6.4", "3.6.4"),
    etcd!("etcd-3.5.12", "3.5.12"),
    etcd!("etcd-3.5.15", "3.5.15"),
    etcd!("etcd-3.5.16", "3.5.16"),
    etcd!("etcd-3.5.21", "3.5.21"),
    etcd!("etcd-3.5.32", "3.5.32"),
    etcd!("etcd-3.6.8", "3.6.8"),
    etcd!("etcd-3.7.0", "3.7.0"),
    etcd!("etcd-3.6.13", "3.6.13"),
];

pub const COREDNS: &[Module] = &[
    Module {
        name: "coredns",
        version: "1.12.1",
        files: files!("coredns": "go.mod" "go.sum" "main.go"),
        programs: &[(".", "coredns")],
        stamp: "-X github.com/coredns/coredns/coremain.GitCommit=lab",
        c: false,
        with: &[],
        release: Some(&releases::COREDNS),
    },
    Module {
        name: "coredns-1.13.1",
        version: "1.13.1",
        files: files!("coredns-1.13.1": "go.mod" "go.sum" "main.go"),
        programs: &[(".", "coredns")],
        stamp: "-X github.com/coredns/coredns/coremain.GitCommit=lab",
        c: false,
        with: &[],
        release: Some(&releases::COREDNS),
    },
    Module {
        name: "coredns-1.14.6",
        version: "1.14.6",
        files: &[
            ("go.mod", include_str!("../../components/coredns-1.14.6/go.mod")),
            ("go.sum", include_str!("../../components/coredns-1.14.6/go.sum")),
            ("main.go", include_str!("../../components/coredns/main.go")),
        ],
        programs: &[(".", "coredns")],
        stamp: "-X github.com/coredns/coredns/coremain.GitCommit=lab",
        c: false,
        with: &[],
        release: Some(&releases::COREDNS),
    },
];

pub const FLANNEL: Module = Module {
    name: "flannel",
    version: "0.28.4",
    files: files!("flannel": "go.mod" "go.sum"),
    programs: &[("github.com/flannel-io/flannel", "flanneld")],
    stamp: "-X github.com/flannel-io/flannel/pkg/version.Version=vVERSION",
    c: true,
    with: &[],
    release: None,
};

pub const FLANNEL_CNI: Module = Module {
    name: "flannel-cni",
    version: "0.9.1",
    files: files!("flannel-cni": "go.mod" "go.sum"),
    programs: &[("github.com/containernetworking/plugins/plugins/meta/flannel", "flannel")],
    stamp: "",
    c: false,
    with: &[],
    release: None,
};

pub const CRICTL: Module = Module {
    name: "crictl",
    version: "1.34.0",
    files: files!("crictl": "go.mod" "go.sum"),
    programs: &[("sigs.k8s.io/cri-tools/cmd/crictl", "crictl")],
    stamp: "-X sigs.k8s.io/cri-tools/pkg/version.Version=VERSION",
    c: false,
    with: &[],
    release: Some(&releases::CRICTL),
};

/// What test workloads run.
pub const TOOLBOX: Module = Module {
    name: "toolbox",
    version: "1",
    files: files!("toolbox": "go.mod" "main.go"),
    programs: &[(".", "toolbox")],
    stamp: "",
    c: false,
    with: &[],
    release: None,
};

/// The pinned release, also for nodes whose image says that they have it; Debian has containerd 1.
pub const CONTAINERD: Module = Module {
    name: "containerd",
    version: "2.3.4",
    files: files!("containerd": "go.mod" "go.sum"),
    programs: &[
        ("github.com/containerd/containerd/v2/cmd/containerd", "containerd"),
        ("github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2", "containerd-shim-runc-v2"),
        ("github.com/containerd/containerd/v2/cmd/ctr", "ctr"),
    ],
    stamp: "-X github.com/containerd/containerd/v2/version.Version=vVERSION",
    c: false,
    with: &[],
    release: None,
};

/// Kubernetes' own tests, what runs them, and programs of their pods.
pub const CONFORMANCE: Module = Module {
    name: "conformance-1.34",
    version: "1.34.2",
    files: files!("conformance-1.34": "go.mod" "go.sum"),
    programs: &[
        ("k8s.io/kubernetes/test/e2e_kubeadm", "e2e_kubeadm.test"),
        ("k8s.io/kubernetes/test/e2e", "e2e.test"),
        ("github.com/onsi/ginkgo/v2/ginkgo", "ginkgo"),
        ("k8s.io/kubernetes/test/images/agnhost", "agnhost"),
        ("k8s.io/kubernetes/test/images/nonewprivs", "nonewprivs"),
        ("k8s.io/sample-apiserver", "sample-apiserver"),
    ],
    stamp: KUBERNETES_STAMP,
    c: false,
    with: &[],
    release: None,
};

/// The EBS driver, its sidecars and metrics-server. The version is the driver's.
pub const ADDONS: Module = Module {
    name: "addons",
    version: "1.63.0",
    files: files!("addons": "go.mod" "go.sum"),
    programs: &[
        ("github.com/kubernetes-sigs/aws-ebs-csi-driver/cmd", "aws-ebs-csi-driver"),
        ("github.com/kubernetes-csi/external-provisioner/v6/cmd/csi-provisioner", "csi-provisioner"),
        ("github.com/kubernetes-csi/external-attacher/v4/cmd/csi-attacher", "csi-attacher"),
        ("github.com/kubernetes-csi/external-resizer/v2/cmd/csi-resizer", "csi-resizer"),
        ("github.com/kubernetes-csi/external-snapshotter/v8/cmd/csi-snapshotter", "csi-snapshotter"),
        ("github.com/kubernetes-csi/external-snapshotter/v8/cmd/snapshot-controller", "snapshot-controller"),
        ("github.com/kubernetes-csi/node-driver-registrar/cmd/csi-node-driver-registrar", "csi-node-driver-registrar"),
        ("sigs.k8s.io/metrics-server/cmd/metrics-server", "metrics-server"),
    ],
    stamp: "-X github.com/kubernetes-sigs/aws-ebs-csi-driver/pkg/driver.driverVersion=vVERSION",
    c: false,
    with: &[],
    release: None,
};

/// One for each minor of Kubernetes.
pub const CLOUD_CONTROLLERS: &[Module] = &[
    Module {
        name: "cloud-controller-1.34",
        version: "1.34.3",
        files: files!("cloud-controller-1.34": "go.mod" "go.sum"),
        programs: &[("k8s.io/cloud-provider-aws/cmd/aws-cloud-controller-manager", "cloud-controller-manager")],
        stamp: KUBERNETES_STAMP,
        c: false,
        with: &[],
        release: None,
    },
    Module {
        name: "cloud-controller-1.35",
        version: "1.35.3",
        files: files!("cloud-controller-1.35": "go.mod" "go.sum"),
        programs: &[("k8s.io/cloud-provider-aws/cmd/aws-cloud-controller-manager", "cloud-controller-manager")],
        stamp: KUBERNETES_STAMP,
        c: false,
        with: &[],
        release: None,
    },
    Module {
        name: "cloud-controller-1.37",
        version: "1.37.0",
        files: files!("cloud-controller-1.37": "go.mod" "go.sum"),
        programs: &[("k8s.io/cloud-provider-aws/cmd/aws-cloud-controller-manager", "cloud-controller-manager")],
        stamp: KUBERNETES_STAMP,
        c: false,
        with: &[],
        release: None,
    },
];

/// The release that kubewright pins.
pub const CILIUM: Module = Module {
    name: "cilium",
    version: pins::CILIUM.newest().version,
    files: files!("cilium": "go.mod" "go.sum"),
    programs: &[
        ("github.com/cilium/cilium/daemon", "cilium-agent"),
        ("github.com/cilium/cilium/operator", "cilium-operator-generic"),
        ("github.com/cilium/cilium/cilium-dbg", "cilium-dbg"),
        ("github.com/cilium/cilium/cilium-health", "cilium-health"),
        ("github.com/cilium/cilium/cilium-health/responder", "cilium-health-responder"),
        ("github.com/cilium/cilium/plugins/cilium-cni", "cilium-cni"),
        ("github.com/cilium/cilium/tools/mount", "cilium-mount"),
        ("github.com/cilium/cilium/tools/sysctlfix", "cilium-sysctlfix"),
    ],
    stamp: "-X github.com/cilium/cilium/pkg/version.ciliumVersion=VERSION",
    c: false,
    with: &[],
    release: None,
};

/// The release that kubewright pins.
pub const HELM: Module = Module {
    name: "helm",
    version: pins::HELM.newest().version,
    files: files!("helm": "go.mod" "go.sum"),
    programs: &[("helm.sh/helm/v3/cmd/helm", "helm")],
    stamp: "-X helm.sh/helm/v3/internal/version.version=vVERSION",
    c: false,
    with: &[],
    release: None,
};

/// The release that kubewright pins.
pub const LOCAL_PATH: Module = Module {
    name: "local-path",
    version: "0.0.37",
    files: files!("local-path": "go.mod" "go.sum"),
    programs: &[("github.com/rancher/local-path-provisioner", "local-path-provisioner")],
    stamp: "-X main.VERSION=vVERSION",
    c: false,
    with: &[],
    release: None,
};

/// Karpenter's controller for AWS.
pub const KARPENTER: Module = Module {
    name: "karpenter",
    version: "1.14.0",
    files: files!("karpenter": "go.mod" "go.sum"),
    programs: &[("github.com/aws/karpenter-provider-aws/cmd/controller", "karpenter")],
    stamp: "-X sigs.k8s.io/karpenter/pkg/operator.Version=VERSION",
    c: false,
    with: &[],
    release: None,
};

/// It plays the kubelets of instances that have no machine.
pub const KWOK: Module = Module {
    name: "kwok",
    version: "0.8.0",
    files: files!("kwok": "go.mod" "go.sum"),
    programs: &[("sigs.k8s.io/kwok/cmd/kwok", "kwok")],
    stamp: "",
    ..KARPENTER
};

/// The AWS Load Balancer Controller and external-dns, on Cilium's libraries.
pub const INGRESS: Module = Module {
    name: "ingress",
    version: "3.7.1",
    files: files!("ingress": "go.mod" "go.sum"),
    programs: &[("sigs.k8s.io/aws-load-balancer-controller/v3", "controller"), ("sigs.k8s.io/external-dns", "external-dns")],
    stamp: "",
    ..KARPENTER
};

/// What every Kubernetes version of the lab shares.
pub const SHARED: &[&Module] = &[&FLANNEL, &FLANNEL_CNI, &TOOLBOX];

impl Module {
    pub fn has(&self, program: &str) -> bool {
        self.programs.iter().any(|(_, name)| *name == program)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn modules() -> impl Iterator<Item = &'static Module> {
        let single = [&CRICTL, &CONFORMANCE, &CONTAINERD, &CILIUM, &HELM, &KARPENTER, &KWOK];
        KUBERNETES.iter().chain(ETCD).chain(COREDNS).chain(SHARED.iter().copied()).chain(single)
    }

    fn manifest(module: &Module) -> &'static str {
        module.files.iter().find(|(name, _)| *name == "go.mod").expect("go.mod").1
    }

    #[test]
    fn every_program_is_a_tool_or_has_its_source_here() {
        for module in modules() {
            for (package, program) in module.programs {
                let here = *package == "." && module.files.iter().any(|(name, _)| *name == "main.go");
                let tool = manifest(module).lines().any(|line| line.trim().trim_start_matches("tool ") == *package);
                assert!(here || tool, "{}: {program}: go mod tidy would drop what it needs", module.name);
            }
        }
    }

    #[test]
    fn the_versions_are_those_of_the_manifests() {
        for module in modules().filter(|module| module.name != "toolbox") {
            let version = format!("v{}", module.version);
            let (package, _) = module.programs[0];
            let required = manifest(module).lines().any(|line| {
                let words: Vec<&str> = line.trim().trim_start_matches("require ").split(' ').collect();
                words.len() > 1 && words[1] == version && (package == "." || package.starts_with(words[0]))
            });
            assert!(required, "{} is {} here; its go.mod requires another", module.name, module.version);
        }
        for module in KUBERNETES.iter().chain([&CONFORMANCE]) {
            let staging = format!(" v0.{}", &module.version[2..]);
            let replaced = manifest(module).lines().filter(|line| line.contains(" => "));
            let other: Vec<&str> = replaced.filter(|line| !line.ends_with(&staging)).collect();
            assert!(other.is_empty(), "{}: {other:?}", module.name);
        }
    }

    /// Go compiles a package again if any package below it has another version.
    #[test]
    fn coredns_and_flannel_share_their_libraries() {
        let mut versions = std::collections::BTreeMap::new();
        for module in [&COREDNS[0], &FLANNEL] {
            for line in manifest(module).lines().filter(|line| line.ends_with("// indirect")) {
                let [library, version, ..] = Vec::from_iter(line.split_whitespace())[..] else { continue };
                assert_eq!(*versions.entry(library).or_insert(version), version, "{}: {library}", module.name);
            }
        }
        assert!(versions.contains_key("k8s.io/client-go"));
    }

    #[test]
    fn nothing_is_replaced_by_a_copy_and_no_machine_is_named() {
        for module in modules() {
            for line in manifest(module).lines().filter(|line| line.contains(" => ")) {
                let target = line.split(" => ").nth(1).unwrap_or_default();
                assert!(!target.starts_with(['.', '/']), "{}: {line}", module.name);
            }
        }
    }
}
