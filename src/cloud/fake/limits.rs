//! Answers to the advisory reads before a plan, and to the dry run of a launch.

use super::{FakeCloud, World};
use crate::change::DryLaunch;
use crate::cloud::calls::{Call, RUN_INSTANCES};
use crate::cloud::{CloudError, ErrorClass};
use crate::observed::limits::{Quota, QuotaUse};

fn deny(call: &Call, message: &str) -> CloudError {
    let (action, code) = (call.name(), "UnauthorizedOperation".into());
    CloudError { class: ErrorClass::Denied, action, code, message: message.into(), request_id: None }
}

impl FakeCloud {
    pub(super) async fn advise<T>(&self, call: &Call, read: impl FnOnce(&mut World) -> T) -> Result<T, CloudError> {
        self.edit(|world| world.advisory_calls.push(call.name()));
        if let Some(delay) = self.edit(|world| world.options.denies_advice_after) {
            tokio::time::sleep(delay).await;
            return Err(deny(call, "no identity-based policy allows the action"));
        }
        Ok(self.edit(read))
    }
}

impl World {
    pub(super) fn measure_quota(&self, quota: Quota) -> QuotaUse {
        let vcpus = || quota.count_vcpus(self.instances.values().map(|one| &one.seen), &self.catalogue.machine_types);
        let (limit, used) = match quota {
            Quota::Vpcs => (self.options.vpc_quota as u64, self.vpcs.len() as u64),
            Quota::ElasticIps => (self.options.address_quota as u64, self.addresses.len() as u64),
            Quota::Vcpus { spot: false, .. } => (self.options.vcpu_quota.into(), vcpus()),
            Quota::Vcpus { spot: true, .. } => (self.options.spot_quota.into(), vcpus()),
        };
        QuotaUse { limit, used }
    }

    pub(super) fn try_launch(&mut self, launch: &DryLaunch) -> Result<(), CloudError> {
        self.advisory_calls.push(RUN_INSTANCES.name());
        let tags = match launch {
            DryLaunch::Instance(request) => &request.tags,
            DryLaunch::Template { data, .. } => &data.tags,
        };
        if self.options.required_tag.is_some_and(|key| !tags.contains_key(key)) {
            return Err(deny(&RUN_INSTANCES, "not authorized, with an explicit deny in a service control policy"));
        }
        match self.options.invalid_launch {
            Some(code) => {
                Err(CloudError { class: ErrorClass::Fatal, code: code.into(), ..deny(&RUN_INSTANCES, "The request is invalid.") })
            }
            None => Ok(()),
        }
    }
}
