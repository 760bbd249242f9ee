//! How the account in memory behaves where AWS leaves it open.

use std::time::Duration;

use super::Delays;

/// How the account behaves where AWS leaves it open. Counts of reads are of listings that show the object; 0 and 1 both mean
/// that the first listing shows the new state.
#[derive(Clone, Debug)]
pub struct Options {
    pub reads_until_running: u32,
    pub reads_until_terminated: u32,
    pub reads_until_nat_available: u32,
    pub reads_until_nat_deleted: u32,
    pub reads_until_in_sync: u32,
    /// Console calls of a running instance until there is a text.
    pub reads_until_console: u32,
    /// Listings that do not show a new object yet: EC2's eventual consistency.
    pub listing_lag: u32,
    pub delays: Delays,
    /// Longest time until a new subnet's IPv6 range is associated.
    pub ipv6_association: Duration,
    /// Time of each call, on tokio's clock; zero still lets other tasks run.
    pub latency: Duration,
    /// Longest time that a call may take besides; each call's own part is drawn.
    pub jitter: Duration,
    /// The seed of everything that is drawn.
    pub seed: u64,
    /// AWS's request buckets, 1 for their documented sizes; `None`: no throttling. The account's client is paced then.
    pub buckets: Option<f64>,
    /// Client tokens mean nothing: for tests of what depends on them.
    pub forgets_tokens: bool,
    pub vpc_quota: usize,
    pub address_quota: usize,
    /// Live instances.
    pub instance_quota: usize,
    /// vCPUs of machines that run; every type of the account's catalogue counts (L-1216C47A).
    pub vcpu_quota: u32,
    /// The code with which dry runs of launches fail.
    pub invalid_launch: Option<&'static str>,
    /// AWS ends each new machine before it runs, for this reason.
    pub never_runs: Option<&'static str>,
    /// The account is on AWS's free plan: it runs few machine types.
    pub free_plan: bool,
    /// The credentials may not ask for the plan.
    pub hides_plan: bool,
    /// No object of a bucket can be read without credentials.
    pub blocks_public_access: bool,
    pub internet_block: crate::observed::limits::InternetBlock,
    /// vCPUs of Spot Instances. It is only reported.
    pub spot_quota: u32,
    /// A service control policy denies the dry run of a launch without this tag.
    pub required_tag: Option<&'static str>,
    /// Advisory reads are denied after this time.
    pub denies_advice_after: Option<Duration>,
    /// Every other bucket exists.
    pub missing_bucket: Option<String>,
    /// How long a new image is pending.
    pub imaging: Duration,
    /// New images fail, for this reason.
    pub image_failure: Option<&'static str>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            reads_until_running: 1,
            reads_until_terminated: 1,
            reads_until_nat_available: 1,
            reads_until_nat_deleted: 1,
            reads_until_in_sync: 1,
            reads_until_console: 1,
            listing_lag: 0,
            ipv6_association: Duration::ZERO,
            delays: Delays::default(),
            latency: Duration::ZERO,
            jitter: Duration::ZERO,
            seed: 0,
            buckets: None,
            forgets_tokens: false,
            vpc_quota: 5,
            address_quota: 5,
            instance_quota: 100_000,
            vcpu_quota: u32::MAX,
            invalid_launch: None,
            never_runs: None,
            free_plan: false,
            hides_plan: false,
            blocks_public_access: false,
            internet_block: Default::default(),
            spot_quota: u32::MAX,
            required_tag: None,
            denies_advice_after: None,
            missing_bucket: None,
            imaging: Duration::from_secs(120),
            image_failure: None,
        }
    }
}
