//! Every outside version, image, checksum and key that kubewright pins. `lab pins` reports what is newer or about to expire.
//!
//! The lab compiles this file too, so it names no other module. Never guess a checksum or the tag of an image.

use jiff::civil::{Date, date};

/// One outside project.
#[derive(Debug)]
pub struct Project {
    /// Of a container image, its name without the tag.
    pub name: &'static str,
    pub upstream: Upstream,
    /// Where the pinned values were read, and why a newer release is not taken.
    pub source: &'static str,
    /// Ascending by `from_minor`.
    pub pins: &'static [Pin],
}

/// Where the releases of a project are listed.
#[derive(Debug)]
pub enum Upstream {
    GoModule(&'static str),
    /// A git repository, and what its tags have before the version.
    GitTags(&'static str, &'static str),
    /// A signing key has no releases.
    None,
}

#[derive(Clone, Copy, Debug)]
pub struct Pin {
    /// It serves this minor of Kubernetes, and those up to the next pin.
    pub from_minor: u32,
    /// Of a signing key, its fingerprint.
    pub version: &'static str,
    /// The SHA-256 of the download for amd64, and of that for arm64.
    pub sha256: [&'static str; 2],
    /// The images that the release runs.
    pub images: &'static [&'static str],
    /// The oldest and the newest minor of Kubernetes that it was tested with, by its project or by kubewright.
    pub tested: Option<(u32, u32)>,
    /// `None`: its project has announced none.
    pub end_of_life: Option<Date>,
}

impl Project {
    /// The pin that serves a minor of Kubernetes.
    pub const fn for_minor(&self, minor: u32) -> Pin {
        let mut pins = self.pins;
        while let [older @ .., newest] = pins {
            if newest.from_minor <= minor || older.is_empty() {
                return *newest;
            }
            pins = older;
        }
        pin(minor, "")
    }

    pub const fn newest(&self) -> Pin {
        self.for_minor(u32::MAX)
    }

    /// Of a container image, its name with the tag for a minor of Kubernetes.
    pub fn image(&self, minor: u32) -> String {
        format!("{}:{}", self.name, self.for_minor(minor).version)
    }
}

const fn pin(from_minor: u32, version: &'static str) -> Pin {
    Pin { from_minor, version, sha256: [""; 2], images: &[], tested: None, end_of_life: None }
}

const fn until(from_minor: u32, version: &'static str, end_of_life: Date) -> Pin {
    Pin { end_of_life: Some(end_of_life), ..pin(from_minor, version) }
}

/// Declares the projects together with their list, so that the report misses none.
macro_rules! projects {
    ($($constant:ident = $name:literal, $upstream:expr, $source:expr, $pins:expr;)*) => {
        $(pub const $constant: Project = Project { name: $name, upstream: $upstream, source: $source, pins: &$pins };)*
        pub const ALL: &[Project] = &[$($constant),*];
    };
}

use Upstream::{GitTags, GoModule};

/// The minor of a spec from flags, of an import and of the examples: the newest that has run with the default add-ons.
pub const DEFAULT_MINOR: u32 = 37;

/// When `lab pins` was last followed.
pub const REFRESHED: Date = date(2026, 12, 30);

const SIDECAR: &str = "the sidecar that has run with the pinned EBS CSI driver";
const SNAPSHOTTER: Upstream = GoModule("github.com/kubernetes-csi/external-snapshotter/v8");

projects! {
    KUBERNETES = "Kubernetes", GoModule("k8s.io/kubernetes"),
    "the tags of k8s.io/api, and data/releases in kubernetes/website; the date of 1.38 follows from the support period of 14 months",
    [
        until(29, "1.29.15", date(2025, 2, 28)),
        until(30, "1.30.14", date(2025, 7, 15)),
        until(31, "1.31.14", date(2025, 11, 11)),
        until(32, "1.32.13", date(2026, 2, 28)),
        until(33, "1.33.13", date(2026, 6, 28)),
        until(34, "1.34.13", date(2026, 10, 27)),
        until(35, "1.35.12", date(2027, 2, 28)),
        until(36, "1.36.8", date(2027, 6, 28)),
        until(37, "1.37.4", date(2027, 10, 28)),
        until(38, "1.38.0", date(2028, 2, 28)),
    ];

    ETCD_BEFORE_UPGRADE = "registry.k8s.io/etcd", GoModule("go.etcd.io/etcd/server/v3"),
    "what members get before an upgrade to this minor; kubernetes/k8s.io#9672 published the images",
    [pin(34, "3.5.32-0"), pin(37, "3.6.13-0")];

    KUBERNETES_KEY = "the key of Kubernetes' packages", Upstream::None,
    "Release.key of the repository; an extension keeps the fingerprint, and machines find it by themselves",
    [until(29, "DE15B14486CD377B9E876E1A234654DA9A296436", date(2026, 12, 29))];

    CRI_O_KEY = "the key of CRI-O's packages", Upstream::None,
    "public install scripts; it is extended as that of Kubernetes is",
    [until(29, "85B67D5C50100B1AC8CEFE49CBA9C85640A2B579", date(2027, 4, 22))];

    DOCKER_KEY = "the key of Docker's rpm packages", Upstream::None,
    "Docker's installation guide for RHEL",
    [pin(29, "060A61C51B558A7F742B77AAC52FEB6B621E9F35")];

    CALICO = "Calico", GitTags("https://github.com/projectcalico/calico", "v"),
    "manifests/calico-vxlan.yaml at the release's tag; for 3.33.0 as one public repository records it, which ships that file",
    [
        Pin {
            sha256: ["a88c69f912cd66242fa387a182e5e633ab8468aa626fde9f92526448671a9cbc"; 2],
            images: &["docker.io/calico/cni:v3.29.7", "docker.io/calico/kube-controllers:v3.29.7", "docker.io/calico/node:v3.29.7"],
            tested: Some((29, 32)),
            ..pin(29, "v3.29.7")
        },
        Pin {
            sha256: ["324475bc90d0fc6b432092b91a011190fdaed47823fcc936762ea58507c6a5a3"; 2],
            images: &["quay.io/calico/cni:v3.31.7", "quay.io/calico/kube-controllers:v3.31.7", "quay.io/calico/node:v3.31.7"],
            tested: Some((32, 35)),
            ..pin(32, "v3.31.7")
        },
        Pin {
            sha256: ["c2ab4f9a4ecde01d66e6f040d6745cd7f174d5ded573164c809ffb9f40a9d566"; 2],
            images: &["quay.io/calico/cni:v3.32.1", "quay.io/calico/kube-controllers:v3.32.1", "quay.io/calico/node:v3.32.1"],
            tested: Some((34, 36)),
            ..pin(36, "v3.32.1")
        },
        Pin {
            sha256: ["202d70b43e38b60ebc60736c96e64e6de683053aab2e89da84ea9d904a9ef24c"; 2],
            images: &["quay.io/calico/calico:v3.33.0", "quay.io/calico/node:v3.33.0", "quay.io/calico/third-party-cni-plugins:v3.33.0"],
            tested: Some((35, 37)),
            ..pin(37, "v3.33.0")
        },
    ];

    CILIUM = "Cilium", GoModule("github.com/cilium/cilium"),
    "the chart's checksum as several public repositories record it; none was found for 1.19.11, nor the tag of 1.19.10's Envoy",
    [
        Pin {
            sha256: ["b7252afca3413a33e2b987c954e52441e96979e411e1495ecc6aefe8cd258863"; 2],
            images: &["quay.io/cilium/cilium:v1.19.10", "quay.io/cilium/operator-generic:v1.19.10"],
            tested: Some((31, 34)),
            ..pin(29, "1.19.10")
        },
        Pin {
            sha256: ["0c7592eb75179ecf46dd3ec22145916f0164c4401214ea15afb5b230b1d11a21"; 2],
            images: &[
                "quay.io/cilium/cilium:v1.20.5",
                "quay.io/cilium/cilium-envoy:v1.39.6-1794557904-dee711ff0e84b106edd0abcdd71961af1b870359",
                "quay.io/cilium/operator-generic:v1.20.5",
            ],
            tested: Some((33, 37)),
            ..pin(33, "1.20.5")
        },
    ];

    FLANNEL = "Flannel", GoModule("github.com/flannel-io/flannel"),
    "Documentation/kube-flannel.yml in its Go module; v0.28.11 takes port 8081 on every node, and needs a CNI plugin that the lab lacks",
    [Pin {
        sha256: ["0bd380eb4954227c903bdea96dc9254650badd2d45ebe31978a47c3ffe2e9727"; 2],
        images: &["ghcr.io/flannel-io/flannel:v0.28.4", "ghcr.io/flannel-io/flannel-cni-plugin:v1.9.1-flannel1"],
        ..pin(29, "v0.28.4")
    }];

    HELM = "Helm", GoModule("helm.sh/helm/v3"),
    "the archives' checksums as several public repositories record them; none was found for 3.22.2; Helm 3 gets fixes until February 2027",
    [Pin {
        sha256: [
            "896cf63684a42a723d61c980369d6e588330927deb13676ca0d85006dd6da0ea",
            "4c29e286b279d170fa048ddfc3e4e83dcd069ca9c52102766ba672d7149e694d",
        ],
        ..until(29, "3.22.1", date(2027, 2, 1))
    }];

    CERT_MANAGER = "cert-manager", GoModule("github.com/cert-manager/cert-manager"),
    "the chart that `import kops` writes; its checksum and its range as several public repositories record them",
    [Pin {
        sha256: ["9ec67938b2981d8b333af61b3fcf53e26b4f6f5deb7ccda3de4ea116bb373a17"; 2],
        tested: Some((33, 36)),
        ..pin(29, "v1.21.3")
    }];

    CONTAINERD = "containerd", GoModule("github.com/containerd/containerd/v2"),
    "the static archives, as kubespray and another public repository record them; no two records of a newer patch were found",
    [Pin {
        sha256: [
            "1d0eccd52471ab75e8d4645b538f73dc635f905cd2be776366eb1036a0089595",
            "ad21f456a69bca9c183a8bde892a7576d5d09ae88b3e376a47bde4a886037ab3",
        ],
        ..until(29, "2.3.4", date(2028, 4, 30))
    }];

    RUNC = "runc", GoModule("github.com/opencontainers/runc"),
    "the release that kops and kubespray install beside the pinned containerd, with their checksums",
    [Pin {
        sha256: [
            "f6ae8efc0fa40079e1475e97cbe9d1bd3f106a28d6af78a11d9f1bd565515e60",
            "633301e2e32f8a5ad54031aab4901eb00308bec677dd15faa2751e8f9dab5ca4",
        ],
        ..pin(29, "1.4.3")
    }];

    CRI_DOCKERD = "cri-dockerd", GitTags("https://github.com/Mirantis/cri-dockerd", "v"),
    "kubespray's checksums, because the project publishes none; no newer release has run",
    [Pin {
        sha256: [
            "adb9b9785dc10fe49107f5d9e6a62c4271d268a214b9813f5dce251afc9d78ff",
            "7eda6e815ed80ddf28095587038a8c48cb9af2060f7b45f9d8e68603c42caa67",
        ],
        ..pin(29, "0.3.25")
    }];

    CNI_PLUGINS = "the CNI plugins of a bundle", GoModule("github.com/containernetworking/plugins"),
    "build/dependencies.yaml of Kubernetes; the checksum is published beside the archive",
    [pin(29, "v1.7.1"), pin(36, "v1.9.1")];

    CLOUD_CONTROLLER = "registry.k8s.io/provider-aws/cloud-controller-manager", GoModule("k8s.io/cloud-provider-aws"),
    "images are published by hand, some never: pin only what kubernetes/k8s.io lists, or what somebody has pulled",
    [
        pin(29, "v1.29.10"), pin(30, "v1.30.10"), pin(31, "v1.31.9"), pin(32, "v1.32.8"), pin(33, "v1.33.4"),
        pin(34, "v1.34.3"), pin(35, "v1.35.2"), pin(36, "v1.36.1"), pin(37, "v1.37.0"),
    ];

    AUTOSCALER = "registry.k8s.io/autoscaling/cluster-autoscaler", GitTags("https://github.com/kubernetes/autoscaler", "cluster-autoscaler-"),
    "the images that kops or KubeOne pin",
    [
        pin(29, "v1.29.5"), pin(30, "v1.30.7"), pin(31, "v1.31.5"), pin(32, "v1.32.7"), pin(33, "v1.33.5"),
        pin(34, "v1.34.6"), pin(35, "v1.35.2"), pin(36, "v1.36.1"), pin(37, "v1.37.0"),
    ];

    EBS_DRIVER = "registry.k8s.io/provider-aws/aws-ebs-csi-driver", GoModule("github.com/kubernetes-sigs/aws-ebs-csi-driver"),
    "kubernetes/k8s.io lists this image; no such record of a newer one was found",
    [pin(29, "v1.63.0")];

    CSI_PROVISIONER = "registry.k8s.io/sig-storage/csi-provisioner", GoModule("github.com/kubernetes-csi/external-provisioner/v6"),
    SIDECAR, [pin(29, "v6.3.0")];

    CSI_ATTACHER = "registry.k8s.io/sig-storage/csi-attacher", GoModule("github.com/kubernetes-csi/external-attacher/v4"),
    SIDECAR, [pin(29, "v4.12.0")];

    CSI_RESIZER = "registry.k8s.io/sig-storage/csi-resizer", GoModule("github.com/kubernetes-csi/external-resizer/v2"),
    SIDECAR, [pin(29, "v2.2.0")];

    CSI_REGISTRAR = "registry.k8s.io/sig-storage/csi-node-driver-registrar",
    GitTags("https://github.com/kubernetes-csi/node-driver-registrar", "v"),
    SIDECAR, [pin(29, "v2.17.0")];

    CSI_SNAPSHOTTER = "registry.k8s.io/sig-storage/csi-snapshotter", SNAPSHOTTER,
    SIDECAR, [pin(29, "v8.6.0")];

    SNAPSHOT_CONTROLLER = "registry.k8s.io/sig-storage/snapshot-controller", SNAPSHOTTER,
    "the release of csi-snapshotter; SNAPSHOT_CRDS changes with it",
    [pin(29, "v8.6.0")];

    METRICS_SERVER = "registry.k8s.io/metrics-server/metrics-server", GoModule("sigs.k8s.io/metrics-server"),
    "its compatibility matrix",
    [pin(29, "v0.7.2"), pin(31, "v0.8.1"), pin(34, "v0.9.0")];

    LOAD_BALANCER_CONTROLLER = "public.ecr.aws/eks/aws-load-balancer-controller", GoModule("sigs.k8s.io/aws-load-balancer-controller/v3"),
    "the values of its chart; LOAD_BALANCER_CRDS changes with it",
    [pin(29, "v3.7.1")];

    EXTERNAL_DNS = "registry.k8s.io/external-dns/external-dns", GoModule("sigs.k8s.io/external-dns"),
    "its release",
    [pin(29, "v0.21.0")];

    NVIDIA_DEVICE_PLUGIN = "nvcr.io/nvidia/k8s-device-plugin", GoModule("github.com/NVIDIA/k8s-device-plugin"),
    "deployments/static/nvidia-device-plugin.yml in its Go module",
    [pin(29, "v0.20.2")];

    LOCAL_PATH = "docker.io/rancher/local-path-provisioner", GoModule("github.com/rancher/local-path-provisioner"),
    "its release",
    [pin(29, "v0.0.37")];

    BUSYBOX = "docker.io/library/busybox", GitTags("https://git.busybox.net/busybox", ""),
    "the image of local-path-provisioner's helper pod",
    [pin(29, "1.37.0")];
}

/// The SHA-256 of the CRDs of [`LOAD_BALANCER_CONTROLLER`], from their file in the Go module.
pub const LOAD_BALANCER_CRDS: &str = "e58313cdef2bed6d2e90eaf3b29f3281248451b3e07a7a7170bbd5b5fea39040";

/// The CRDs of [`SNAPSHOT_CONTROLLER`], each with the SHA-256 of its file in the Go module.
pub const SNAPSHOT_CRDS: [(&str, &str); 3] = [
    ("volumesnapshotclasses", "75e6565aac2c0f2949ed13ea884bbaa388cb7be576b558b709cf1168e011828d"),
    ("volumesnapshotcontents", "895a3c1e73b60f06a0deb566dd123d01bdf1b2efc5d5ff5231ff8bbcf42dafc7"),
    ("volumesnapshots", "b032116e987fb1d7d93cec7d942833adeb9d95c9bdc7e00c10b280c2fe4a6c33"),
];
