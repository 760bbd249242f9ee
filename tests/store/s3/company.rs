//! A company's bucket: its default key, its policy, its lifecycle rules, and a store that ignores conditions.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use kubewright::store::{Condition, Objects, StoreFacts};
use libtest_mimic::Trial;

use super::{Reply, Request, Server, error, found, real, trial};

const AES: &str = "x-amz-server-side-encryption: aes256\r\n";
const KMS: &str = "x-amz-server-side-encryption: aws:kms\r\nx-amz-server-side-encryption-aws-kms-key-id: company\r\n";
const OBJECTS: [&str; 2] = ["demo/state.json", "demo/secrets/pki.json"];

pub fn add(trials: &mut Vec<Trial>) {
    trials.push(trial("s3_answers::the_default_key_is_respected_and_no_key_is_taken_away", || real(encryption())));
    trials.push(trial("s3_answers::ignored_conditions_and_an_expiry_are_warnings", || real(warnings())));
}

#[derive(Default)]
struct Bucket {
    /// The headers of an object that is sent without any. `None`: such a write is denied.
    default: Option<&'static str>,
    ignored_header: &'static str,
    /// The headers of each object.
    objects: BTreeMap<String, String>,
}

impl Bucket {
    fn answer(&mut self, request: &Request) -> Reply {
        let key = request.head.split([' ', '?']).nth(1).unwrap().trim_start_matches("/acme/team/");
        let has = |header: &str| header != self.ignored_header && request.head.contains(&format!("\n{header}:"));
        if request.is("delete") {
            self.objects.remove(key);
            return Reply::Answer(204, String::new(), vec![]);
        }
        if request.is("put") {
            if has("if-match") || (has("if-none-match") && self.objects.contains_key(key)) {
                return error(412, "PreconditionFailed", "no");
            }
            let Some(default) = has("x-amz-server-side-encryption").then_some("").or(self.default) else {
                return error(403, "AccessDenied", "not authorized to perform: kms:GenerateDataKey");
            };
            let kept =
                request.head.lines().filter(|line| line.starts_with("x-amz-server-side") || line.starts_with("x-amz-meta"));
            self.objects.insert(key.into(), kept.fold(default.into(), |all: String, line| all + line + "\r\n"));
        }
        match (self.objects.get(key), found("\"one\"", b"")) {
            (Some(own), Reply::Answer(status, headers, body)) => Reply::Answer(status, headers + own, body),
            _ => error(404, "NoSuchKey", "none"),
        }
    }
}

/// The reads and writes of one process.
async fn run(bucket: &Arc<Mutex<Bucket>>, kms_key: Option<&str>, writes: bool) -> StoreFacts {
    let bucket = bucket.clone();
    let objects = Server::start(move |_, request| bucket.lock().unwrap().answer(request)).await.objects(kms_key).await;
    for key in OBJECTS {
        objects.get(key).await.unwrap();
    }
    if writes {
        objects.put("demo/lock.json", vec![], Condition::Always).await.unwrap();
        objects.probe_conditions("demo").await;
        for key in OBJECTS.into_iter().chain(["demo/etcd/new"]) {
            objects.put(key, vec![], Condition::Always).await.unwrap();
        }
    }
    objects.describe("demo")
}

async fn encryption() {
    // What 0.2.0 has stored; the default and the named key of two runs; whether the objects have a KMS key then; whether the run warns.
    for (released, runs, has_key, warns) in [
        (None, [(Some(KMS), None), (Some(KMS), None)], true, false),
        (None, [(Some(AES), Some("own")), (Some(AES), None)], true, false),
        (None, [(Some(KMS), None), (Some(AES), None)], true, false),
        (None, [(Some(KMS), None), (None, None)], true, false),
        (None, [(None, None), (None, None)], false, true),
        (Some(AES), [(Some(AES), None), (Some(KMS), None)], true, false),
        (Some(AES), [(Some(KMS), None), (Some(KMS), None)], false, true),
        (Some(AES), [(Some(KMS), Some("company")), (Some(KMS), None)], true, false),
        (Some(KMS), [(Some(AES), None), (Some(AES), None)], true, false),
    ] {
        let objects = released.into_iter().flat_map(|headers| OBJECTS.map(|key| (key.into(), headers.into()))).collect();
        let (bucket, mut facts) = (Arc::new(Mutex::new(Bucket { objects, ..Bucket::default() })), StoreFacts::default());
        for (default, kms_key) in runs {
            bucket.lock().unwrap().default = default;
            facts = run(&bucket, kms_key, true).await;
        }
        assert_eq!((facts.kms_key.is_some(), facts.warnings.concat().contains("KMS")), (has_key, warns), "{released:?} {runs:?}");
        for (key, headers) in bucket.lock().unwrap().objects.iter().filter(|(key, _)| !key.contains("lock")) {
            assert!(headers.contains(if has_key { "aws:kms" } else { "aes256" }), "{key}: {released:?} {runs:?}");
        }
    }
}

async fn warnings() {
    for ignored_header in ["if-match", "if-none-match"] {
        let bucket = Arc::new(Mutex::new(Bucket { default: Some(AES), ignored_header, ..Bucket::default() }));
        for writes in [true, false] {
            assert!(run(&bucket, None, writes).await.warnings.concat().contains("the lock protects nothing"));
        }
        bucket.lock().unwrap().ignored_header = "";
        assert_eq!(run(&bucket, None, true).await.warnings, [""; 0]);
        for key in OBJECTS {
            *bucket.lock().unwrap().objects.get_mut(key).unwrap() +=
                "x-amz-expiration: expiry-date=\"Fri, 21 Dec 2029 00:00:00 GMT\"\r\n";
            assert!(run(&bucket, None, false).await.warnings.concat().contains(&format!("{key} expires")));
        }
    }
}
