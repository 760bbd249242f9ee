//! Errors of the store, in words: what failed, where, why, what to type next.

use std::fmt;

use jiff::Timestamp;

use super::envelope::Unreadable;
use super::objects::ObjectError;
use super::status::{Earlier, LockStatus};
use crate::address::UrlParts;
use crate::clean::marked;
use crate::suggestion::Suggest;

/// What went wrong with a cluster's store. Cloned where several waiting updates failed together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreError {
    /// Another run holds the lock; exit code 4.
    Locked {
        cluster: String,
        location: String,
        held: Box<LockStatus>,
    },
    /// Somebody else wrote the state since it was read: this run may start nothing more.
    Lost {
        cluster: String,
        location: String,
        by: String,
        when: Timestamp,
    },
    /// The state was removed since it was read.
    Gone {
        cluster: String,
        location: String,
    },
    /// The lock that this run held was broken or taken over.
    LockBroken {
        cluster: String,
        location: String,
        by: Option<String>,
    },
    /// No answer, however often it was asked: the write may have happened.
    NoAnswer {
        location: String,
        message: String,
    },
    /// The store's permissions do not allow it.
    Denied {
        location: String,
        message: String,
    },
    Failed {
        location: String,
        message: String,
    },
    /// The state is there and cannot be used.
    State {
        cluster: String,
        location: String,
        why: Unreadable,
        /// The newest whole state that it has replaced, where the store keeps one.
        earlier: Option<Box<Earlier>>,
    },
    /// Another program keeps something where a new cluster would be.
    Foreign {
        cluster: String,
        location: String,
    },
    /// Anyone can read the store, so it gets no secret.
    Public {
        cluster: String,
        location: String,
    },
    /// A name that cannot be a folder of the store.
    Name {
        name: String,
        what: &'static str,
    },
    NoRevision {
        cluster: String,
        number: u32,
        newest: Option<u32>,
    },
}

impl StoreError {
    pub fn is_missing_bucket(&self) -> bool {
        matches!(self, Self::Failed { location, message } if *message == describe_missing_bucket(bucket_of(location)))
    }

    /// 4 where the lock is held, otherwise 1.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Locked { .. } => 4,
            _ => 1,
        }
    }

    /// Whether this run has lost the state to another one: nothing that it writes can succeed any more.
    pub fn is_fenced(&self) -> bool {
        matches!(self, Self::Lost { .. } | Self::Gone { .. } | Self::State { .. })
    }

    /// Where the state is now, if this store has only a pointer to it.
    pub fn moved_to(&self) -> Option<&str> {
        match self {
            Self::State { why: Unreadable::Moved(to), .. } => Some(to),
            _ => None,
        }
    }

    /// Whether this store has a copy of the state that was not activated.
    pub fn is_copy(&self) -> bool {
        matches!(self, Self::State { why: Unreadable::Copy(_), .. })
    }

    pub(crate) fn of_object(location: &str, error: ObjectError) -> Self {
        let place = |key: &str| if key.is_empty() { location.to_owned() } else { format!("{location}/{key}") };
        match error {
            ObjectError::Conflict { key } => {
                Self::NoAnswer { location: place(&key), message: "other runs keep changing it".into() }
            }
            ObjectError::Ambiguous { key, message } => Self::NoAnswer { location: place(&key), message },
            ObjectError::Denied { key, message } => Self::Denied { location: place(&key), message },
            ObjectError::Failed { key, message } => Self::Failed { location: place(&key), message },
        }
    }

    pub fn what(&self) -> String {
        match self {
            Self::Locked { cluster, .. } => format!("{cluster} is locked by another run"),
            Self::Lost { cluster, .. } => format!("the state of {cluster} was written by somebody else; this run stops"),
            Self::Gone { cluster, .. } => format!("the state of {cluster} was removed while this run was using it"),
            Self::LockBroken { cluster, .. } => format!("this run no longer holds the lock of {cluster}"),
            Self::NoAnswer { .. } => "the state store does not answer".into(),
            Self::Denied { .. } => "the state store refuses access".into(),
            Self::Failed { .. } => "the state store cannot be used".into(),
            Self::Public { cluster, .. } => {
                format!("anyone can read the state store of {cluster}, so no secret was written to it")
            }
            Self::State { cluster, why: Unreadable::Moved(_), .. } => format!("the state of {cluster} is no longer here"),
            Self::State { cluster, .. } => format!("the state of {cluster} cannot be used"),
            Self::Foreign { cluster, .. } => format!("the files at the location of {cluster} do not belong to kubewright"),
            Self::Name { name, what } => format!("`{name}` cannot be the name of a {what}"),
            Self::NoRevision { cluster, number, .. } => format!("{cluster} has no revision {number}"),
        }
    }

    fn place(&self) -> Option<&str> {
        match self {
            Self::Locked { location, .. }
            | Self::Lost { location, .. }
            | Self::Gone { location, .. }
            | Self::LockBroken { location, .. }
            | Self::NoAnswer { location, .. }
            | Self::Denied { location, .. }
            | Self::Failed { location, .. }
            | Self::State { location, .. }
            | Self::Public { location, .. }
            | Self::Foreign { location, .. } => Some(location),
            Self::Name { .. } | Self::NoRevision { .. } => None,
        }
    }

    /// Where it is, and why: labels with their texts.
    pub fn rows(&self) -> Vec<(&'static str, String)> {
        self.place().map(|place| ("where", place.to_owned())).into_iter().chain(self.why()).collect()
    }

    fn why(&self) -> Vec<(&'static str, String)> {
        match self {
            Self::Locked { held, .. } => held.facts(),
            Self::Lost { by, when, .. } => vec![("by", by.clone()), ("at", when.strftime("%F %TZ").to_string())],
            Self::Gone { .. } => vec![("why", "another run deleted the cluster or its state".into())],
            Self::LockBroken { by, .. } => {
                let why = by.as_ref().map_or("it was broken".into(), |by| format!("it was broken and is now held by {by}"));
                vec![("why", why)]
            }
            Self::NoAnswer { message, .. } | Self::Denied { message, .. } | Self::Failed { message, .. } => {
                vec![("why", message.clone())]
            }
            Self::State { why: why @ Unreadable::Moved(_), .. } => {
                vec![("why", why.to_string()), ("hint", "this file only points there; delete it once the cluster is gone".into())]
            }
            Self::State { why, earlier, .. } => {
                let whole = earlier.as_ref().map(|earlier| {
                    let Earlier { serial, written, writer } = earlier.as_ref();
                    ("whole", format!("serial {serial}, written at {} by {writer}", written.strftime("%F %TZ")))
                });
                [("why", why.to_string())].into_iter().chain(whole).collect()
            }
            Self::Public { .. } => vec![("why", "the bucket answers requests without credentials".into())],
            Self::Foreign { .. } => vec![("why", "other software keeps files there; nothing was touched".into())],
            Self::Name { .. } => {
                vec![("why", "it needs letters, digits, `.`, `_` and `-`, the first not a dot, at most 200".into())]
            }
            Self::NoRevision { newest, .. } => {
                vec![("why", newest.map_or("none is registered".into(), |newest| format!("the newest is {newest}")))]
            }
        }
    }

    pub fn next(&self) -> Option<String> {
        Some(match self {
            Self::Locked { cluster, held, .. } if !held.readable => {
                format!("{}      (if you are sure that no run is active)", Suggest::LockBreak.of(cluster))
            }
            Self::Locked { held, .. } if held.stale || held.gone => "run the same command again; it takes the lock over".into(),
            Self::Locked { cluster, .. } => {
                format!("the same command with --lock-wait 10m waits for it; {} shows it", Suggest::LockStatus.of(cluster))
            }
            Self::Lost { cluster, .. } | Self::LockBroken { cluster, .. } => {
                format!("{}; when the lock is free, run the same command again", Suggest::LockStatus.of(cluster))
            }
            Self::Gone { .. } => Suggest::GetClusters.unnamed().into(),
            Self::NoAnswer { .. } => "run the same command again; it continues from what was recorded".into(),
            Self::Public { .. } => {
                "remove the public access to these objects from the bucket's policy, then run the same command again".into()
            }
            Self::State { why: Unreadable::Moved(to), .. } => {
                format!("run the same command with --state {}, or set KUBEWRIGHT_STATE to that", crate::shell::word(to))
            }
            Self::State { cluster, why: Unreadable::Copy(of), .. } => {
                format!(
                    "use --state {}; or, if the cluster is lost:  {}",
                    crate::shell::word(of),
                    Suggest::StateActivate.of(cluster)
                )
            }
            Self::Failed { location, .. } if self.is_missing_bucket() => {
                format!("correct its name, or create it:  aws s3 mb s3://{}", bucket_of(location))
            }
            Self::Denied { .. } | Self::Failed { .. } => "fix that, then run the same command again".into(),
            Self::State { why: Unreadable::Newer(_) | Unreadable::Unknown(_), .. } => {
                "use that newer kubewright; nothing was changed".into()
            }
            Self::State { why: Unreadable::OtherCluster(name), .. } => {
                format!("put it back under {name}, and this cluster's own state here; nothing was changed")
            }
            Self::State { cluster, earlier: Some(_), .. } => format!(
                "{}      (restores the intact one; what was recorded after it is found by tags)",
                Suggest::Recover.of(cluster).flag("--previous").yes()
            ),
            Self::Foreign { .. } => "another --state, with a dedicated directory or prefix".into(),
            Self::State { cluster, .. } => {
                format!(
                    "restore a current copy of that file; or rebuild it:  {}; nothing was changed",
                    Suggest::Recover.of(cluster)
                )
            }
            Self::Name { .. } => return None,
            Self::NoRevision { cluster, .. } => {
                format!(
                    "name one that is registered; or store your spec again:  {}",
                    Suggest::Update.of(cluster).option("-f", "FILE").yes()
                )
            }
        })
    }
}

pub(crate) fn describe_missing_bucket(bucket: &str) -> String {
    format!("bucket {bucket} does not exist")
}

fn bucket_of(location: &str) -> &str {
    UrlParts::split_as("s3", location).map_or("", |url| url.authority)
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&marked(&self.what()))?;
        for (word, text) in self.rows().into_iter().chain(self.next().map(|next| ("next", next))) {
            write!(f, "\n  {word:<9} {}", marked(&text))?;
        }
        Ok(())
    }
}

impl std::error::Error for StoreError {}

/// `41 s`, `5 min 2 s`, `3 h 0 min`, `2 days 4 h`.
pub(crate) fn span(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds} s"),
        60..3600 => format!("{} min {} s", seconds / 60, seconds % 60),
        3600..172_800 => format!("{} h {} min", seconds / 3600, seconds % 3600 / 60),
        _ => format!("{} days {} h", seconds / 86_400, seconds % 86_400 / 3600),
    }
}
