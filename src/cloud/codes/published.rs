//! Every error code that AWS publishes for EC2 (EC2 developer guide, "Error codes for the Amazon EC2 API"), and those of the actions of Route 53
//! that are called (API reference): what each means for a run.

use super::super::ErrorClass::{self, *};
use crate::cloud::aws::classify::{Failure, classify};
use crate::cloud::calls;

/// By what a change that is answered like this comes to, with the HTTP status of each kind.
const EC2: &[(ErrorClass, u16, &str)] = &[
    (
        Credentials,
        400,
        "
    AuthFailure IncompleteSignature InvalidClientTokenId InvalidSecurity.RequestHasExpired MissingAuthenticationToken
    RequestExpired SignatureDoesNotMatch",
    ),
    // These are about the account.
    (Fatal, 400, "AccountDisabled Blocked OptInRequired PendingVerification"),
    (Denied, 403, "UnauthorizedOperation"),
    (TokenSpent, 400, "IdempotentInstanceTerminated IdempotentParameterMismatch"),
    (
        Retryable,
        400,
        "
    ConcurrentTagAccess IncorrectInstanceState IncorrectModificationState IncorrectSpotRequestState IncorrectState
    InvalidState",
    ),
    (Throttled, 503, "BandwidthLimitExceeded RequestLimitExceeded"),
    (Ambiguous, 503, "InternalError InternalFailure RetryableError ServerInternal ServiceUnavailable Unavailable"),
    (
        Capacity,
        500,
        "
    InsufficientAddressCapacity InsufficientCapacity InsufficientCapacityOnHost InsufficientFreeAddressesInSubnet
    InsufficientHostCapacity InsufficientInstanceCapacity InsufficientReservedInstanceCapacity
    InsufficientReservedInstancesCapacity InsufficientVolumeCapacity",
    ),
    (
        Quota,
        400,
        "
    ActiveVpcPeeringConnectionPerVpcLimitExceeded AddressLimitExceeded AttachmentLimitExceeded
    CapacityBlockDescribeLimitExceeded ClientVpnAuthorizationRuleLimitExceeded
    ClientVpnCertificateRevocationListLimitExceeded ClientVpnEndpointLimitExceeded ClientVpnRouteLimitExceeded
    ClientVpnTerminateConnectionsLimitExceeded ConcurrentCreateImageNoRebootLimitExceeded ConcurrentSnapshotLimitExceeded
    CustomerGatewayLimitExceeded FlowLogsLimitExceeded HostLimitExceeded InstanceLimitExceeded InternetGatewayLimitExceeded
    InvalidInterface.IpAddressLimitExceeded KeyPairLimitExceeded MaxIOPSLimitExceeded MaxSpotFleetRequestCountExceeded
    MaxSpotInstanceCountExceeded MaxTemplateLimitExceeded MaxTemplateVersionLimitExceeded NatGatewayLimitExceeded
    NetworkAclEntryLimitExceeded NetworkAclLimitExceeded NetworkInterfaceLimitExceeded
    OutstandingVpcPeeringConnectionLimitExceeded PendingSnapshotLimitExceeded PendingVpcPeeringConnectionLimitExceeded
    PlacementGroupLimitExceeded PrivateIpAddressLimitExceeded RequestResourceCountExceeded ReservedInstancesCountExceeded
    ReservedInstancesLimitExceeded ResourceCountExceeded ResourceCountLimitExceeded ResourceLimitExceeded RouteLimitExceeded
    RouteTableLimitExceeded RulesPerSecurityGroupLimitExceeded ScheduledInstanceLimitExceeded SecurityGroupLimitExceeded
    SecurityGroupsPerInstanceLimitExceeded SecurityGroupsPerInterfaceLimitExceeded SnapshotLimitExceeded SubnetLimitExceeded
    TagLimitExceeded TrafficMirrorFilterLimitExceeded TrafficMirrorFilterRuleLimitExceeded TrafficMirrorSessionLimitExceeded
    TrafficMirrorSessionsPerInterfaceLimitExceeded TrafficMirrorSessionsPerTargetLimitExceeded
    TrafficMirrorSourcesPerTargetLimitExceeded TrafficMirrorTargetLimitExceeded UpdateLimitExceeded VcpuLimitExceeded
    VolumeLimitExceeded VolumeModificationSizeLimitExceeded VpcEndpointLimitExceeded VpcLimitExceeded
    VpcPeeringConnectionsPerVpcLimitExceeded VpnConnectionLimitExceeded VpnGatewayAttachmentLimitExceeded
    VpnGatewayLimitExceeded",
    ),
    (
        Exists,
        400,
        "
    FlowLogAlreadyExists InvalidAMIName.Duplicate InvalidGroup.Duplicate InvalidKeyPair.Duplicate
    InvalidLaunchTemplateName.AlreadyExistsException
    InvalidPermission.Duplicate InvalidPlacementGroup.Duplicate InvalidSubnet.Conflict InvalidVolumeID.Duplicate
    DefaultVpcAlreadyExists NetworkAclEntryAlreadyExists Resource.AlreadyAssociated RouteAlreadyExists
    TrafficMirrorFilterRuleAlreadyExists VpcPeeringConnectionAlreadyExists",
    ),
    (
        InUse,
        400,
        "
    DependencyViolation InvalidCidr.InUse InvalidGroup.InUse InvalidIPAddress.InUse InvalidNetworkInterface.InUse
    InvalidPlacementGroup.InUse InvalidSnapshot.InUse TrafficMirrorFilterInUse VolumeInUse",
    ),
    (
        NotFound,
        400,
        "
    Gateway.NotAttached InstanceTpmEkPubNotFound InvalidAMIID.NotFound InvalidAMIID.Unavailable InvalidAddress.NotFound
    InvalidAddressID.NotFound InvalidAllocationID.NotFound InvalidAssociationID.NotFound InvalidAttachment.NotFound
    InvalidAttachmentID.NotFound InvalidBundleID.NotFound InvalidCapacityBlockOfferingIdNotFound
    InvalidCapacityReservationId.NotFound InvalidCarrierGatewayID.NotFound InvalidClientVpnActiveAssociationNotFound
    InvalidClientVpnAssociationIdNotFound InvalidClientVpnConnection.IdNotFound InvalidClientVpnConnection.UserNotFound
    InvalidClientVpnEndpointAuthorizationRuleNotFound InvalidClientVpnEndpointId.NotFound InvalidClientVpnRouteNotFound
    InvalidClientVpnSubnetId.NotFound InvalidCustomerGatewayID.NotFound InvalidDhcpOptionID.NotFound
    InvalidDhcpOptionsID.NotFound InvalidEgressOnlyInternetGatewayId.NotFound InvalidElasticGpuID.NotFound
    InvalidExportTaskID.NotFound InvalidFlowLogId.NotFound InvalidFpgaImageID.NotFound InvalidGatewayID.NotFound
    InvalidGroup.NotFound InvalidHostID.NotFound InvalidHostId.NotFound InvalidInstanceConnectEndpointId.NotFound
    InvalidInstanceEventIDNotFound InvalidInstanceID.NotFound InvalidInternetGatewayID.NotFound InvalidKeyPair.NotFound
    InvalidLaunchTemplateId.NotFound InvalidLaunchTemplateId.VersionNotFound InvalidNatGatewayID.NotFound
    InvalidNetworkAclEntry.NotFound InvalidNetworkAclID.NotFound InvalidNetworkInterface.NotFound
    InvalidNetworkInterfaceID.NotFound InvalidNetworkLoadBalancerArn.NotFound InvalidPermission.NotFound
    InvalidPrefixListID.NotFound InvalidReservationID.NotFound InvalidResourceConfigurationArn.NotFound
    InvalidRoute.NotFound InvalidRouteTableID.NotFound InvalidSecurityGroupID.NotFound InvalidSecurityGroupRuleId.NotFound
    InvalidSnapshot.NotFound InvalidSpotDatafeed.NotFound InvalidSpotFleetRequestId.NotFound
    InvalidSpotInstanceRequestID.NotFound InvalidSubnetID.NotFound InvalidSubnetId.NotFound
    InvalidTrafficMirrorFilterNotFound InvalidTrafficMirrorFilterRuleNotFound InvalidTrafficMirrorSessionNotFound
    InvalidVolume.NotFound InvalidVpcEndpoint.NotFound InvalidVpcEndpointId.NotFound InvalidVpcEndpointService.NotFound
    InvalidVpcEndpointServiceId.NotFound InvalidVpcID.NotFound InvalidVpcPeeringConnectionID.NotFound
    InvalidVpnConnectionID.NotFound InvalidVpnGatewayAttachment.NotFound InvalidVpnGatewayID.NotFound InvalidZone.NotFound
    LogDestinationNotFound NatGatewayNotFound",
    ),
    (Fatal, 400, FATAL),
];

/// Wrong, and it will stay wrong; or about things that kubewright does not have.
const FATAL: &str = "
    AsnConflict BootForVolumeTypeUnsupported BundlingInProgress CannotDelete ClientInvalidParameterValue
    ClientVpnEndpointAssociationExists CreditSpecificationUpdateInProgress CustomerKeyHasBeenRevoked
    DeclarativePoliciesAccessDeniedException DeclarativePoliciesNotEnabledException
    DefaultSubnetAlreadyExistsInAvailabilityZone DefaultVpcDoesNotExist DeleteConversionTaskError DiskImageSizeTooLarge
    DryRunOperation DuplicateSubnetsInSameZone EncryptedVolumesNotSupported ExistingVpcEndpointConnections
    FilterLimitExceeded FleetNotInModifiableState HostAlreadyCoveredByReservation InaccessibleStorageLocation
    InaccessibleStorageLocationException IncompatibleHostRequirements IncorrectStateException
    InstanceCreditSpecification.NotSupported InstanceEventStartTimeCannotChange InterfaceInUseByTrafficMirrorSession
    InterfaceInUseByTrafficMirrorTarget InvalidAMIAttributeItemValue InvalidAMIID.Malformed InvalidAMIName.Malformed
    InvalidAction InvalidAddress.Locked InvalidAddress.Malformed InvalidAffinity InvalidAutoPlacement
    InvalidAvailabilityZone InvalidBlockDeviceMapping InvalidCapacityBlockOfferingIdExpired
    InvalidCapacityBlockOfferingIdMalformed InvalidCapacityReservationId.Malformed
    InvalidCapacityReservationState.PendingActivation InvalidCharacter InvalidClientToken
    InvalidClientVpnDuplicateAssociationException InvalidClientVpnDuplicateAuthorizationRule InvalidClientVpnDuplicateRoute
    InvalidClientVpnSubnetId.DifferentAccount InvalidClientVpnSubnetId.DuplicateAz InvalidClientVpnSubnetId.OverlappingCidr
    InvalidConversionTaskId InvalidConversionTaskId.Malformed InvalidCpuCredits InvalidCpuCredits.Malformed
    InvalidCustomerGateway.DuplicateIpAddress InvalidCustomerGatewayId.Malformed InvalidCustomerGatewayState
    InvalidDeclarativePoliciesReportId.Malformed InvalidDhcpOptionsId.Malformed InvalidEgressOnlyInternetGatewayId.Malformed
    InvalidElasticGpuID.Malformed InvalidExportTaskID.Malformed InvalidFilter InvalidFormat InvalidFpgaImageID.Malformed
    InvalidGroup.Reserved InvalidGroupId.Malformed InvalidHostConfiguration InvalidHostID.Malformed InvalidHostId
    InvalidHostId.Malformed InvalidHostReservationId.Malformed InvalidHostReservationOfferingId.Malformed InvalidHostState
    InvalidID InvalidIamInstanceProfileArn.Malformed InvalidInput InvalidInstanceAttributeValue
    InvalidInstanceConnectEndpointId.Malformed InvalidInstanceCreditSpecification
    InvalidInstanceCreditSpecification.DuplicateInstanceId InvalidInstanceEventStartTime InvalidInstanceFamily
    InvalidInstanceID InvalidInstanceID.Malformed InvalidInstanceID.NotLinkable InvalidInstanceState InvalidInstanceType
    InvalidInternetGatewayId.Malformed InvalidKernelId.Malformed InvalidKey.Format InvalidKeyPair.Format
    InvalidLaunchTargets InvalidLaunchTemplateId.Malformed
    InvalidLaunchTemplateName.MalformedException InvalidLaunchTemplateName.NotFoundException InvalidManifest
    InvalidMaxResults InvalidNetworkAclId.Malformed InvalidNetworkInterfaceAttachmentId.Malformed
    InvalidNetworkInterfaceId.Malformed InvalidNetworkLoadBalancerArn.Malformed InvalidNextToken InvalidOption.Conflict
    InvalidPaginationToken InvalidParameter InvalidParameterCombination InvalidParameterDependency InvalidParameterValue
    InvalidPermission.Malformed InvalidPlacementGroup.Unknown InvalidPlacementGroupId.Malformed InvalidPolicyDocument
    InvalidPrefixListId.Malformed InvalidProductInfo InvalidPurchaseToken.Expired InvalidPurchaseToken.Malformed
    InvalidQuantity InvalidQueryParameter InvalidRamDiskId.Malformed InvalidRegion InvalidRequest
    InvalidReservationID.Malformed InvalidReservedInstancesId InvalidReservedInstancesOfferingId
    InvalidResourceConfigurationArn.Malformed InvalidResourceType.Unknown InvalidRoute.InvalidState InvalidRoute.Malformed
    InvalidRouteTableId.Malformed InvalidScheduledInstance InvalidSecurityGroupId.Malformed
    InvalidSecurityGroupRuleId.Malformed InvalidServiceName InvalidSnapshotID.Malformed InvalidSpotFleetRequestConfig
    InvalidSpotFleetRequestId.Malformed InvalidSpotInstanceRequestID.Malformed InvalidStateTransition InvalidSubnet
    InvalidSubnet.Range InvalidSubnetID.Malformed InvalidTagKey.Malformed InvalidTargetArn.Unknown InvalidTargetException
    InvalidTenancy InvalidTime InvalidTrafficMirrorTargetNoFound InvalidUserID.Malformed InvalidVolume.ZoneMismatch
    InvalidVolumeID.Malformed InvalidVolumeID.ZoneMismatch InvalidVpcEndpointId.Malformed
    InvalidVpcEndpointServiceIdId.Malformed InvalidVpcEndpointType InvalidVpcID.Malformed
    InvalidVpcPeeringConnectionId.Malformed InvalidVpcPeeringConnectionState.DnsHostnamesDisabled InvalidVpcRange
    InvalidVpcState InvalidVpnConnection.InvalidState InvalidVpnConnection.InvalidType InvalidVpnConnectionID
    InvalidVpnGatewayState LegacySecurityGroup LimitPriceExceeded LogDestinationPermissionIssue MalformedQueryString
    MaxConfigLimitExceededException MaxScheduledInstanceCapacityExceeded MissingAction MissingInput MissingParameter
    NatGatewayMalformed NetworkInterfaceNotSupported NetworkLoadBalancerNotFoundException
    NlbInUseByTrafficMirrorTargetException NoSuchVersion NonEBSInstance NotExportable OperationNotPermitted
    ReservationCapacityExceeded ReservedInstancesUnavailable Resource.AlreadyAssigned ScheduledInstanceParameterMismatch
    ScheduledInstanceSlotNotOpen ScheduledInstanceSlotUnavailable SnapshotCopyUnsupported.InterRegion
    SnapshotCreationPerVolumeRateExceeded SpotMaxPriceTooLow TagPolicyViolation TargetCapacityLimitExceededException
    TrafficMirrorTargetInUseException UnavailableHostRequirements UnfulfillableCapacity UnknownParameter
    UnknownPrincipalType.Unsupported UnknownVolumeType Unsupported UnsupportedException UnsupportedHibernationConfiguration
    UnsupportedHostConfiguration UnsupportedInstanceAttribute UnsupportedInstanceTypeOnHost UnsupportedOperation
    UnsupportedProtocol UnsupportedTenancy VPCIdNotSpecified VPCResourceNotSpecified ValidationError VolumeIOPSLimit
    VolumeTypeNotAvailableInZone ZonesMismatched";

const ROUTE_53: &[(ErrorClass, u16, &str)] = &[
    (
        Credentials,
        403,
        "ExpiredTokenException IncompleteSignature InvalidClientTokenId MissingAuthenticationToken RequestExpired",
    ),
    (Fatal, 403, "OptInRequired"),
    (Denied, 403, "AccessDeniedException NotAuthorized NotAuthorizedException"),
    (Throttled, 400, "ThrottlingException Throttling"),
    (Retryable, 400, "ConcurrentModification PriorRequestNotComplete"),
    (Ambiguous, 503, "InternalFailure ServiceUnavailable"),
    (NotFound, 404, "NoSuchChange NoSuchHostedZone VPCAssociationNotFound"),
    (NotFound, 400, "InvalidVPCId"),
    (Exists, 400, "ConflictingDomainExists"),
    (Quota, 400, "LimitsExceeded"),
    (
        Fatal,
        400,
        "
    InvalidChangeBatch InvalidDomainName InvalidInput LastVPCAssociation MalformedHttpRequestException NoSuchHealthCheck
    PublicZoneVPCAssociation UnknownOperationException ValidationError",
    ),
];

#[test]
fn every_published_code_has_its_class() {
    for (call, table, least) in [(&calls::CREATE_VPC, EC2, 417), (&calls::CHANGE_RESOURCE_RECORD_SETS, ROUTE_53, 20)] {
        let mut seen = std::collections::BTreeSet::new();
        for (class, status, codes) in table {
            for code in codes.split_whitespace() {
                assert!(seen.insert(code), "{code} twice");
                let failure = Failure { code: Some(code.to_owned()), status: Some(*status), ..Failure::default() };
                let error = classify(call, failure);
                assert_eq!(error.class, *class, "{code}");
                assert_eq!(*class == Quota, super::quota(code).is_some(), "{code}");
            }
        }
        assert!(seen.len() >= least, "{}", seen.len());
    }
}
