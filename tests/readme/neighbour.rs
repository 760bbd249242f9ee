//! The exported policies of a cluster with every feature, to which `lab iam check` puts the requests of all others.

use kubewright::cli::spec_files::{self, OwnFiles, WithAnyKey};
use kubewright::cloud::permissions::tailored::Needs;
use kubewright::cluster::Bucket;
use kubewright::desired::pod_roles;
use serde_json::Value;

use super::{read, root};

const FILE: &str = "lab/simulator/neighbour.json";

/// `KUBEWRIGHT_WRITE=1 ./test readme -- iam` writes it.
pub fn check() -> Result<(), String> {
    let path = root().join("clusters/production.toml");
    let text = read(&path).replace("prod.k8s.example.com", "k8s.example.com").replace("apps.k8s.example.com", "apps.example.org");
    let text = text.replace("example-issuers/prod", "neighbour/issuer").replace("nat = ", "ipv6 = {}\nnat = ");
    let text = text.replace("dns_zone = \"k8s.example.com\"", "dns_zone = \"example.com\"");
    let here = kubewright::run::Here { home: Some(root().into()), ..Default::default() };
    let loaded = spec_files::check(&path, text.as_bytes(), &WithAnyKey(OwnFiles::new(&here)));
    let cluster = loaded.map_err(|problems| problems.render(120, false))?.cluster;
    let state = Bucket { name: "kubewright-lab".into(), prefix: String::new(), kms_key: None };
    let needs = Needs {
        cluster: &cluster,
        state: Some(&state),
        existing: Default::default(),
        domains: cluster.features.external_dns.clone(),
        passed_roles: &[],
        had_etcd_volumes: true,
        lists_clusters: false,
    };
    let driver =
        pod_roles::permissions(&cluster, "kube-system/ebs-csi-controller", "uid", "aws", "").and_then(|role| role.policy);
    let of_roles = [("boundary", needs.boundary()), ("ebs-csi-controller", driver)].map(|(kind, policy)| (kind, policy.unwrap()));
    let list = |(kind, policy): (&str, Value)| {
        let statements = Vec::from_iter(policy["Statement"].as_array().unwrap().iter().map(|one| format!("    {one}")));
        format!("  {kind:?}: [\n{}\n  ]", statements.join(",\n"))
    };
    let wanted = format!("{{\n{}\n}}\n", Vec::from_iter(needs.policies().into_iter().chain(of_roles).map(list)).join(",\n"));
    if std::env::var_os("KUBEWRIGHT_WRITE").is_some() {
        std::fs::write(root().join(FILE), &wanted).map_err(|error| error.to_string())?;
    }
    if read(FILE) == wanted { Ok(()) } else { Err(format!("{FILE} is out of date; KUBEWRIGHT_WRITE=1 writes it")) }
}
