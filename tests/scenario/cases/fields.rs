//! A new field of the model has to be named here.

use std::collections::BTreeSet;

use kubewright::cluster::{
    Api, Cluster, Components, InstanceGroup, Launch, Machines, Network, NodeSettings, RollingUpdate, Ssh, Volume,
};

/// Every field of the model: a new one must be named here, and changed by a case.
pub fn keys(cluster: Cluster) -> BTreeSet<&'static str> {
    let Cluster {
        name: _,
        kubernetes: _,
        platform: _,
        network,
        api,
        ssh,
        node_ports: _,
        groups,
        tags: _,
        packages: _,
        components,
        prevent_destroy: _,
        snapshots_kept: _,
        snapshots_kept_for: _,
        etcd_volume: _,
        // `workloads.rs` changes it, with a state in a bucket.
        schedule: _,
        // `states/runner.rs` changes it, likewise.
        runner: _,
        features: _,
        addons: _,
        iam: _,
        registries: _,
        // `login.rs` changes it.
        login: _,
        // `tests/promises/edits` changes it, and every key that has no case here.
        timeout_factor: _,
        runtime_sources: _,
        releases: _,
        hooks: _,
        extras: _,
        proxy: _,
        cilium: _,
    } = cluster;
    let Components {
        containerd: _,
        api_server: _,
        controller_manager: _,
        scheduler: _,
        etcd: _,
        kubelet: _,
        kube_proxy: _,
        patches: _,
        ignore_preflight_errors: _,
        // No key of a spec.
        signed_kubelets: _,
        hardening_off: _,
        reserves_control_plane: _,
        image_repository: _,
        without_node_cidrs: _,
        events_etcd: _,
        serves_metrics: _,
        dns: _,
    } = *components;
    let Network {
        cidr: _,
        pods: _,
        services: _,
        ipv6: _,
        cni: _,
        kube_proxy: _,
        ports: _,
        topology: _,
        existing: _,
        underlay: _,
    } = network;
    // `balancer.rs` changes the last two.
    let Api { dns_zone: _, sans: _, access: _, endpoint: _, load_balancer: _, tcp_health_check: _ } = api;
    let Ssh {
        proxy_command: _,
        user: _,
        port: _,
        public_key: _,
        auth: _,
        authorized_keys: _,
        access: _,
        address: _,
        host_keys: _,
    } = ssh;
    for group in groups {
        let InstanceGroup {
            run_workloads: _,
            name: _,
            role: _,
            machines,
            ssh_user: _,
            labels: _,
            taints: _,
            rolling_update,
            settings,
            extras: _,
        } = group;
        // `hosts.rs` changes hosts, their network and their endpoint.
        let Machines::Instances { launch, count: _ } = machines else { continue };
        // `existing.rs` changes the security groups, and the keys of a VPC that exists.
        let Launch {
            zones: _,
            machine_type: _,
            image: _,
            volume,
            tags: _,
            instance_profile: _,
            metadata_hop_limit: _,
            // `scaling.rs` changes these.
            security_groups: _,
            subnets: _,
            // `spot.rs` changes this.
            spot: _,
            // `public_groups.rs` changes this.
            public: _,
        } = *launch;
        let NodeSettings {
            runtime: _,
            gpu: _,
            kubelet: _,
            kubelet_args: _,
            containerd: _,
            patches: _,
            ignore_preflight_errors: _,
        } = settings;
        let Volume { size_gib: _, kind: _, tuning: _ } = volume;
        let RollingUpdate {
            max_surge: _,
            max_unavailable: _,
            drain_timeout: _,
            on_drain_timeout: _,
            upgrade: _,
            wait_for_pods: _,
            single_replicas: _,
        } = rolling_update;
    }
    [
        "kubernetes",
        "aws.region",
        "aws.zones",
        "network.cidr",
        "network.pods",
        "network.services",
        "network.cni",
        "network.ports",
        "network.topology",
        "api.dns_zone",
        "api.sans",
        "api.access",
        "ssh.user",
        "ssh.port",
        "ssh.public_key",
        "ssh.private_key",
        "ssh.access",
        "ssh.address",
        "ssh.host_keys",
        "node_ports",
        "groups",
        "tags",
        "packages",
        "api_server",
        "controller_manager",
        "scheduler",
        "etcd",
        "kubelet",
        "kube_proxy",
        "patches",
        "ignore_preflight_errors",
        "prevent_destroy",
        "snapshots_kept",
        "features",
        "addons",
        "iam",
        "registries",
        "group.name",
        "group.role",
        "group.count",
        "group.zones",
        "group.machine_type",
        "group.image",
        "group.ssh_user",
        "group.volume",
        "group.labels",
        "group.taints",
        "group.tags",
        "group.instance_profile",
        "group.metadata_hop_limit",
        "group.rolling_update",
        "group.kubelet",
        "group.kubelet_args",
        "group.patches",
        "group.ignore_preflight_errors",
    ]
    .into()
}
