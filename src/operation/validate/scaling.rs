//! Auto Scaling groups that lack machines, and groups that cannot launch any.

use super::{Examination, Validation};
use crate::diagnostic::Diagnostic;
use crate::observe::images;
use crate::observe::scaling::failed_launches;
use crate::run::OperationError;
use crate::suggestion::Suggest;

impl Examination<'_> {
    /// A group that is on its way to more machines is no problem as long as it has its minimum, and its launches work.
    pub(super) async fn scaling(&self, validation: &mut Validation) -> Result<(), OperationError> {
        let (seen, name) = (&self.observed.scaling_groups, &self.state.cluster);
        validation
            .warnings
            .extend(images::missing(self.cloud.as_ref(), &self.state.model, self.state, |_, _| true).await.into_values());
        let failed = failed_launches(self.cloud.as_ref(), seen).await?;
        for (group, _, scaling) in self.state.model.scaled() {
            let Some(seen) = seen.iter().find(|seen| seen.instance_group() == group.name) else {
                let what = format!("instance group {} has no Auto Scaling group", group.name);
                validation.problems.push(Diagnostic::new(what).next(Suggest::Update.of(name).yes()));
                continue;
            };
            let what = format!("instance group {}: {} of {} machines have joined", group.name, seen.serving(), seen.desired);
            match failed.iter().find(|(of, _)| *of == group.name) {
                Some((_, why)) => validation.problems.push(Diagnostic::new(format!("{what}; the last launch failed: {why}"))),
                None if seen.serving() < scaling.min => validation.problems.push(Diagnostic::new(what)),
                None => validation.warnings.extend((seen.serving() < seen.desired).then_some(what)),
            }
        }
        if self.state.model.trusts_sts() && self.cloud.token_issuer().await?.is_none() {
            let effect = if self.state.model.scales() {
                "no new machine of an Auto Scaling group can join"
            } else {
                "nobody can log in by IAM"
            };
            let what = format!("{effect}: outbound identity federation is off in this account");
            validation.problems.push(Diagnostic::new(what).next("aws iam enable-outbound-web-identity-federation"));
        }
        Ok(())
    }
}
