//! An account's part of the comparison: machines that there is no room for.

use kubewright::change::Change;
use kubewright::change::RunInstance;
use kubewright::cloud::Cloud;
use kubewright::observed::{Image, MachineType};

use crate::cloud_moto::life::{KEY, request};
use crate::cloud_moto::script::{Script, known};

/// The steps that both accounts have to refuse.
pub const REFUSED: [&str; 4] =
    ["a volume smaller than its snapshot", "one more than the subnet has addresses", "beyond the quota", "not on the free plan"];

/// Sets the quota of vCPUs, and whether the account is on AWS's free plan.
pub type Set<'a> = &'a dyn Fn(Option<u32>, bool);

pub async fn limits(cloud: &dyn Cloud, uid: &str, image: &Image, set: Set<'_>) -> Vec<(String, String)> {
    let mut script = Script::new(cloud, uid);
    let owned = script.owned();
    let types = cloud.machine_types(&["t3.micro".to_owned(), "t3.medium".to_owned()]).await;
    script.show("what types tell", types, |kind: &MachineType| format!("{} {} {:?}", kind.name, kind.vcpus, kind.free_plan));
    let types = cloud.machine_types(&["g4dn.12xlarge", "g4dn.xlarge", "t3.medium"].map(String::from)).await;
    script.show("the GPUs of types", types, |kind: &MachineType| format!("{} {}", kind.name, kind.nvidia_gpus));
    let vpc =
        script.make("vpc", Change::CreateVpc { ipv6: false, cidr: "10.88.0.0/16".parse().unwrap(), tags: owned.clone() }).await;
    let mut subnets = Vec::new();
    for cidr in ["10.88.0.0/28", "10.88.1.0/24"] {
        let (vpc, cidr, tags) = (known(&vpc), cidr.parse().unwrap(), owned.clone());
        subnets
            .push(script.make("subnet", Change::CreateSubnet { ipv6: None, vpc, cidr, zone: "us-east-1a".into(), tags }).await);
    }
    let group =
        Change::CreateSecurityGroup { vpc: known(&vpc), name: "one".into(), description: "one".into(), tags: owned.clone() };
    let group = script.make("group", group).await;
    let key = format!("k{uid}");
    script.make("key", Change::ImportKeyPair { name: key.clone(), public_key: KEY.into(), tags: owned.clone() }).await;
    let machine = |subnet: usize| request((&subnets[subnet], &group, &key), image, owned.clone());
    let run =
        |token: &str, request: RunInstance| Change::RunInstance { token: format!("{token}{uid}"), request: Box::new(request) };

    let small = RunInstance { volume_gib: image.volume_gib - 1, ..machine(0) };
    script.change(REFUSED[0], run("small", small)).await;
    // AWS keeps five of sixteen.
    for n in 0..11 {
        script.make("machine", run(&format!("m{n}"), machine(0))).await;
    }
    script.change(REFUSED[1], run("more", machine(0))).await;
    let scope = script.scope();
    script.list("subnets", cloud.subnets(&scope).await);

    set(Some(24), false);
    script.make("up to the quota", run("last", machine(1))).await;
    script.change(REFUSED[2], run("beyond", machine(1))).await;
    set(None, true);
    script.change(REFUSED[3], run("plan", machine(1))).await;
    script.make("on the free plan", run("free", RunInstance { machine_type: "t3.micro".into(), ..machine(1) })).await;
    set(None, false);
    script.outcomes
}
