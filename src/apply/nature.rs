//! What a change does to an object, which decides how a lost answer is treated.

use crate::change::{Asg, Change, Elb, Iam, Ipv6};
use crate::desired::tags;

/// Which way a change goes, as far as failures are concerned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Nature {
    /// Makes an object; the same token makes the same one.
    CreateWithToken,
    /// Makes an object; a second call may make a second one.
    Create,
    Delete,
    /// Sets something to a value: may be repeated.
    Set,
}

pub(super) fn nature(change: &Change) -> Nature {
    match change {
        Change::CreateNatGateway { .. } | Change::CreateRouteTable { .. } | Change::RunInstance { .. } => Nature::CreateWithToken,
        Change::Iam { edit, .. } => match edit {
            Iam::CreateRole { .. } | Iam::CreateProfile { .. } | Iam::CreateProvider { .. } => Nature::Create,
            Iam::DeleteProvider => Nature::Delete,
            Iam::DeleteRole | Iam::DeleteProfile | Iam::DeletePolicy(_) | Iam::Detach(_) | Iam::RemoveRole(_) => Nature::Delete,
            _ => Nature::Set,
        },
        Change::Elb { edit } => match edit {
            Elb::CreateBalancer { .. } | Elb::CreateGroup { .. } => Nature::Create,
            Elb::DeleteBalancer(_) | Elb::DeleteGroup(_) | Elb::DeleteListener(_) | Elb::Deregister { .. } => Nature::Delete,
            _ => Nature::Set,
        },
        // "Not found" is the object, not the tag: it does not mean that the tag is gone.
        Change::DeleteTags { .. } => Nature::Set,
        Change::Ipv6 { edit } => match edit {
            Ipv6::CreateGateway { .. } => Nature::CreateWithToken,
            Ipv6::DeleteGateway(_) => Nature::Delete,
            Ipv6::AssignAddresses(_) => Nature::Set,
        },
        Change::Asg { edit, .. } => match edit {
            Asg::CreateTemplate { .. } | Asg::Create { .. } => Nature::Create,
            Asg::DeleteTemplate(_) | Asg::Delete | Asg::Detach { .. } => Nature::Delete,
            _ => Nature::Set,
        },
        Change::CreateVpc { .. }
        | Change::CreateSubnet { .. }
        | Change::CreateInternetGateway { .. }
        | Change::AllocateAddress { .. }
        | Change::CreateSecurityGroup { .. }
        | Change::ImportKeyPair { .. } => Nature::Create,
        Change::DeleteVpc { .. }
        | Change::DeleteSubnet { .. }
        | Change::DetachInternetGateway { .. }
        | Change::DeleteInternetGateway { .. }
        | Change::ReleaseAddress { .. }
        | Change::DeleteNatGateway { .. }
        | Change::DeleteRouteTable { .. }
        | Change::DisassociateRouteTable { .. }
        | Change::DeleteSecurityGroup { .. }
        | Change::RevokeRules { .. }
        | Change::DeleteKeyPair { .. }
        | Change::DeleteLeftover { .. }
        | Change::TerminateInstance { .. }
        | Change::DisassociateZone { .. } => Nature::Delete,
        Change::ModifyVpcAttribute { .. }
        | Change::AttachInternetGateway { .. }
        | Change::CreateRoute { .. }
        | Change::ReplaceRoute { .. }
        | Change::AssociateRouteTable { .. }
        | Change::AuthorizeRules { .. }
        | Change::AssociateProfile { .. }
        | Change::ModifySourceDestCheck { .. }
        | Change::SetPower { .. }
        | Change::RebootInstance { .. }
        | Change::AttachVolume { .. }
        | Change::DetachVolume { .. }
        | Change::GrowVolume { .. }
        | Change::SetMachineType { .. }
        | Change::PublicObject { .. }
        | Change::CreateImage { .. }
        | Change::CreateTags { .. }
        | Change::ChangeRecords { .. }
        | Change::AssociateZone { .. } => Nature::Set,
    }
}

/// Creates and deletes are announced in the state before they are sent; what merely sets a value is planned again from what is
/// observed.
pub fn needs_intent(change: &Change) -> bool {
    match nature(change) {
        Nature::CreateWithToken | Nature::Create => true,
        Nature::Delete => !matches!(
            change,
            Change::RevokeRules { .. }
                | Change::DisassociateRouteTable { .. }
                | Change::Asg { edit: Asg::Detach { .. }, .. }
                | Change::DisassociateZone { .. }
                | Change::Elb { edit: Elb::DeleteListener(_) | Elb::Deregister { .. } }
        ),
        Nature::Set => false,
    }
}

pub fn is_create(change: &Change) -> bool {
    matches!(nature(change), Nature::CreateWithToken | Nature::Create)
}

/// Puts the attempt into a create: as client token, where the call has one, and as tag.
pub fn stamp(change: &mut Change, attempt: &str) {
    match change {
        Change::CreateNatGateway { token, tags, .. }
        | Change::CreateRouteTable { token, tags, .. }
        | Change::Ipv6 { edit: Ipv6::CreateGateway { token, tags, .. } } => {
            attempt.clone_into(token);
            tags.insert(tags::ATTEMPT.into(), attempt.into());
        }
        Change::RunInstance { token, request } => {
            attempt.clone_into(token);
            request.tags.insert(tags::ATTEMPT.into(), attempt.into());
        }
        Change::CreateVpc { tags, .. }
        | Change::CreateSubnet { tags, .. }
        | Change::CreateInternetGateway { tags }
        | Change::AllocateAddress { tags }
        | Change::CreateSecurityGroup { tags, .. }
        | Change::Iam {
            edit: Iam::CreateRole { tags, .. } | Iam::CreateProfile { tags, .. } | Iam::CreateProvider { tags, .. },
            ..
        }
        | Change::Elb { edit: Elb::CreateBalancer { tags, .. } | Elb::CreateGroup { tags, .. } }
        | Change::Asg { edit: Asg::CreateTemplate { tags, .. } | Asg::Create { tags, .. }, .. }
        | Change::ImportKeyPair { tags, .. } => {
            tags.insert(tags::ATTEMPT.into(), attempt.into());
        }
        _ => {}
    }
}
