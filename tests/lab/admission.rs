//! Whom a real API server takes for the machine of an Auto Scaling group, and whom not.

use std::time::{Duration, Instant};

use crate::lab::scaling::{aws, of_node, plane, ready};
use crate::support::cluster::{Cluster, Done};
use crate::support::machine::Machine;

/// Runs Python beside the programs that kubewright has put on a machine.
fn python(machine: &Machine, program: &str) -> String {
    let unit = "systemd-run --quiet --pipe --wait --working-directory=/usr/local/lib/kubewright/scaling";
    machine.sh(&format!("{unit} python3 -B - <<'END'\n{program}\nEND"))
}

fn token(machine: &Machine, audience: &str, seconds: u32) -> String {
    let fields = format!("{{'Audience.member.1': '{audience}', 'SigningAlgorithm': 'RS256', 'DurationSeconds': '{seconds}'}}");
    python(
        machine,
        &format!(
            "import aws; print(aws.call('us-east-1', 'sts', 'GetWebIdentityToken', {fields}).findtext('.//{{*}}WebIdentityToken'))"
        ),
    )
}

/// kubectl with a token in place of the administrator's certificate.
pub fn as_token(cluster: &Cluster<'_>, token: &str, words: &[&str]) -> Done {
    cluster.kubectl(&["config", "set-credentials", "bearer", "--token", token.trim()]);
    cluster.try_kubectl(&[&["--user=bearer"], words].concat())
}

/// A token of the workers' role that no instance has asked for.
fn assumed(cluster: &Cluster<'_>, audience: &str) -> String {
    let role = aws(cluster.lab, &["iam", "list-roles", "--query=Roles[?starts_with(RoleName, 'node.')].Arn"]);
    let query = "--query=Credentials.[AccessKeyId,SecretAccessKey,SessionToken]";
    let keys = aws(cluster.lab, &["sts", "assume-role", "--role-session-name=i-0123456789abcdef0", "--role-arn", &role, query]);
    let names = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
    let env: Vec<String> = names.iter().zip(keys.split_whitespace()).map(|(name, value)| format!("{name}={value}")).collect();
    let ask = "aws sts get-web-identity-token --signing-algorithm=RS256 --query=WebIdentityToken --output=text --audience";
    let words = ["env"].into_iter().chain(env.iter().map(String::as_str)).chain(ask.split(' ')).chain([audience]);
    Done::of(cluster.lab.exec(&words.collect::<Vec<_>>())).expect(0).out
}

/// A token of an instance with the workers' role in another VPC.
fn from_elsewhere(cluster: &Cluster<'_>, like: &Machine, audience: &str) -> String {
    let lab = cluster.lab;
    let vpc = aws(lab, &["ec2", "create-vpc", "--cidr-block=10.77.0.0/16", "--query=Vpc.VpcId"]);
    let subnet = aws(lab, &["ec2", "create-subnet", "--vpc-id", &vpc, "--cidr-block=10.77.0.0/24", "--query=Subnet.SubnetId"]);
    let query = "--query=Reservations[0].Instances[0].[ImageId,IamInstanceProfile.Arn]";
    let seen = aws(lab, &["ec2", "describe-instances", "--instance-ids", &like.instance, query]);
    let (image, profile) = seen.split_once('\t').expect("two fields");
    let profile = format!("--iam-instance-profile=Name={}", profile.rsplit('/').next().expect("a name"));
    let launch = ["ec2", "run-instances", "--instance-type=t3.medium", "--query=Instances[0].InstanceId", &profile];
    let id = aws(lab, &[&launch[..], &["--image-id", image, "--subnet-id", &subnet]].concat());
    aws(lab, &["ec2", "wait", "instance-running", "--instance-ids", &id]);
    let machine = of_node(lab, &id);
    let program = include_str!("../../templates/scaling/aws.py");
    machine.sh(&format!(
        "mkdir -p /usr/local/lib/kubewright/scaling; cat >/usr/local/lib/kubewright/scaling/aws.py <<'END'\n{program}END"
    ));
    let token = token(&machine, audience, 300);
    aws(lab, &["ec2", "terminate-instances", "--instance-ids", &id]);
    aws(lab, &["ec2", "wait", "instance-terminated", "--instance-ids", &id]);
    aws(lab, &["ec2", "delete-subnet", "--subnet-id", &subnet]);
    aws(lab, &["ec2", "delete-vpc", "--vpc-id", &vpc]);
    token
}

/// A token that the machine's role may not ask for, and is allowed to meanwhile.
fn beyond_policy(cluster: &Cluster<'_>, role: &str, machine: &Machine, audience: &str, seconds: u32) -> String {
    let query = format!("--query=Roles[?starts_with(RoleName, '{role}.')].RoleName");
    let role = aws(cluster.lab, &["iam", "list-roles", &query]);
    let policy = r#"{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sts:*", "Resource": "*"}]}"#;
    aws(cluster.lab, &["iam", "put-role-policy", "--policy-name=test", "--role-name", &role, "--policy-document", policy]);
    let token = token(machine, audience, seconds);
    aws(cluster.lab, &["iam", "delete-role-policy", "--policy-name=test", "--role-name", &role]);
    token
}

pub fn refuses_other_tokens(cluster: &Cluster<'_>) {
    let (worker, plane) = (of_node(cluster.lab, &ready(cluster, "nodes")[0]), plane(cluster.lab));
    let audience = format!("kubewright:{}", cluster.name);
    let (short, issued, good) = (token(&worker, &audience, 60), Instant::now(), token(&worker, &audience, 300));
    as_token(cluster, &good, &["auth", "whoami"]).expect(0).says(&[&format!("system:node:{}", worker.instance)]);
    let label = as_token(cluster, &good, &["label", "node", &plane.instance, "taken=yes"]);
    label.expect(1).says(&["Forbidden"]);
    let wrong = [
        ("another role", beyond_policy(cluster, "control-plane", &plane, &audience, 300)),
        ("another audience", beyond_policy(cluster, "node", &worker, "kubewright:other", 300)),
        ("a life of an hour", beyond_policy(cluster, "node", &worker, &audience, 3600)),
        ("no instance", assumed(cluster, &audience)),
        ("another VPC", from_elsewhere(cluster, &worker, &audience)),
        ("expired", short),
    ];
    std::thread::sleep(Duration::from_secs(62).saturating_sub(issued.elapsed()));
    for (what, token) in wrong {
        let done = as_token(cluster, &token, &["auth", "whoami"]);
        assert!(done.err.contains("Unauthorized"), "{what}: {done:?}");
    }
    assert_eq!(
        python(&worker, include_str!("forged.py")),
        "refused: another Node's certificate\nrefused: changed bootstrap data\n"
    );
}

pub fn approves_in_batches(cluster: &Cluster<'_>) {
    let said = python(&plane(cluster.lab), include_str!("approvals.py"));
    println!("{said}");
    assert!(said.starts_with("500 of 502 "), "{said}");
    cluster.kubectl(&["delete", "--raw", "/apis/certificates.k8s.io/v1/certificatesigningrequests?labelSelector=batch"]);
}
