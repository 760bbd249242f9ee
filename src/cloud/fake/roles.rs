//! IAM roles, instance profiles, and OIDC providers with their documents.

use super::world::{Answer, Refusal, World, not_found};
use crate::address::UrlParts;
use crate::change::{Changed, Iam, Ref};
use crate::cloud::codes::{ISSUER_UNREACHABLE, NOT_PUBLIC};
use crate::cloud::resolve::known;
use crate::cluster::pod_roles::Issuer;
use crate::desired::roles::POLICY;
use crate::observed::{IamRole, InstanceProfile, OidcProvider};

fn no_such(name: &str) -> Refusal {
    Refusal::new("NoSuchEntity", format!("{name} cannot be found."))
}

fn add(list: &mut Vec<String>, name: &str) {
    list.push(name.to_owned());
    list.sort();
    list.dedup();
}

fn take(list: &mut Vec<String>, name: &str) -> Answer<()> {
    list.remove(list.iter().position(|one| one == name).ok_or_else(|| no_such(name))?);
    Ok(())
}

impl World {
    fn role(&mut self, name: &str) -> Answer<&mut IamRole> {
        self.roles.get_mut(name).ok_or_else(|| no_such(name))
    }

    fn profile(&mut self, name: &str) -> Answer<&mut InstanceProfile> {
        self.profiles.get_mut(name).ok_or_else(|| no_such(name))
    }

    fn provider(&mut self, arn: &str) -> Answer<&mut OidcProvider> {
        self.providers.get_mut(arn).ok_or_else(|| no_such(arn))
    }

    pub(super) fn set_public(&mut self, key: String, text: Option<&Ref>, is_private: bool) -> Answer<Changed> {
        match text {
            Some(text) => self.public_objects.insert(key, known(text)?.to_owned()),
            None => self.public_objects.remove(&key),
        };
        if text.is_some() && !is_private && self.options.blocks_public_access {
            return Err(Refusal::new(NOT_PUBLIC, "the object is written but not public"));
        }
        Ok(Changed::default())
    }

    /// IAM contacts the issuer while it creates a provider without a thumbprint.
    fn reaches_issuer(&self, url: &str) -> bool {
        // As in the lab, this name stands for a CDN in front of a private bucket.
        if let Some((bucket, prefix)) = UrlParts::strip_scheme("https", url).split_once(".cdn.example.com") {
            return self.public_objects.contains_key(&format!("{bucket}{prefix}/{}", Issuer::DISCOVERY));
        }
        let issuer = Issuer(UrlParts::strip_scheme("https", url).to_owned());
        let exists = |document: &&str| self.public_objects.contains_key(&format!("{}/{}", issuer.bucket(), issuer.key(document)));
        !self.options.blocks_public_access && [Issuer::DISCOVERY, Issuer::KEYS].iter().all(exists)
    }

    pub(super) fn edit_iam(&mut self, name: &str, edit: &Iam) -> Answer<Changed> {
        let exists = Err(Refusal::new("EntityAlreadyExists", format!("{name} already exists.")));
        let in_use = Err(Refusal::new("DeleteConflict", "Cannot delete entity, must remove what belongs to it first."));
        let mut made = None;
        if let Iam::CreateRole { tags, .. } | Iam::CreateProfile { tags, .. } | Iam::TagRole(tags) | Iam::TagProfile(tags) = edit
            && tags.keys().any(|key| tags.keys().any(|other| other != key && other.eq_ignore_ascii_case(key)))
        {
            return Err(Refusal::new(
                "InvalidInput",
                "Duplicate tag keys found. Please note that Tag keys are case insensitive.",
            ));
        }
        match edit.clone() {
            Iam::CreateRole { .. } if self.roles.contains_key(name) => return exists,
            Iam::CreateProfile { .. } if self.profiles.contains_key(name) => return exists,
            Iam::CreateRole { trust, boundary, tags, .. } => {
                let id = made.insert(self.id("role")).clone();
                self.roles.insert(name.into(), IamRole { id, name: name.into(), trust, boundary, tags, ..IamRole::default() });
            }
            Iam::CreateProfile { tags, .. } => {
                let id = made.insert(self.id("profile")).clone();
                self.profiles.insert(name.into(), InstanceProfile { id, name: name.into(), role: None, tags });
            }
            Iam::CreateProvider { .. } if self.providers.contains_key(name) => return exists,
            Iam::CreateProvider { url, .. } if !self.reaches_issuer(&url) => {
                return Err(Refusal::new(ISSUER_UNREACHABLE, format!("Could not connect to {url}")));
            }
            Iam::CreateProvider { tags, .. } => {
                let id = made.insert(name.to_owned()).clone();
                self.providers.insert(name.into(), OidcProvider { id, tags, ..OidcProvider::default() });
            }
            Iam::DeleteProvider => drop(self.providers.remove(name).ok_or_else(|| no_such(name))?),
            Iam::TagProvider(tags) => self.provider(name)?.tags.extend(tags),
            Iam::UntagProvider(keys) => self.provider(name)?.tags.retain(|key, _| !keys.contains(key)),
            Iam::DeleteRole => {
                let is_held = self.profiles.values().any(|profile| profile.role.as_deref() == Some(name));
                let role = self.role(name)?;
                if is_held || !role.inline.is_empty() || !role.managed.is_empty() {
                    return in_use;
                }
                self.roles.remove(name);
            }
            Iam::DeleteProfile if self.profile(name)?.role.is_some() => return in_use,
            Iam::DeleteProfile => drop(self.profiles.remove(name)),
            Iam::SetTrust(trust) => self.role(name)?.trust = trust,
            Iam::SetBoundary(arn) => self.role(name)?.boundary = Some(arn),
            Iam::PutPolicy(policy) => {
                add(&mut self.role(name)?.inline, POLICY);
                self.role(name)?.policy = Some(policy);
            }
            Iam::DeletePolicy(policy) => {
                take(&mut self.role(name)?.inline, &policy)?;
                self.role(name)?.policy.take_if(|_| policy == POLICY);
            }
            Iam::Attach(arn) => add(&mut self.role(name)?.managed, &arn),
            Iam::Detach(arn) => take(&mut self.role(name)?.managed, &arn)?,
            Iam::TagRole(tags) => self.role(name)?.tags.extend(tags),
            Iam::UntagRole(keys) => self.role(name)?.tags.retain(|key, _| !keys.contains(key)),
            Iam::AddRole if self.profile(name)?.role.is_some() => {
                return Err(Refusal::new("LimitExceeded", "Cannot exceed quota for InstanceSessionsPerInstanceProfile: 1"));
            }
            Iam::AddRole => self.profile(name)?.role = Some(self.role(name)?.name.clone()),
            Iam::RemoveRole(role) => drop(self.profile(name)?.role.take_if(|held| *held == role).ok_or_else(|| no_such(&role))?),
            Iam::TagProfile(tags) => self.profile(name)?.tags.extend(tags),
            Iam::UntagProfile(keys) => self.profile(name)?.tags.retain(|key, _| !keys.contains(key)),
        }
        Ok(Changed { id: made, ..Changed::default() })
    }

    /// The id of a profile. EC2 learns of it much later than of its own objects. One that nobody made here is taken to be the user's.
    pub(super) fn usable_profile(&self, name: &str) -> Answer<String> {
        match self.profiles.get(name) {
            None => Ok(name.to_owned()),
            Some(one) if one.role.is_some() && self.is_older(&one.id, "usable", 10 * self.options.delays.usable) => {
                Ok(one.id.clone())
            }
            Some(_) => Err(Refusal::new(
                "InvalidParameterValue",
                format!("Value ({name}) is invalid. Invalid IAM Instance Profile name"),
            )),
        }
    }

    pub(super) fn associate_profile(&mut self, instance: &Ref, profile: &str) -> Answer<Changed> {
        let (id, profile) = (known(instance)?, self.usable_profile(profile)?);
        let instance = &mut self.instances.get_mut(id).ok_or_else(|| not_found(id))?.seen;
        if instance.profile.is_some() {
            return Err(Refusal::new("IncorrectState", format!("There is an existing association for instance {id}")));
        }
        instance.profile = Some(profile);
        Ok(Changed::default())
    }
}
