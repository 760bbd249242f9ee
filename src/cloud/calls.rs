//! Every AWS call that kubewright can make, as data: the client, its pacing and the IAM policy all read this list.
//!
//! What a policy can limit each EC2 action to is from the Service Authorization Reference ("Actions, resources, and condition
//! keys for Amazon EC2").

pub mod advisory;
mod changes;

pub use changes::of;

use crate::observed::GuestKind;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    AutoScaling,
    Ec2,
    /// Both generations of load balancers.
    Elb,
    Iam,
    Kms,
    Route53,
    S3,
    ServiceQuotas,
    Sts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Read,
    Change,
}

/// How far a least-privilege policy can limit an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grant {
    /// AWS has no resources or conditions for it, or kubewright needs it for objects without its tags; the reason.
    Everywhere(&'static str),
    /// Creates objects of these kinds, which must carry the cluster's tag in the request, in or from existing objects of those kinds.
    Creates { made: &'static [&'static str], from: &'static [&'static str] },
    /// Only objects that carry the cluster's tag.
    Owned,
    /// Tags in the create calls above, and later tags of objects that carry the cluster's tag.
    Tagging,
    /// Only the hosted zone.
    HostedZone,
    /// Only Route 53 changes, which have ids of their own.
    RecordChange,
    /// The state bucket itself.
    Bucket,
    /// Objects in the state bucket.
    Objects,
    /// In a policy of its own, for those who want the feature.
    Apart(Part),
}

/// The statements of those policies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    ReadRoles,
    Roles,
    /// What gives a role permissions, or lets somebody assume it.
    Bounded,
    Machines,
    ReadLeftovers,
    Balancers,
    Volumes,
    EtcdVolumes,
    ReadApi,
    /// What makes the API's load balancer and its target group.
    MakeApi,
    Api,
    /// What makes an egress-only gateway.
    MakeIpv6,
    Ipv6,
    Provider,
    Images,
    ReadScaling,
    /// What makes an Auto Scaling group or a launch template.
    MakeScaling,
    Scaling,
}

/// One AWS action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Call {
    pub service: Service,
    pub action: &'static str,
    pub kind: Kind,
    pub grant: Grant,
}

impl Call {
    /// `ec2:RunInstances`, as in IAM policies and in error messages.
    pub fn name(&self) -> String {
        let service = match self.service {
            Service::AutoScaling => "autoscaling",
            Service::Ec2 => "ec2",
            Service::Elb => "elasticloadbalancing",
            Service::Iam => "iam",
            Service::Kms => "kms",
            Service::Route53 => "route53",
            Service::S3 => "s3",
            Service::ServiceQuotas => "servicequotas",
            Service::Sts => "sts",
        };
        format!("{service}:{}", self.action)
    }

    pub fn is_change(&self) -> bool {
        self.kind == Kind::Change
    }
}

macro_rules! calls {
    ($($name:ident = $service:ident $kind:ident $action:literal $grant:expr;)*) => {
        $(pub static $name: Call = Call { service: Service::$service, action: $action, kind: Kind::$kind, grant: $grant };)*

        /// All of them.
        pub static CALLS: &[&Call] = &[$(&$name),*];
    };
}

/// People make this call when they log in. It is not in [`CALLS`], because no operator needs it.
pub static GET_WEB_IDENTITY_TOKEN: Call = Call {
    service: Service::Sts,
    action: "GetWebIdentityToken",
    kind: Kind::Read,
    grant: Grant::Everywhere("it has no resource"),
};

const LISTING: Grant = Grant::Everywhere("listings have no resources");
const REVOKE: Grant = Grant::Everywhere("the default group of a VPC, which is emptied, has no tags");

const fn creates(made: &'static [&'static str], from: &'static [&'static str]) -> Grant {
    Grant::Creates { made, from }
}

calls! {
    GET_CALLER_IDENTITY = Sts Read "GetCallerIdentity" Grant::Everywhere("needs no permission");

    DESCRIBE_ADDRESSES = Ec2 Read "DescribeAddresses" LISTING;
    DESCRIBE_AVAILABILITY_ZONES = Ec2 Read "DescribeAvailabilityZones" LISTING;
    DESCRIBE_DHCP_OPTIONS = Ec2 Read "DescribeDhcpOptions" LISTING;
    DESCRIBE_EGRESS_ONLY_GATEWAYS = Ec2 Read "DescribeEgressOnlyInternetGateways" LISTING;
    DESCRIBE_IMAGES = Ec2 Read "DescribeImages" LISTING;
    DESCRIBE_INSTANCES = Ec2 Read "DescribeInstances" LISTING;
    DESCRIBE_INSTANCE_STATUS = Ec2 Read "DescribeInstanceStatus" LISTING;
    DESCRIBE_INSTANCE_TYPES = Ec2 Read "DescribeInstanceTypes" LISTING;
    DESCRIBE_INSTANCE_TYPE_OFFERINGS = Ec2 Read "DescribeInstanceTypeOfferings" LISTING;
    DESCRIBE_INTERNET_GATEWAYS = Ec2 Read "DescribeInternetGateways" LISTING;
    DESCRIBE_KEY_PAIRS = Ec2 Read "DescribeKeyPairs" LISTING;
    DESCRIBE_NAT_GATEWAYS = Ec2 Read "DescribeNatGateways" LISTING;
    DESCRIBE_NETWORK_ACLS = Ec2 Read "DescribeNetworkAcls" LISTING;
    DESCRIBE_NETWORK_INTERFACES = Ec2 Read "DescribeNetworkInterfaces" LISTING;
    DESCRIBE_ROUTE_TABLES = Ec2 Read "DescribeRouteTables" LISTING;
    DESCRIBE_SECURITY_GROUPS = Ec2 Read "DescribeSecurityGroups" LISTING;
    DESCRIBE_SUBNETS = Ec2 Read "DescribeSubnets" LISTING;
    DESCRIBE_VPC_ATTRIBUTE = Ec2 Read "DescribeVpcAttribute" LISTING;
    DESCRIBE_VPC_ENDPOINTS = Ec2 Read "DescribeVpcEndpoints" LISTING;
    DESCRIBE_VPC_PEERING_CONNECTIONS = Ec2 Read "DescribeVpcPeeringConnections" LISTING;
    DESCRIBE_VPCS = Ec2 Read "DescribeVpcs" LISTING;
    DESCRIBE_VPN_GATEWAYS = Ec2 Read "DescribeVpnGateways" LISTING;
    GET_CONSOLE_OUTPUT = Ec2 Read "GetConsoleOutput" Grant::Owned;

    CREATE_VPC = Ec2 Change "CreateVpc" creates(&["vpc"], &[]);
    MODIFY_VPC_ATTRIBUTE = Ec2 Change "ModifyVpcAttribute" Grant::Owned;
    DELETE_VPC = Ec2 Change "DeleteVpc" Grant::Owned;
    CREATE_SUBNET = Ec2 Change "CreateSubnet" creates(&["subnet"], &["vpc"]);
    DELETE_SUBNET = Ec2 Change "DeleteSubnet" Grant::Owned;
    CREATE_INTERNET_GATEWAY = Ec2 Change "CreateInternetGateway" creates(&["internet-gateway"], &[]);
    ATTACH_INTERNET_GATEWAY = Ec2 Change "AttachInternetGateway" Grant::Owned;
    DETACH_INTERNET_GATEWAY = Ec2 Change "DetachInternetGateway" Grant::Owned;
    DELETE_INTERNET_GATEWAY = Ec2 Change "DeleteInternetGateway" Grant::Owned;
    CREATE_EGRESS_ONLY_GATEWAY = Ec2 Change "CreateEgressOnlyInternetGateway" Grant::Apart(Part::MakeIpv6);
    DELETE_EGRESS_ONLY_GATEWAY = Ec2 Change "DeleteEgressOnlyInternetGateway" Grant::Apart(Part::Ipv6);
    MODIFY_SUBNET_ATTRIBUTE = Ec2 Change "ModifySubnetAttribute" Grant::Apart(Part::Ipv6);
    ALLOCATE_ADDRESS = Ec2 Change "AllocateAddress" creates(&["elastic-ip"], &[]);
    RELEASE_ADDRESS = Ec2 Change "ReleaseAddress" Grant::Owned;
    CREATE_NAT_GATEWAY = Ec2 Change "CreateNatGateway" creates(&["natgateway"], &["elastic-ip", "subnet", "vpc"]);
    DELETE_NAT_GATEWAY = Ec2 Change "DeleteNatGateway" Grant::Owned;
    CREATE_ROUTE_TABLE = Ec2 Change "CreateRouteTable" creates(&["route-table"], &["vpc"]);
    DELETE_ROUTE_TABLE = Ec2 Change "DeleteRouteTable" Grant::Owned;
    CREATE_ROUTE = Ec2 Change "CreateRoute" Grant::Owned;
    REPLACE_ROUTE = Ec2 Change "ReplaceRoute" Grant::Owned;
    ASSOCIATE_ROUTE_TABLE = Ec2 Change "AssociateRouteTable" Grant::Owned;
    DISASSOCIATE_ROUTE_TABLE = Ec2 Change "DisassociateRouteTable" Grant::Owned;
    CREATE_SECURITY_GROUP = Ec2 Change "CreateSecurityGroup" creates(&["security-group"], &["vpc"]);
    DELETE_SECURITY_GROUP = Ec2 Change "DeleteSecurityGroup" Grant::Owned;
    AUTHORIZE_INGRESS = Ec2 Change "AuthorizeSecurityGroupIngress" Grant::Owned;
    AUTHORIZE_EGRESS = Ec2 Change "AuthorizeSecurityGroupEgress" Grant::Owned;
    REVOKE_INGRESS = Ec2 Change "RevokeSecurityGroupIngress" REVOKE;
    REVOKE_EGRESS = Ec2 Change "RevokeSecurityGroupEgress" REVOKE;
    IMPORT_KEY_PAIR = Ec2 Change "ImportKeyPair" creates(&["key-pair"], &[]);
    DELETE_KEY_PAIR = Ec2 Change "DeleteKeyPair" Grant::Owned;
    RUN_INSTANCES = Ec2 Change "RunInstances"
        creates(&["instance", "network-interface", "volume"], &["image", "key-pair", "security-group", "subnet"]);
    START_INSTANCES = Ec2 Change "StartInstances" Grant::Owned;
    REBOOT_INSTANCES = Ec2 Change "RebootInstances" Grant::Owned;
    STOP_INSTANCES = Ec2 Change "StopInstances" Grant::Owned;
    TERMINATE_INSTANCES = Ec2 Change "TerminateInstances" Grant::Owned;
    MODIFY_INSTANCE_ATTRIBUTE = Ec2 Change "ModifyInstanceAttribute" Grant::Owned;
    CREATE_TAGS = Ec2 Change "CreateTags" Grant::Tagging;
    DELETE_TAGS = Ec2 Change "DeleteTags" Grant::Owned;

    LIST_HOSTED_ZONES_BY_NAME = Route53 Read "ListHostedZonesByName" LISTING;
    LIST_HOSTED_ZONES_BY_VPC = Route53 Read "ListHostedZonesByVPC" LISTING;
    GET_HOSTED_ZONE = Route53 Read "GetHostedZone" Grant::HostedZone;
    LIST_RESOURCE_RECORD_SETS = Route53 Read "ListResourceRecordSets" Grant::HostedZone;
    GET_CHANGE = Route53 Read "GetChange" Grant::RecordChange;
    CHANGE_RESOURCE_RECORD_SETS = Route53 Change "ChangeResourceRecordSets" Grant::HostedZone;
    ASSOCIATE_ZONE = Route53 Change "AssociateVPCWithHostedZone" Grant::HostedZone;
    DISASSOCIATE_ZONE = Route53 Change "DisassociateVPCFromHostedZone" Grant::HostedZone;

    GET_ROLE = Iam Read "GetRole" Grant::Apart(Part::ReadRoles);
    LIST_ROLES = Iam Read "ListRoles" Grant::Apart(Part::ReadRoles);
    LIST_PROVIDERS = Iam Read "ListOpenIDConnectProviders" Grant::Apart(Part::ReadRoles);
    GET_ROLE_POLICY = Iam Read "GetRolePolicy" Grant::Apart(Part::ReadRoles);
    LIST_ROLE_POLICIES = Iam Read "ListRolePolicies" Grant::Apart(Part::ReadRoles);
    LIST_ATTACHED_ROLE_POLICIES = Iam Read "ListAttachedRolePolicies" Grant::Apart(Part::ReadRoles);
    GET_INSTANCE_PROFILE = Iam Read "GetInstanceProfile" Grant::Apart(Part::ReadRoles);
    CREATE_ROLE = Iam Change "CreateRole" Grant::Apart(Part::Bounded);
    DELETE_ROLE = Iam Change "DeleteRole" Grant::Apart(Part::Roles);
    UPDATE_ASSUME_ROLE_POLICY = Iam Change "UpdateAssumeRolePolicy" Grant::Apart(Part::Bounded);
    PUT_ROLE_PERMISSIONS_BOUNDARY = Iam Change "PutRolePermissionsBoundary" Grant::Apart(Part::Bounded);
    PUT_ROLE_POLICY = Iam Change "PutRolePolicy" Grant::Apart(Part::Bounded);
    DELETE_ROLE_POLICY = Iam Change "DeleteRolePolicy" Grant::Apart(Part::Roles);
    ATTACH_ROLE_POLICY = Iam Change "AttachRolePolicy" Grant::Apart(Part::Bounded);
    DETACH_ROLE_POLICY = Iam Change "DetachRolePolicy" Grant::Apart(Part::Roles);
    TAG_ROLE = Iam Change "TagRole" Grant::Apart(Part::Roles);
    UNTAG_ROLE = Iam Change "UntagRole" Grant::Apart(Part::Roles);
    CREATE_INSTANCE_PROFILE = Iam Change "CreateInstanceProfile" Grant::Apart(Part::Roles);
    DELETE_INSTANCE_PROFILE = Iam Change "DeleteInstanceProfile" Grant::Apart(Part::Roles);
    ADD_ROLE_TO_INSTANCE_PROFILE = Iam Change "AddRoleToInstanceProfile" Grant::Apart(Part::Roles);
    REMOVE_ROLE_FROM_INSTANCE_PROFILE = Iam Change "RemoveRoleFromInstanceProfile" Grant::Apart(Part::Roles);
    TAG_INSTANCE_PROFILE = Iam Change "TagInstanceProfile" Grant::Apart(Part::Roles);
    UNTAG_INSTANCE_PROFILE = Iam Change "UntagInstanceProfile" Grant::Apart(Part::Roles);
    GET_PROVIDER = Iam Read "GetOpenIDConnectProvider" Grant::Apart(Part::Provider);
    CREATE_PROVIDER = Iam Change "CreateOpenIDConnectProvider" Grant::Apart(Part::Provider);
    DELETE_PROVIDER = Iam Change "DeleteOpenIDConnectProvider" Grant::Apart(Part::Provider);
    TAG_PROVIDER = Iam Change "TagOpenIDConnectProvider" Grant::Apart(Part::Provider);
    UNTAG_PROVIDER = Iam Change "UntagOpenIDConnectProvider" Grant::Apart(Part::Provider);
    ASSOCIATE_IAM_INSTANCE_PROFILE = Ec2 Change "AssociateIamInstanceProfile" Grant::Apart(Part::Machines);

    DESCRIBE_LOAD_BALANCERS = Elb Read "DescribeLoadBalancers" Grant::Apart(Part::ReadLeftovers);
    DESCRIBE_LOAD_BALANCER_ATTRIBUTES = Elb Read "DescribeLoadBalancerAttributes" Grant::Apart(Part::ReadLeftovers);
    DESCRIBE_TAGS = Elb Read "DescribeTags" Grant::Apart(Part::ReadLeftovers);
    DESCRIBE_TARGET_GROUPS = Elb Read "DescribeTargetGroups" Grant::Apart(Part::ReadLeftovers);
    DESCRIBE_TARGET_HEALTH = Elb Read "DescribeTargetHealth" Grant::Apart(Part::ReadLeftovers);
    DESCRIBE_VOLUMES = Ec2 Read "DescribeVolumes" Grant::Apart(Part::ReadLeftovers);
    DESCRIBE_SNAPSHOTS = Ec2 Read "DescribeSnapshots" Grant::Apart(Part::ReadLeftovers);
    DELETE_LOAD_BALANCER = Elb Change "DeleteLoadBalancer" Grant::Apart(Part::Balancers);
    DELETE_TARGET_GROUP = Elb Change "DeleteTargetGroup" Grant::Apart(Part::Balancers);
    DELETE_VOLUME = Ec2 Change "DeleteVolume" Grant::Apart(Part::Volumes);
    ATTACH_VOLUME = Ec2 Change "AttachVolume" Grant::Apart(Part::EtcdVolumes);
    MODIFY_VOLUME = Ec2 Change "ModifyVolume" Grant::Apart(Part::EtcdVolumes);
    DETACH_VOLUME = Ec2 Change "DetachVolume" Grant::Apart(Part::EtcdVolumes);
    DELETE_SNAPSHOT = Ec2 Change "DeleteSnapshot" Grant::Apart(Part::Volumes);

    DESCRIBE_LISTENERS = Elb Read "DescribeListeners" Grant::Apart(Part::ReadApi);
    DESCRIBE_TARGET_GROUP_ATTRIBUTES = Elb Read "DescribeTargetGroupAttributes" Grant::Apart(Part::ReadApi);
    CREATE_LOAD_BALANCER = Elb Change "CreateLoadBalancer" Grant::Apart(Part::MakeApi);
    CREATE_TARGET_GROUP = Elb Change "CreateTargetGroup" Grant::Apart(Part::MakeApi);
    SET_SUBNETS = Elb Change "SetSubnets" Grant::Apart(Part::Api);
    SET_SECURITY_GROUPS = Elb Change "SetSecurityGroups" Grant::Apart(Part::Api);
    SET_IP_ADDRESS_TYPE = Elb Change "SetIpAddressType" Grant::Apart(Part::Ipv6);
    CREATE_LISTENER = Elb Change "CreateListener" Grant::Apart(Part::Api);
    DELETE_LISTENER = Elb Change "DeleteListener" Grant::Apart(Part::Api);
    MODIFY_TARGET_GROUP = Elb Change "ModifyTargetGroup" Grant::Apart(Part::Api);
    MODIFY_TARGET_GROUP_ATTRIBUTES = Elb Change "ModifyTargetGroupAttributes" Grant::Apart(Part::Api);
    REGISTER_TARGETS = Elb Change "RegisterTargets" Grant::Apart(Part::Api);
    DEREGISTER_TARGETS = Elb Change "DeregisterTargets" Grant::Apart(Part::Api);
    ADD_TAGS = Elb Change "AddTags" Grant::Apart(Part::Api);
    REMOVE_TAGS = Elb Change "RemoveTags" Grant::Apart(Part::Api);

    DESCRIBE_AUTO_SCALING_GROUPS = AutoScaling Read "DescribeAutoScalingGroups" Grant::Apart(Part::ReadScaling);
    DESCRIBE_SCALING_ACTIVITIES = AutoScaling Read "DescribeScalingActivities" Grant::Apart(Part::ReadScaling);
    DESCRIBE_LAUNCH_TEMPLATES = Ec2 Read "DescribeLaunchTemplates" Grant::Apart(Part::ReadScaling);
    DESCRIBE_KEY = Kms Read "DescribeKey" Grant::Apart(Part::ReadScaling);
    GET_KEY_POLICY = Kms Read "GetKeyPolicy" Grant::Apart(Part::ReadScaling);
    LIST_GRANTS = Kms Read "ListGrants" Grant::Apart(Part::ReadScaling);
    GET_DEFAULT_EBS_KEY = Ec2 Read "GetEbsDefaultKmsKeyId" Grant::Apart(Part::ReadScaling);
    GET_FEDERATION_INFO = Iam Read "GetOutboundWebIdentityFederationInfo" Grant::Apart(Part::ReadScaling);
    CREATE_IMAGE = Ec2 Change "CreateImage" Grant::Apart(Part::Images);
    CREATE_LAUNCH_TEMPLATE = Ec2 Change "CreateLaunchTemplate" Grant::Apart(Part::MakeScaling);
    CREATE_AUTO_SCALING_GROUP = AutoScaling Change "CreateAutoScalingGroup" Grant::Apart(Part::MakeScaling);
    DELETE_LAUNCH_TEMPLATE = Ec2 Change "DeleteLaunchTemplate" Grant::Apart(Part::Scaling);
    UPDATE_AUTO_SCALING_GROUP = AutoScaling Change "UpdateAutoScalingGroup" Grant::Apart(Part::Scaling);
    SET_DESIRED_CAPACITY = AutoScaling Change "SetDesiredCapacity" Grant::Apart(Part::Scaling);
    DELETE_AUTO_SCALING_GROUP = AutoScaling Change "DeleteAutoScalingGroup" Grant::Apart(Part::Scaling);
    SUSPEND_PROCESSES = AutoScaling Change "SuspendProcesses" Grant::Apart(Part::Scaling);
    RESUME_PROCESSES = AutoScaling Change "ResumeProcesses" Grant::Apart(Part::Scaling);
    DETACH_INSTANCES = AutoScaling Change "DetachInstances" Grant::Apart(Part::Scaling);
    TAG_SCALING_GROUP = AutoScaling Change "CreateOrUpdateTags" Grant::Apart(Part::Scaling);
    UNTAG_SCALING_GROUP = AutoScaling Change "DeleteTags" Grant::Apart(Part::Scaling);

    S3_LIST_BUCKET = S3 Read "ListBucket" Grant::Bucket;
    S3_GET_OBJECT = S3 Read "GetObject" Grant::Objects;
    S3_LIST_BUCKET_VERSIONS = S3 Read "ListBucketVersions" Grant::Bucket;
    S3_GET_BUCKET_VERSIONING = S3 Read "GetBucketVersioning" Grant::Bucket;
    S3_GET_OBJECT_VERSION = S3 Read "GetObjectVersion" Grant::Objects;
    S3_PUT_OBJECT = S3 Change "PutObject" Grant::Objects;
    S3_DELETE_OBJECT = S3 Change "DeleteObject" Grant::Objects;
}

/// For writing a first spec, and for the check of the boundary. Both do without it, so [`CALLS`] does not list it.
pub static GET_POLICY: Call =
    Call { service: Service::Iam, action: "GetPolicy", kind: Kind::Read, grant: Grant::Apart(Part::ReadRoles) };

/// Reads that commands do without ([`super::optional`]), each with what nobody knows then. A policy that was enough for a command stays
/// enough: what a later version reads besides has its line here.
pub static OPTIONAL: &[(&Call, &str)] = &[
    (&DESCRIBE_INSTANCE_STATUS, "running machines that do not respond are not detected"),
    (&GET_HOSTED_ZONE, "whether the hosted zone is delegated is not known"),
    (&DESCRIBE_DHCP_OPTIONS, "which DNS servers the machines will ask is not known"),
    (&LIST_HOSTED_ZONES_BY_VPC, "whether a private hosted zone hides the API's name is not known"),
    (&GET_DEFAULT_EBS_KEY, "whether Auto Scaling groups may use the account's default KMS key for EBS is not known"),
    (&LIST_ROLES, WITHOUT_STATE),
    (&LIST_PROVIDERS, WITHOUT_STATE),
    (&DESCRIBE_NETWORK_INTERFACES, IN_THE_WAY),
    (&DESCRIBE_VPC_ENDPOINTS, IN_THE_WAY),
    (&DESCRIBE_VPC_PEERING_CONNECTIONS, IN_THE_WAY),
    (&DESCRIBE_VPN_GATEWAYS, IN_THE_WAY),
    (&DESCRIBE_EGRESS_ONLY_GATEWAYS, IN_THE_WAY),
    (&DESCRIBE_NETWORK_ACLS, IN_THE_WAY),
];

const WITHOUT_STATE: &str = "roles of pods and the OIDC provider are not found without a state, and may remain";
const IN_THE_WAY: &str = "some resources that block the deletion of the VPC may not be shown";

/// The listing of what others put into a VPC.
pub fn of_guests(kind: GuestKind) -> &'static Call {
    match kind {
        GuestKind::Endpoint => &DESCRIBE_VPC_ENDPOINTS,
        GuestKind::Peering => &DESCRIBE_VPC_PEERING_CONNECTIONS,
        GuestKind::VpnGateway => &DESCRIBE_VPN_GATEWAYS,
        GuestKind::EgressOnlyGateway => &DESCRIBE_EGRESS_ONLY_GATEWAYS,
        GuestKind::NetworkAcl => &DESCRIBE_NETWORK_ACLS,
    }
}
