//! Host keys from the consoles of machines, so that they are known before the first connection.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use tokio::sync::{Mutex, MutexGuard, watch};

use super::{Consoles, ssh};
use crate::clean;
use crate::clock::Clock;

const BEGIN: &str = "-----BEGIN SSH HOST KEY KEYS-----";
const END: &str = "-----END SSH HOST KEY KEYS-----";
/// How long an instance may take to show its keys.
const LIMIT: Duration = Duration::from_secs(10 * 60);
/// How long an instance may take to show its keys if AWS posts its console only once, up to 20 minutes after the boot,
/// as on Xen (EC2 API reference, `GetConsoleOutput`; canonical/pycloudlib#193).
const LATE_LIMIT: Duration = Duration::from_secs(30 * 60);
const SHORTEST_PAUSE: Duration = Duration::from_secs(2);
/// Who was looked at so shortly before another machine showed its keys is not looked at again for that.
const JUST_NOW: Duration = Duration::from_secs(5);
/// The pause is this part of the time for which nothing has happened.
const PART: u32 = 4;
const WHAT: &str = "host keys in the console output";
/// Lines longer than this are no host key.
const LONGEST_LINE: usize = 4096;

/// Public host keys of the last complete block that cloud-init wrote (`TYPE BASE64` each); empty where there is none.
///
/// The last block counts: the user data has each later boot write another one, and a console keeps what an earlier boot of the same disk wrote. Lines may be prefixed by
/// a kernel time stamp, `ci-info:` or `ec2:`, and end in CRLF.
pub fn host_keys(console: &str) -> Vec<String> {
    let mut complete = Vec::new();
    let mut block: Option<Vec<String>> = None;
    for line in console.split(['\n', '\r']).filter(|line| line.len() <= LONGEST_LINE).map(clean::whole_line) {
        if line.contains(BEGIN) {
            block = Some(Vec::new());
        } else if line.contains(END) {
            complete = block.take().filter(|keys| !keys.is_empty()).unwrap_or(complete);
        } else if let (Some(keys), Some(key)) = (&mut block, key_in(&line))
            && !keys.contains(&key)
        {
            keys.push(key);
        }
    }
    complete
}

/// The first two neighbouring words that are a public key.
fn key_in(line: &str) -> Option<String> {
    let words: Vec<&str> = line.split_whitespace().collect();
    words.windows(2).map(|pair| pair.join(" ")).find(|key| ssh::is_public_key(key))
}

/// Told what is being waited for.
type Waiting<'a> = &'a (dyn Fn(String) + Send + Sync);

/// Learns the host keys of a run's machines. Each look at a console is a call to AWS, and machines that are made together boot together: so one
/// of them is looked at by turns, later each time, and when one shows its keys all are.
pub struct Watch {
    consoles: Arc<dyn Consoles>,
    clock: Arc<dyn Clock>,
    /// When somebody last looked for all.
    turn: Mutex<Timestamp>,
    news: watch::Sender<News>,
    /// By machine type, whether AWS posts consoles late.
    late: Mutex<BTreeMap<String, bool>>,
}

/// What makes it likely that a machine shows its keys soon.
#[derive(Clone, Copy)]
struct News {
    /// When a machine began to be waited for, or showed its keys.
    at: Timestamp,
    /// Machines that showed their keys when it was their turn.
    shown: u32,
}

impl Watch {
    pub fn new(consoles: Arc<dyn Consoles>, clock: Arc<dyn Clock>) -> Self {
        let news = watch::Sender::new(News { at: clock.now(), shown: 0 });
        Self { consoles, clock, turn: Mutex::new(Timestamp::MIN), news, late: Mutex::default() }
    }

    /// Those of an instance, once it has shown them; `waiting` is told why it takes long.
    pub async fn host_keys(&self, instance: &str, machine_type: &str, waiting: Waiting<'_>) -> Result<Vec<String>, String> {
        let begun = self.clock.now();
        self.news.send_modify(|news| news.at = begun);
        let mut news = self.news.subscribe();
        // Where others have booted already, this one may have, too.
        let (mut limit, mut shown, mut looked, mut seen) = (LIMIT, 0, Timestamp::MIN, false);
        waiting(WHAT.into());
        loop {
            let now = news.borrow_and_update().shown;
            let others_have_booted = std::mem::replace(&mut shown, now) != now;
            let turn = match others_have_booted && self.since(looked) >= JUST_NOW {
                true => None,
                false => tokio::select! {
                    biased;
                    turn = self.turn() => Some(turn),
                    _ = news.changed() => continue,
                    () = self.clock.wait(limit.saturating_sub(self.since(begun))) => None,
                },
            };
            looked = self.clock.now();
            let trouble = match self.consoles.console(instance).await {
                Ok(text) => {
                    let text = text.unwrap_or_default();
                    let keys = host_keys(&text);
                    if !keys.is_empty() {
                        if let Some(mut last) = turn {
                            *last = self.clock.now();
                            self.news.send_modify(|news| *news = News { at: *last, shown: news.shown.saturating_add(1) });
                        }
                        return Ok(keys);
                    }
                    seen |= !text.trim().is_empty();
                    None
                }
                Err(error) => Some(error),
            };
            if let Some(mut last) = turn {
                *last = self.clock.now();
            }
            if self.since(begun) >= limit {
                if limit == LATE_LIMIT || !self.is_late(machine_type).await {
                    return Err(given_up(instance, trouble, seen, limit));
                }
                limit = LATE_LIMIT;
            }
            waiting(trouble.map_or_else(|| WHAT.into(), |error| format!("{WHAT} ({error})")));
        }
    }

    /// The next look, for one of those who wait: the later, the longer nothing has happened.
    async fn turn(&self) -> MutexGuard<'_, Timestamp> {
        let last = self.turn.lock().await;
        let quiet: Duration = last.duration_since(self.news.borrow().at).try_into().unwrap_or_default();
        let pause = (quiet / PART).max(SHORTEST_PAUSE);
        self.clock.wait(pause.saturating_sub(self.since(*last))).await;
        last
    }

    fn since(&self, at: Timestamp) -> Duration {
        self.clock.now().duration_since(at).try_into().unwrap_or_default()
    }

    async fn is_late(&self, machine_type: &str) -> bool {
        let mut known = self.late.lock().await;
        if let Some(late) = known.get(machine_type) {
            return *late;
        }
        let late = self.consoles.is_late(machine_type).await;
        known.insert(machine_type.to_owned(), late);
        late
    }
}

fn given_up(instance: &str, trouble: Option<String>, seen: bool, limit: Duration) -> String {
    let minutes = limit.as_secs() / 60;
    match (trouble, seen) {
        (Some(error), _) => format!("the console of {instance} cannot be read: {error}"),
        (None, true) => format!(
            "the console of {instance} shows no host keys after {minutes} minutes: the image does not print them \
                (cloud-init, `ssh: emit_keys_to_console`); `ssh.host_keys = \"trust-on-first-use\"` in the spec skips this \
                check"
        ),
        (None, false) => format!("the console of {instance} is still empty after {minutes} minutes: does the machine boot?"),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::clock::VirtualClock;

    const ED: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJUxwGZ5fbmDj7VxrXMK1nTlnnGiAXqnkBAEHnHmVzHG";
    const OTHER: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";

    fn block(prefix: &str, keys: &[&str], end: &str) -> String {
        let lines = std::iter::once(BEGIN).chain(keys.iter().copied()).chain(std::iter::once(END));
        lines.map(|line| format!("{prefix}{line}{end}")).collect()
    }

    #[test]
    fn keys_are_found_however_the_console_dresses_them_up() {
        for prefix in ["", "ci-info: ", "ec2: ", "[   12.345678] cloud-init[812]: ", "\u{1b}[0m<14>Nov 21 11:00:00 ec2: "] {
            for end in ["\n", "\r\n", "\r\r\n", " root@ip-10-0-0-1\n"] {
                let text = format!("noise\n{}login: ", block(prefix, &[ED], end));
                assert_eq!(host_keys(&text), [ED], "{prefix:?} {end:?}");
            }
        }
    }

    #[test]
    fn the_last_complete_block_counts_and_nothing_outside_a_block() {
        let first = block("", &[OTHER], "\n");
        let second = block("", &[ED, ED], "\n");
        assert_eq!(host_keys(&format!("{first}{second}")), [ED]);
        assert_eq!(host_keys(&format!("{second}{BEGIN}\n{OTHER}\n")), [ED], "a block that is still being written");
        assert_eq!(host_keys(&format!("{second}{BEGIN}\n{END}\n")), [ED], "an empty block");
        assert!(host_keys(&format!("{ED}\n")).is_empty());
        assert!(host_keys("").is_empty());
    }

    #[test]
    fn what_is_no_key_is_left_out() {
        let type_differs = ED.replacen("ssh-ed25519", "ssh-rsa", 1);
        let cut = &ED[..40];
        let dsa = "ssh-dss AAAAB3NzaC1kc3MAAACBAP";
        let long = format!("ssh-rsa {}", "A".repeat(100_000));
        let text = block("", &[&type_differs, cut, dsa, "ssh-ed25519", &long, "\u{0}\u{1b}]0;x", ED], "\n");
        assert_eq!(host_keys(&text), [ED]);
    }

    /// Machines that show their keys so many seconds after the clock began; counts the looks.
    struct Booting {
        clock: Arc<VirtualClock>,
        begun: Timestamp,
        ready: Vec<u64>,
        looks: AtomicUsize,
    }

    #[async_trait::async_trait]
    impl Consoles for Booting {
        async fn console(&self, instance: &str) -> Result<Option<String>, String> {
            self.looks.fetch_add(1, Ordering::Relaxed);
            let ready = self.ready[instance.parse::<usize>().unwrap()];
            let now = self.clock.now().duration_since(self.begun).as_secs_f64();
            Ok((now >= ready as f64).then(|| block("", &[ED], "\n")))
        }

        async fn is_late(&self, machine_type: &str) -> bool {
            machine_type == "t2.medium"
        }
    }

    /// What became of each machine and after how many seconds, and how many looks that took. A machine is waited for from a second on.
    async fn waited(machines: &[(u64, u64)], machine_type: &str) -> (Vec<(Result<Vec<String>, String>, u64)>, usize) {
        let clock = Arc::new(VirtualClock::new());
        let (begun, ready) = (clock.now(), machines.iter().map(|(_, ready)| *ready).collect());
        let booting = Arc::new(Booting { clock: clock.clone(), begun, ready, looks: AtomicUsize::new(0) });
        let keys = Watch::new(booting.clone(), clock.clone());
        let all = machines.iter().enumerate().map(|(number, (from, _))| {
            let (keys, clock) = (&keys, &clock);
            async move {
                clock.wait(Duration::from_secs(*from)).await;
                let answer = keys.host_keys(&number.to_string(), machine_type, &|_| {}).await;
                (answer, clock.now().duration_since(begun).as_secs().unsigned_abs())
            }
        });
        let answers = futures::future::join_all(all).await;
        (answers, booting.looks.load(Ordering::Relaxed))
    }

    #[tokio::test(start_paused = true)]
    async fn however_slowly_machines_boot_few_looks_find_them_soon() {
        for (boots, most) in [(2, 16), (35, 28), (120, 34), (590, 40)] {
            let machines: Vec<_> = (0..6).map(|number| (0, boots + number)).collect();
            let (answers, looks) = waited(&machines, "t3.medium").await;
            for ((_, ready), (answer, at)) in machines.iter().zip(answers) {
                assert_eq!(answer, Ok(vec![ED.to_owned()]));
                assert!(at <= ready + boots / 4 + 6, "ready after {ready} s, seen after {at} s");
            }
            assert!(looks <= most, "{looks} looks at machines that boot in {boots} s");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_machine_that_never_boots_keeps_no_other_waiting() {
        let (answers, _) = waited(&[(0, u64::MAX), (300, 330)], "t3.medium").await;
        assert!(answers[0].0.as_ref().is_err_and(|why| why.contains("still empty after 10 minutes")) && answers[0].1 == 600);
        assert!(answers[1].0.is_ok() && answers[1].1 < 350, "{answers:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn where_aws_posts_consoles_late_they_are_waited_for() {
        let after_20_minutes = [(0, 1200), (0, 1200)];
        let (answers, _) = waited(&after_20_minutes, "t3.medium").await;
        assert!(answers.iter().all(|(answer, at)| answer.is_err() && *at == 600), "{answers:?}");
        let (answers, looks) = waited(&after_20_minutes, "t2.medium").await;
        assert!(answers.iter().all(|(answer, at)| answer.is_ok() && *at <= 1500) && looks < 40, "{looks} {answers:?}");
        let (answers, _) = waited(&[(0, u64::MAX)], "t2.medium").await;
        assert!(answers[0].0.as_ref().is_err_and(|why| why.contains("after 30 minutes")) && answers[0].1 == 1800);
    }
}
