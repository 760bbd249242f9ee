//! Auto Scaling groups and launch templates.

use serde::{Deserialize, Serialize};

use super::Tags;
use crate::desired::scaling::Scaling;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LaunchTemplate {
    pub id: String,
    pub name: String,
    pub tags: Tags,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScalingGroup {
    pub name: String,
    /// The id of its launch template, if it launches that template's first version.
    pub template: Option<String>,
    /// Sorted.
    pub subnets: Vec<String>,
    pub scaling: Scaling,
    pub suspended: Vec<String>,
    pub is_deleting: bool,
    pub tags: Tags,
    /// Not stored: an autoscaler changes it all the time, which must not outdate a saved plan.
    #[serde(skip)]
    pub desired: u32,
    /// Not stored either.
    #[serde(skip)]
    pub members: Vec<Member>,
}

/// A machine of an Auto Scaling group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    pub id: String,
    pub zone: String,
    pub machine_type: String,
    /// As AWS says it: `Pending:Wait`, `InService`, `Terminating:Wait` and so on.
    pub state: String,
    /// The name of the template that it was launched from.
    pub template: Option<String>,
}

impl Member {
    pub const IN_SERVICE: &str = "InService";

    /// It has completed the launch hook, which it does once its Node is Ready.
    pub fn serves(&self) -> bool {
        self.state == Self::IN_SERVICE
    }

    /// In the words for the phases of other machines.
    pub fn phase(&self) -> &'static str {
        match (self.serves(), self.is_pending()) {
            (true, _) => "joined",
            (_, true) => "created",
            _ => "leaving",
        }
    }

    pub fn is_pending(&self) -> bool {
        self.state.starts_with("Pending")
    }
}

impl ScalingGroup {
    /// The name of its instance group, which has no dot.
    pub fn instance_group(&self) -> &str {
        self.name.split('.').next().unwrap_or_default()
    }

    pub fn is_of_runner(&self) -> bool {
        self.instance_group() == crate::desired::runner::GROUP
    }

    pub fn serving(&self) -> u32 {
        u32::try_from(self.members.iter().filter(|member| member.serves()).count()).unwrap_or(u32::MAX)
    }
}

/// Something that a group did or tried.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Activity {
    pub id: String,
    /// `Launching a new EC2 instance: i-0a1b`
    pub description: String,
    /// Why it failed or was cancelled, in AWS's words.
    pub failure: Option<String>,
    pub is_finished: bool,
}

/// Why the last launch that came to an end failed, if it did. `activities` begin with the newest.
pub fn failed_launch(activities: &[Activity]) -> Option<&Activity> {
    let last = activities.iter().find(|one| one.is_finished && one.description.starts_with("Launching"))?;
    last.failure.is_some().then_some(last)
}

impl Activity {
    /// It failed for a reason that only the account's owner can remove. `Client error on launch` is EC2's older text for a KMS key.
    pub fn is_about_quota_or_key(&self) -> bool {
        self.mentions(&[
            "quota",
            "vcpu limit",
            "instance limit",
            "count exceeded",
            "volumelimitexceeded",
            "kms",
            "client error on launch",
        ])
    }

    /// Its machine ran, and could not join.
    pub fn is_abandoned(&self) -> bool {
        self.mentions(&["lifecycle action"])
    }

    fn mentions(&self, words: &[&str]) -> bool {
        let failure = self.failure.as_deref().unwrap_or_default().to_lowercase();
        words.iter().any(|word| failure.contains(word))
    }

    /// The machine that it launched, if it came so far.
    pub fn instance(&self) -> Option<&str> {
        let mut words = self.description.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
        words.find(|word| word.starts_with("i-"))
    }

    /// The failure, with the command that shows more.
    pub fn explained(&self, region: &str) -> String {
        let console = |id| {
            format!("; its console says why:  aws ec2 get-console-output --instance-id {id} --region {region} --output text")
        };
        self.failure.as_deref().unwrap_or_default().trim_end_matches('.').to_owned()
            + &self.instance().map(console).unwrap_or_default()
    }
}
