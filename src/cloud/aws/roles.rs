//! IAM roles, instance profiles and OIDC providers.

use aws_sdk_iam::Client;
use aws_sdk_iam::types::Tag;
use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::pages::pages;
use super::send::{Repeat, send, set};
use super::{AwsCloud, Result, hollow, made};
use crate::change::{Changed, Iam, Tags};
use crate::cloud::calls::{self, Call};
use crate::cloud::optional::if_there;
use crate::cluster::pod_roles::Issuer;
use crate::desired::roles::{PATH, POLICY};
use crate::observed::{IamRole, InstanceProfile, OidcProvider};

impl AwsCloud {
    pub(super) async fn get_role(&self, name: &str) -> Result<Option<IamRole>> {
        if_there(self.whole_role(&Client::new(&self.sdk), name).await)
    }

    async fn whole_role(&self, iam: &Client, name: &str) -> Result<IamRole> {
        let answer = send(&self.pace, &calls::GET_ROLE, Repeat::Harmless, || iam.get_role().role_name(name).send()).await?;
        let role = answer.role().ok_or_else(|| hollow(&calls::GET_ROLE, "role"))?;
        let inline = |marker| iam.list_role_policies().role_name(name).set_marker(marker).send();
        let managed = |marker| iam.list_attached_role_policies().role_name(name).set_marker(marker).send();
        let own = || iam.get_role_policy().role_name(name).policy_name(POLICY).send();
        let (inline, managed, own) = futures::try_join!(
            pages(&self.pace, &calls::LIST_ROLE_POLICIES, inline, |page| page.marker()),
            pages(&self.pace, &calls::LIST_ATTACHED_ROLE_POLICIES, managed, |page| page.marker()),
            async { if_there(send(&self.pace, &calls::GET_ROLE_POLICY, Repeat::Harmless, own).await) },
        )?;
        Ok(IamRole {
            id: role.role_id().to_owned(),
            name: name.to_owned(),
            trust: document(role.assume_role_policy_document().unwrap_or_default()),
            boundary: role.permissions_boundary().and_then(|boundary| boundary.permissions_boundary_arn.clone()),
            inline: inline.into_iter().flat_map(|page| page.policy_names).collect(),
            policy: own.map(|own| document(own.policy_document())),
            managed: managed.iter().flat_map(|page| page.attached_policies()).filter_map(|one| one.policy_arn.clone()).collect(),
            tags: seen_tags(role.tags()),
        })
    }

    pub(super) async fn get_profile(&self, name: &str) -> Result<Option<InstanceProfile>> {
        let request = Client::new(&self.sdk).get_instance_profile().instance_profile_name(name);
        let answer = if_there(send(&self.pace, &calls::GET_INSTANCE_PROFILE, Repeat::Harmless, || request.clone().send()).await)?;
        Ok(answer.and_then(|answer| answer.instance_profile).map(|profile| InstanceProfile {
            id: profile.instance_profile_id().to_owned(),
            name: name.to_owned(),
            role: profile.roles().first().map(|role| role.role_name().to_owned()),
            tags: seen_tags(profile.tags()),
        }))
    }

    pub(super) async fn find_policy(&self, arn: &str) -> Result<bool> {
        let request = Client::new(&self.sdk).get_policy().policy_arn(arn);
        Ok(if_there(send(&self.pace, &calls::GET_POLICY, Repeat::Harmless, || request.clone().send()).await)?.is_some())
    }

    pub(super) async fn list_role_names(&self) -> Result<Vec<String>> {
        let request = Client::new(&self.sdk).list_roles().max_items(1000);
        let fetch = |marker| request.clone().set_marker(marker).send();
        let pages = pages(&self.pace, &calls::LIST_ROLES, fetch, |page| page.marker()).await?;
        Ok(pages.iter().flat_map(|page| page.roles()).map(|role| role.role_name().to_owned()).collect())
    }

    pub(super) async fn list_provider_arns(&self) -> Result<Vec<String>> {
        let request = Client::new(&self.sdk).list_open_id_connect_providers();
        let answer = send(&self.pace, &calls::LIST_PROVIDERS, Repeat::Harmless, || request.clone().send()).await?;
        Ok(answer.open_id_connect_provider_list().iter().filter_map(|provider| provider.arn.clone()).collect())
    }

    pub(super) async fn get_provider(&self, arn: &str) -> Result<Option<OidcProvider>> {
        let request = Client::new(&self.sdk).get_open_id_connect_provider().open_id_connect_provider_arn(arn);
        let answer = if_there(send(&self.pace, &calls::GET_PROVIDER, Repeat::Harmless, || request.clone().send()).await)?;
        Ok(answer.map(|answer| OidcProvider { id: arn.to_owned(), tags: seen_tags(answer.tags()), ..OidcProvider::default() }))
    }

    pub(super) async fn get_token_issuer(&self) -> Result<Option<String>> {
        let request = Client::new(&self.sdk).get_outbound_web_identity_federation_info();
        match send(&self.pace, &calls::GET_FEDERATION_INFO, Repeat::Harmless, || request.clone().send()).await {
            Err(error) if error.code.starts_with("FeatureDisabled") => Ok(None),
            answer => answer.map(|info| info.issuer_identifier().filter(|_| info.jwt_vending_enabled()).map(str::to_owned)),
        }
    }

    pub(super) async fn edit_iam(&self, call: &Call, name: &str, edit: &Iam) -> Result<Changed> {
        let iam = Client::new(&self.sdk);
        match edit {
            Iam::CreateRole { trust, boundary, tags, path } => {
                let request = iam
                    .create_role()
                    .path(path.as_deref().unwrap_or(PATH))
                    .role_name(name)
                    .assume_role_policy_document(trust.to_string());
                let request = request.set_permissions_boundary(boundary.clone()).set_tags(sdk_tags(tags));
                let answer = send(&self.pace, call, Repeat::Never, || request.clone().send()).await?;
                made(call, answer.role().map(|role| role.role_id()))
            }
            Iam::CreateProfile { tags, path } => {
                let request = iam
                    .create_instance_profile()
                    .path(path.as_deref().unwrap_or(PATH))
                    .instance_profile_name(name)
                    .set_tags(sdk_tags(tags));
                let answer = send(&self.pace, call, Repeat::Never, || request.clone().send()).await?;
                made(call, answer.instance_profile().map(|profile| profile.instance_profile_id()))
            }
            Iam::CreateProvider { url, tags } => {
                let request =
                    iam.create_open_id_connect_provider().url(url).client_id_list(Issuer::AUDIENCE).set_tags(sdk_tags(tags));
                let answer = send(&self.pace, call, Repeat::Never, || request.clone().send()).await?;
                made(call, answer.open_id_connect_provider_arn())
            }
            Iam::DeleteProvider => set!(self, call, iam.delete_open_id_connect_provider().open_id_connect_provider_arn(name)),
            Iam::TagProvider(tags) => {
                set!(self, call, iam.tag_open_id_connect_provider().open_id_connect_provider_arn(name).set_tags(sdk_tags(tags)))
            }
            Iam::UntagProvider(keys) => {
                let request = iam.untag_open_id_connect_provider().open_id_connect_provider_arn(name);
                set!(self, call, request.clone().set_tag_keys(Some(keys.clone())))
            }
            Iam::DeleteRole => set!(self, call, iam.delete_role().role_name(name)),
            Iam::SetTrust(trust) => {
                set!(self, call, iam.update_assume_role_policy().role_name(name).policy_document(trust.to_string()))
            }
            Iam::SetBoundary(arn) => {
                set!(self, call, iam.put_role_permissions_boundary().role_name(name).permissions_boundary(arn))
            }
            Iam::PutPolicy(policy) => {
                set!(self, call, iam.put_role_policy().role_name(name).policy_name(POLICY).policy_document(policy.to_string()))
            }
            Iam::DeletePolicy(policy) => set!(self, call, iam.delete_role_policy().role_name(name).policy_name(policy)),
            Iam::Attach(arn) => set!(self, call, iam.attach_role_policy().role_name(name).policy_arn(arn)),
            Iam::Detach(arn) => set!(self, call, iam.detach_role_policy().role_name(name).policy_arn(arn)),
            Iam::TagRole(tags) => set!(self, call, iam.tag_role().role_name(name).set_tags(sdk_tags(tags))),
            Iam::UntagRole(keys) => set!(self, call, iam.untag_role().role_name(name).set_tag_keys(Some(keys.clone()))),
            Iam::DeleteProfile => set!(self, call, iam.delete_instance_profile().instance_profile_name(name)),
            Iam::AddRole => set!(self, call, iam.add_role_to_instance_profile().instance_profile_name(name).role_name(name)),
            Iam::RemoveRole(role) => {
                set!(self, call, iam.remove_role_from_instance_profile().instance_profile_name(name).role_name(role))
            }
            Iam::TagProfile(tags) => {
                set!(self, call, iam.tag_instance_profile().instance_profile_name(name).set_tags(sdk_tags(tags)))
            }
            Iam::UntagProfile(keys) => {
                set!(self, call, iam.untag_instance_profile().instance_profile_name(name).set_tag_keys(Some(keys.clone())))
            }
        }
    }
}

/// IAM gives its documents URL-encoded. One that cannot be read equals none that is wanted.
fn document(text: &str) -> Value {
    serde_json::from_str(&percent_decode_str(text).decode_utf8_lossy()).unwrap_or_default()
}

fn sdk_tags(tags: &Tags) -> Option<Vec<Tag>> {
    tags.iter().map(|(key, value)| Tag::builder().key(key).value(value).build().ok()).collect()
}

fn seen_tags(tags: &[Tag]) -> Tags {
    tags.iter().map(|tag| (tag.key().to_owned(), tag.value().to_owned())).collect()
}
