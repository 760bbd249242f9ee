//! Whether the account is on AWS's free plan, from the Free Tier API. It only informs, so a failure is neither retried nor reported.

use std::time::Duration;

use aws_config::Region;
use aws_sdk_freetier::operation::get_account_plan_state::GetAccountPlanStateError;
use aws_sdk_freetier::types::AccountPlanType;

use super::connect::timeouts;
use super::{AwsCloud, partition};
use crate::observed::AccountPlan;

/// The API's only region.
const REGION: &str = "us-east-1";
const LIMIT: Duration = Duration::from_secs(5);

impl AwsCloud {
    pub(super) async fn get_account_plan(&self) -> AccountPlan {
        if partition(&self.region) != "aws" {
            return AccountPlan::Paid;
        }
        let config =
            aws_sdk_freetier::config::Builder::from(&self.sdk).region(Region::new(REGION)).timeout_config(timeouts(LIMIT));
        match aws_sdk_freetier::Client::from_conf(config.build()).get_account_plan_state().send().await {
            Ok(state) if *state.account_plan_type() == AccountPlanType::Free => AccountPlan::Free,
            Ok(_) => AccountPlan::Paid,
            // Accounts that are older than the plans have none.
            Err(error) if matches!(error.as_service_error(), Some(GetAccountPlanStateError::ResourceNotFoundException(_))) => {
                AccountPlan::Paid
            }
            Err(error) => {
                tracing::info!("the account's plan is unknown: {}", super::classify::causes(&error));
                AccountPlan::Unknown
            }
        }
    }
}
