//! kops needs no SSH, so its private clusters often have no way in.

use serde_json::{Value, json};

use super::{Import, Kind};
use crate::cluster::ProxyCommand;
use crate::spec::Draft;

pub(super) const PUBLIC_BASTION: &str = "the bastion has a public address instead of a load balancer";

/// What the user has asked for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SshRoute {
    Bastion,
    Tunnel,
}

pub fn build_bastion(zone: Option<&str>) -> Value {
    json!({"name": "bastion", "role": "bastion", "count": 1, "zones": [zone], "machine_type": "t3.micro"})
}

/// SSH goes through Session Manager, and the machines' roles allow its agent. No port has to be open for it.
pub fn add_tunnel(draft: &mut Draft) {
    draft.remove("ssh", "access");
    draft.set("ssh.proxy_command", ProxyCommand::SESSION_MANAGER);
    for key in ["iam.control_plane_statements", "iam.node_statements"] {
        let mut statements = draft.get(key).and_then(Value::as_array).cloned().unwrap_or_default();
        statements
            .push(json!({"Effect": "Allow", "Action": ["ssm:UpdateInstanceInformation", "ssmmessages:*"], "Resource": "*"}));
        draft.set(key, statements);
    }
}

/// Without a flag, Session Manager is used only if the roles of all machines allow it already.
pub(super) fn choose_route(import: &mut Import, asked: Option<SshRoute>, is_private: bool) {
    let mut groups = import.list("instance_group").to_vec();
    let has_bastion = groups.iter().any(|group| group["role"] == "bastion");
    let is_ssm = |arn: &Value| arn.as_str().is_some_and(|arn| arn.ends_with(":aws:policy/AmazonSSMManagedInstanceCore"));
    let allows_ssm = ["iam.control_plane_policies", "iam.node_policies"].iter().all(|key| import.list(key).iter().any(is_ssm));
    match asked {
        Some(SshRoute::Tunnel) => {
            groups.retain(|group| group["role"] != "bastion");
            for note in import.notes.iter_mut().filter(|note| note.text == PUBLIC_BASTION) {
                note.text = "the bastion is left out, because the tunnel needs none".into();
            }
            add_tunnel(&mut import.draft);
            import.notes.retain(|note| note.field != "sshAccess");
            import.differs("sshAccess", "it is left out, because the tunnel needs no open port");
            note_tunnel(import, &groups);
        }
        Some(SshRoute::Bastion) if !is_private => import.differs("SSH", "all machines are public, so no bastion was added"),
        _ if has_bastion || !is_private => {}
        Some(SshRoute::Bastion) => groups.push(build_bastion(import.list("aws.zones").first().and_then(Value::as_str))),
        None if allows_ssm => {
            import.draft.set("ssh.proxy_command", ProxyCommand::SESSION_MANAGER);
            note_tunnel(import, &groups);
        }
        None => {
            let text = "kubewright needs SSH to the private addresses: import again with --bastion or --tunnel, or use a VPN";
            import.note_general(Kind::Missing, "SSH", text);
        }
    }
    import.draft.set("instance_group", groups);
}

fn note_tunnel(import: &mut Import, groups: &[Value]) {
    import.differs(
        "SSH",
        "it goes through Session Manager, without a bastion; docs/ssh.md has the plugin and the permissions that you need",
    );
    for group in groups {
        let [name, image] = ["name", "image"].map(|key| group[key].as_str().unwrap_or_default());
        if !image.starts_with("ubuntu") && !image.starts_with("amazon") {
            import.note_general(
                Kind::Missing,
                "SSH",
                &format!("the image of {name} may lack the SSM agent, which ubuntu-24.04 has"),
            );
        }
        if group["instance_profile"].is_string() {
            import.note_general(Kind::Missing, "SSH", &format!("the instance profile of {name} has to allow the SSM agent"));
        }
    }
}
