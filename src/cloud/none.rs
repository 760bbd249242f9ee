//! The account of a cluster on hosts: it holds nothing, and nobody is called.

use super::*;

pub struct NoAccount;

macro_rules! empty {
    ($($name:ident($($arguments:tt)*) -> $answer:ty;)*) => {
        #[async_trait]
        impl Cloud for NoAccount {
            $(async fn $name(&self, $($arguments)*) -> Result<$answer, CloudError> {
                Ok(Default::default())
            })*

            async fn change(&self, change: &Change) -> Result<Changed, CloudError> {
                let (code, message) = ("no account".into(), "a cluster on hosts has none".into());
                Err(CloudError { class: ErrorClass::Fatal, action: change.action().into(), code, message, request_id: None })
            }

            fn region(&self) -> String {
                String::new()
            }

            fn calls(&self) -> Calls {
                Calls::default()
            }
        }
    };
}

empty! {
    account() -> Account;
    account_plan() -> crate::observed::AccountPlan;
    vpcs(_: &Scope) -> Vec<Vpc>;
    subnets(_: &Scope) -> Vec<Subnet>;
    internet_gateways(_: &Scope) -> Vec<InternetGateway>;
    egress_only_gateways(_: &Scope) -> Vec<InternetGateway>;
    nat_gateways(_: &Scope) -> Vec<NatGateway>;
    addresses(_: &Scope) -> Vec<Address>;
    route_tables(_: &Scope) -> Vec<RouteTable>;
    security_groups(_: &Scope) -> Vec<SecurityGroup>;
    key_pairs(_: &Scope) -> Vec<KeyPair>;
    instances(_: &Scope) -> Vec<Instance>;
    retirements() -> BTreeMap<String, String>;
    unreachable() -> BTreeMap<String, String>;
    hosted_zone_names() -> BTreeMap<String, String>;
    hosted_zones(_: &str) -> Vec<HostedZone>;
    records(_: &str, _: &str) -> Vec<RecordSet>;
    records_in_sync(_: &str) -> bool;
    zones() -> Vec<String>;
    machine_types(_: &[String]) -> Vec<MachineType>;
    images_by_id(_: &[String]) -> Vec<Image>;
    images_by_name(_: &str, _: &[String]) -> Vec<Image>;
    console_output(_: &str) -> Option<String>;
    network_interfaces(_: &str) -> Vec<NetworkInterface>;
    guests(_: GuestKind, _: &str) -> Vec<Guest>;
    resolves(_: &str) -> bool;
    vpc_dns(_: &str) -> crate::observed::VpcDns;
    role(_: &str) -> Option<IamRole>;
    has_policy(_: &str) -> bool;
    profile(_: &str) -> Option<InstanceProfile>;
    load_balancer(_: &str) -> Option<LoadBalancer>;
    target_group(_: &str) -> Option<TargetGroup>;
    targets(_: &str) -> Vec<Target>;
    balancers(_: &str, _: &str) -> Vec<Balancer>;
    is_protected(_: &str) -> bool;
    etcd_volumes(_: &str) -> Vec<crate::observed::EtcdVolume>;
    claimed(_: &str) -> Vec<Claimed>;
    scaling_groups(_: &Scope) -> Vec<ScalingGroup>;
    launch_templates(_: &Scope) -> Vec<LaunchTemplate>;
    activities(_: &str) -> Vec<Activity>;
    role_names() -> Vec<String>;
    provider_arns() -> Vec<String>;
    provider(_: &str) -> Option<crate::observed::OidcProvider>;
    public_object(_: &str, _: &str) -> Option<String>;
    kms_key(_: &str) -> Option<crate::observed::KmsKey>;
    default_ebs_key() -> Option<String>;
    token_issuer() -> Option<String>;
}
