//! What keeps objects from being deleted: finalizers, and APIServices that do not answer.

use jiff::{SignedDuration, Timestamp};

use crate::clean::line as clean;
use crate::diagnostic::Diagnostic;
use crate::shell::word;

/// A controller needs minutes to release a load balancer or a volume.
const SLOW: SignedDuration = SignedDuration::from_mins(5);
/// A Node has no such work left when kubewright deletes it.
const SLOW_NODE: SignedDuration = SignedDuration::from_mins(1);

/// An answer to [`super::Query::Stuck`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stuck {
    pub api_services: Vec<Diagnostic>,
    /// The DaemonSets count such a Node as one that lacks their pods.
    pub nodes: Vec<Diagnostic>,
    pub others: Vec<Diagnostic>,
    /// What the API server did not list.
    pub unlisted: Vec<String>,
}

impl Stuck {
    pub fn parse(text: &str) -> Self {
        let lines_of = |name: &'static str| text.lines().filter_map(move |line| line.strip_prefix(name)?.strip_prefix(' '));
        let api_services = lines_of("unavailable").filter_map(diagnose_api_service).collect();
        let mut stuck = Self { api_services, unlisted: lines_of("unlisted").map(clean).collect(), ..Self::default() };
        let Some(now) = lines_of("now").next().and_then(|now| now.parse::<Timestamp>().ok()) else { return stuck };
        for line in lines_of("terminating") {
            let words = Vec::from_iter(line.split_whitespace());
            let [since, kind, namespace, name, finalizers @ ..] = words.as_slice() else { continue };
            let Ok(since) = since.parse::<Timestamp>() else { continue };
            let (list, limit) = if *kind == "Node" { (&mut stuck.nodes, SLOW_NODE) } else { (&mut stuck.others, SLOW) };
            if now.duration_since(since) < limit {
                continue;
            }
            let reason = match (*kind, finalizers) {
                ("Namespace", []) => lines_of("because").find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')).map(clean),
                (_, []) => None,
                _ => Some(format!("it waits for the finalizer {}", clean(&finalizers.join(", ")))),
            };
            list.push(diagnose_object(&clean(kind), &clean(namespace), &clean(name), reason));
        }
        stuck
    }
}

fn diagnose_api_service(line: &str) -> Option<Diagnostic> {
    let (name, why) = line.split_once(' ')?;
    let what = format!("the APIService {} is not available, so no namespace can be deleted: {}", clean(name), clean(why));
    Some(Diagnostic::new(what).next(format!("kubectl describe apiservice {}", word(clean(name)))))
}

fn diagnose_object(kind: &str, namespace: &str, name: &str, reason: Option<String>) -> Diagnostic {
    let (shown, option) = match namespace {
        "-" => (name.to_owned(), String::new()),
        _ => (format!("{namespace}/{name}"), format!(" -n {}", word(namespace))),
    };
    let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
    Diagnostic::new(format!("the {kind} {shown} is stuck in Terminating{reason}")).next(format!(
        "kubectl{option} describe {} {}",
        word(kind.to_lowercase()),
        word(name)
    ))
}
