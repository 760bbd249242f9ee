//! `create cluster` from kops's flags.

use crate::scenario::desk::Desk;
use crate::support::beside::their_network;

#[tokio::test(start_paused = true)]
async fn a_name_and_a_zone_give_a_cluster_that_only_its_creator_reaches() {
    let desk = Desk::new();
    let before = desk.world.everything().await;
    let _ = desk.run("create cluster dev --zones us-east-1a").await.expect(0).says(&[
        "from 198.51.100.7",
        "id_ed25519.pub",
        "1a --yes",
    ]);
    let printed = desk.run("create cluster dev --zones us-east-1a --dry-run -o toml").await.expect(0).out;
    assert_eq!((desk.world.everything().await, desk.file("dev.toml")), (before, None));
    let _ = desk.run("create cluster dev --zones us-east-1a --yes").await.expect(0).says(&["2 of 2 nodes joined"]);
    assert_eq!(desk.file("dev.toml").unwrap(), printed);
    assert!(
        printed.lines().count() < 45 && printed.matches("198.51.100.7/32").count() == 2 && !printed.contains("0.0.0.0"),
        "{printed}"
    );
    let file = desk.world.home.path().join("dev.toml");
    let _ = desk.run(&format!("update -f {} --detailed-exitcode", file.display())).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn each_flag_reaches_the_spec_and_gives_a_clean_plan() {
    let desk = Desk::new();
    let vpc = their_network(&desk.world.cloud);
    for (flags, line) in [
        ("", "dns_zone = \"k8s.example.com\""),
        ("--dns none", "access = "),
        ("--node-count 5 --node-size t3.large", "count = 5\nmachine_type = \"t3.large\""),
        ("--master-zones us-east-1a,us-east-1b,us-east-1c --master-size t3.large", "count = 3\nmachine_type = \"t3.large\""),
        ("--master-count 3 --control-plane-volume-size 50", "volume = { size_gib = 50 }"),
        ("--topology Private --bastion=true", "role = \"bastion\""),
        ("--image 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20250101", "image = \"ubuntu-24.04\""),
        ("--kubernetes-version v1.33 --cloud aws --authorization RBAC -v 10", "kubernetes = \"1.33."),
        ("--networking calico --network-cidr 192.168.0.0/16", "pods = \"100.96.0.0/11\""),
        (&format!("--vpc {vpc} --dns none"), "cidr = \"10.50.192.0/18\""),
        ("--admin-access 10.0.0.0/8 --ssh-access 10.1.0.0/16", "access = [\"10.1.0.0/16\"]"),
        ("--cloud-labels Team=a,cost.center=\"7\"", "\"cost.center\" = \"7\""),
        ("--api-loadbalancer-type Internal", "load_balancer = \"internal\""),
        ("--discovery-store s3://issuers/", "pod_roles = true"),
        ("--node-size t3.medium,t3.large", "scale = { min = 2, max = 2 }"),
        ("--set cluster.spec.kubeProxy.enabled=false", "kube_proxy = false"),
        ("--set spec.cloudProvider.aws.loadBalancerController.enabled=true", "load_balancer_controller = true"),
        ("--set spec.externalDNS.provider=external-dns", "external_dns = [\"k8s.example.com\"]"),
        ("--set spec.kubeDNS.upstreamNameservers=9.9.9.9,1.1.1.1", "[\"9.9.9.9\", \"1.1.1.1\"]"),
        ("--set spec.clusterAutoscaler.enabled=true --set spec.clusterAutoscaler.expander=random", "expander = \"random\""),
        ("--set iam.issuer=s3://issuers/a", "issuer = \"s3://issuers/a\""),
        ("--set kubelet.maxPods=60 --unset features.volumes", "[kubelet]\nmaxPods = 60"),
    ] {
        let command = format!("create cluster --name a.k8s.example.com --zones us-east-1a,us-east-1b {flags}");
        let spec = desk.run(&format!("{} --dry-run", command.trim())).await.expect(0).out;
        assert!(spec.contains(line), "{flags}\n{spec}");
        let _ = desk.run(command.trim()).await.expect(0);
    }
}

#[tokio::test(start_paused = true)]
async fn what_cannot_work_is_refused_by_name_and_leaves_no_file() {
    let mut desk = Desk::new();
    for (flags, code, says) in [
        ("--zones us-east-1", 64, "such as us-east-1a"),
        ("--target terraform", 64, "`export terraform`"),
        ("--set spec.kubeDNS.nodeLocalDNS.enabled=true", 64, "no node-local DNS"),
        ("--set spec.sshAccess=10.0.0.0/8", 64, "use a flag"),
        ("--networking weave", 64, "use cilium"),
        ("--kubernetes-version 1.8.7", 64, "1.29 to"),
        ("--image amazon/al2023", 64, "no alias"),
        ("--bastion", 64, "--topology private"),
        ("--cloud gce", 64, "aws"),
        ("-f dev.toml --node-count 2", 64, "use --set instead"),
        ("--master-count 2", 3, "dev.toml"),
        ("--node-size t9.none", 5, "t9.none"),
        ("--vpc vpc-0123abcd", 5, "there is no VPC"),
    ] {
        let _ = desk.run(&format!("create cluster dev {flags} --yes")).await.expect(code).says(&[says]);
        assert_eq!(desk.file("dev.toml"), None, "{flags}");
    }
    std::fs::write(desk.world.home.path().join("dev.toml"), "mine").unwrap();
    let _ = desk.run("create cluster dev --yes").await.expect(1).says(&["dev.toml exists"]);
    assert_eq!((desk.file("dev.toml").as_deref(), desk.world.dump().await.len()), (Some("mine"), 0));
    desk.address = None;
    let _ = desk.run("create cluster other").await.expect(1).says(&["--admin-access"]);
}

#[tokio::test]
async fn a_key_is_generated_only_by_yes() {
    let mut desk = Desk::new();
    // A public key alone logs nobody in.
    desk.variables.clear();
    let _ = desk.run("create cluster dev").await.expect(0).says(&["you have none"]);
    assert_eq!(desk.file(".ssh/kubewright_ed25519"), None);
    std::fs::write(desk.world.home.path().join("dev.toml"), "stops the run before it waits").unwrap();
    let _ = desk.run("create cluster dev --yes").await.expect(1).says(&["dev.toml exists"]);
    let _ = desk
        .run("create cluster dev --dry-run")
        .await
        .expect(0)
        .says(&["private_key = \"~/.ssh/kubewright_ed25519\""])
        .silent_about("you have none");
}

#[tokio::test(start_paused = true)]
async fn the_variable_of_kops_gets_a_hint_until_a_store_is_chosen() {
    let mut desk = Desk::new();
    desk.variables.insert("KOPS_STATE_STORE", "s3://acme-kops");
    let _ = desk.run("get clusters").await.expect(0).says(&["export KUBEWRIGHT_STATE=s3://acme-kops/kubewright"]);
    let _ = desk.run("get clusters --state file://state").await.expect(0).silent_about("KOPS");
}

#[tokio::test(start_paused = true)]
async fn an_account_on_the_free_plan_gets_a_type_that_it_can_launch() {
    let desk = Desk::new();
    desk.world.cloud.set_options(|options| options.free_plan = true);
    let _ = desk.run("create cluster dev --yes").await.expect(0).says(&["c7i-flex.large, since"]).silent_about("cannot run");

    let desk = Desk::new();
    desk.world.cloud.set_options(|options| (options.free_plan, options.hides_plan) = (true, true));
    let _ = desk.run("create cluster dev --yes").await.expect(1).says(&["c7i-flex.large", "apply that spec"]);
    let file = desk.world.spec(&desk.file("dev.toml").unwrap().replace("t3.medium", "c7i-flex.large"));
    let _ = desk.run(&format!("update -f {file} --yes")).await.expect(0).says(&["2 of 2 nodes joined"]);
}
