//! The user-data of an instance group's machines. Pure: the planner compares it with what instances have.

use super::scaling::programs::{Launcher, of_machine};
use super::template;
use crate::cluster::{Cluster, InstanceGroup};

/// The text that cloud-init reads, `#cloud-config`. Holds nothing secret, and is the same for every machine of a group.
pub fn user_data(cluster: &Cluster, group: &InstanceGroup) -> Result<String, String> {
    user_data_for(cluster, group, Launcher::Group)
}

/// The `#cloud-config` of a machine of this group that `launcher` launches.
pub fn user_data_for(cluster: &Cluster, group: &InstanceGroup, launcher: Launcher) -> Result<String, String> {
    // What another image does with its SSH server is its maker's business; a spec without a port of its own asks for nothing.
    let told = group.image_alias().filter(|_| cluster.ssh.port != 22);
    let values = serde_json::json!({
        "cluster": cluster.name,
        "group": group.name,
        "sshd": told.map(|_| format!("Port {}\n", cluster.ssh.port)),
        "files": of_machine(cluster, group, launcher)?,
        "has_socket": told.is_some_and(|alias| alias.has_ssh_socket()),
    });
    template::render("user-data.yaml.j2", &values)
}
