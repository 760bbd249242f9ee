//! The one way to read the Kubernetes API: in pages, through one control-plane node, with errors told apart by their status.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::select_ok;
use jiff::Timestamp;

use super::{Connection, NodeError};
use crate::inspect::Query;
use crate::inspect::objects::{Listing, Page, Reading, Replies, Reply, Request};

/// The objects that one call asks for. It is halved for as long as the answer is too large.
const OBJECTS: usize = 1000;
/// The shortest page, unless the objects are too large for it. So one call carries at most 20 lists.
const SHORTEST_PAGE: usize = 50;
/// The requests of one call.
const REQUESTS: usize = 100;
/// How often a list starts again because its token has expired. That takes five minutes, or a compaction of etcd.
const RESTARTS: usize = 3;
/// How often a request is repeated after the status 429, a second apart. An API server that fills its cache answers so.
const REPEATS: usize = 10;

const NOT_FOUND: u16 = 404;
const EXPIRED: u16 = 410;
const TOO_MANY_REQUESTS: u16 = 429;

pub struct Api {
    connection: Connection,
    slots: Vec<String>,
    /// The index of the slot that has answered last. The others are asked only if it fails.
    preferred: AtomicUsize,
    /// For one call.
    patience: Option<Duration>,
}

/// A listing that is not whole yet.
struct Unfinished<'a> {
    reading: &'a mut dyn Reading,
    token: String,
    restarts: usize,
    repeats: usize,
}

impl Connection {
    /// Through the control-plane nodes that are ready.
    pub fn api(&self) -> Api {
        self.api_through(self.list_control_planes())
    }

    /// Through the first of these machines that answers.
    pub fn api_through(&self, slots: impl IntoIterator<Item = impl AsRef<str>>) -> Api {
        let slots = slots.into_iter().map(|slot| slot.as_ref().to_owned()).collect();
        Api { connection: self.clone(), slots, preferred: AtomicUsize::new(0), patience: None }
    }
}

impl Api {
    /// Gives up on a machine whose answer to one call takes longer. A long list takes many calls.
    #[must_use]
    pub fn with_patience(self, patience: Duration) -> Self {
        Self { patience: Some(patience), ..self }
    }

    /// Prefers the machine that answers first, so that a dead one costs no time. Each is asked only for its version.
    pub async fn prefer_fastest(self) -> Result<Self, NodeError> {
        if self.slots.len() > 1 {
            let (version, api) = (&[Request { path: "/version".into(), ..Request::default() }], &self);
            let mut races = vec![];
            for (index, slot) in self.slots.iter().enumerate() {
                races.push(Box::pin(async move { api.ask(version, slot).await.map(|_| index) }));
            }
            self.preferred.store(select_ok(races).await?.0, Ordering::Relaxed);
        }
        Ok(self)
    }

    pub async fn list<T: Send + Sync + 'static>(&self, mut listing: Listing<T>) -> Result<Vec<T>, NodeError> {
        self.read(vec![&mut listing]).await?;
        Ok(listing.items)
    }

    /// Fills all of these, with as few calls as their size allows, and returns the control plane's time at the last call.
    /// After an error, none of them may be used.
    pub async fn read(&self, readings: Vec<&mut dyn Reading>) -> Result<Timestamp, NodeError> {
        let mut waiting = VecDeque::new();
        for reading in readings {
            waiting.push_back(Unfinished { reading, token: String::new(), restarts: 0, repeats: 0 });
        }
        let (mut objects, mut time) = (OBJECTS, Timestamp::UNIX_EPOCH);
        while !waiting.is_empty() {
            let requests = plan_call(&waiting, objects);
            let (slot, answer) = match self.ask_any(&requests).await {
                Err(error) if error.is_oversized() && objects > 1 => {
                    objects /= 2;
                    continue;
                }
                answer => answer?,
            };
            let Replies { time: now, replies } = Replies::parse(&answer, requests.len()).map_err(|why| refuse(slot, why))?;
            time = now;
            let is_throttled = replies.iter().any(|reply| reply.status == TOO_MANY_REQUESTS);
            let later = waiting.split_off(requests.len());
            // Those that have begun come first, so that their tokens do not expire.
            for (mut unfinished, reply) in std::mem::take(&mut waiting).into_iter().zip(replies) {
                if !unfinished.take(&reply, time).map_err(|why| refuse(slot, why))? {
                    waiting.push_back(unfinished);
                }
            }
            waiting.extend(later);
            if is_throttled {
                self.connection.clock.wait(Duration::from_secs(1)).await;
            }
        }
        Ok(time)
    }

    /// A token is valid at every API server of a cluster, so a list continues where a machine has failed.
    async fn ask_any(&self, requests: &[Request]) -> Result<(&str, String), NodeError> {
        let mut kept: Option<NodeError> = None;
        let first = self.preferred.load(Ordering::Relaxed);
        for (index, slot) in self.slots.iter().enumerate().cycle().skip(first).take(self.slots.len()) {
            match self.ask(requests, slot).await {
                Ok(answer) => {
                    self.preferred.store(index, Ordering::Relaxed);
                    return Ok((slot, answer));
                }
                Err(error) if error.is_oversized() => return Err(error),
                // What a machine has answered says more than that another one is down.
                Err(error) => kept = kept.filter(NodeError::is_answer).or(Some(error)),
            }
        }
        Err(kept.unwrap_or_else(|| NodeError { exit: None, ..refuse("", "no control-plane node runs".into()) }))
    }

    /// Fails if another machine may know better.
    async fn ask(&self, requests: &[Request], slot: &str) -> Result<String, NodeError> {
        let give_up = async {
            match self.patience {
                Some(patience) => self.connection.clock.wait(patience).await,
                None => std::future::pending().await,
            }
        };
        let answer = tokio::select! {
            biased;
            answer = self.connection.ask(Query::Objects(requests.to_vec()), slot) => answer?,
            () = give_up => {
                let error = refuse(slot, "no control-plane node answered in time".into());
                return Err(NodeError { exit: None, retryable: true, ..error });
            }
        };
        let replies = Replies::parse(&answer, requests.len()).map_err(|why| refuse(slot, why))?.replies;
        for (request, reply) in requests.iter().zip(replies) {
            if ![200, NOT_FOUND, EXPIRED, TOO_MANY_REQUESTS].contains(&reply.status) {
                return Err(refuse(slot, explain_refusal(request, &reply)));
            }
        }
        Ok(answer)
    }
}

/// The requests for as many of the first listings as fit into one call. The lists among them share its objects.
fn plan_call(waiting: &VecDeque<Unfinished<'_>>, objects: usize) -> Vec<Request> {
    let (mut requests, mut lists) = (vec![], 0);
    for Unfinished { reading, token, .. } in waiting.iter().take(REQUESTS.min(objects)) {
        let mut request = reading.request().clone();
        if let Some(page) = &mut request.page {
            if lists == (objects / SHORTEST_PAGE).max(1) {
                break;
            }
            lists += 1;
            page.token.clone_from(token);
        }
        requests.push(request);
    }
    for Page { limit, .. } in requests.iter_mut().filter_map(|request| request.page.as_mut()) {
        *limit = objects / lists;
    }
    requests
}

impl Unfinished<'_> {
    /// Returns whether the listing is whole now.
    fn take(&mut self, reply: &Reply<'_>, time: Timestamp) -> Result<bool, String> {
        if self.token.is_empty() {
            self.reading.begin(time);
        }
        match reply.status {
            200 => {
                let path = self.reading.request().path.clone();
                let token = self.reading.take_page(reply.body);
                let token = token.map_err(|error| format!("the API's answer for {path} cannot be read: {error}"))?;
                if !token.is_empty() && token == self.token {
                    return Err(format!("the API server repeats one page of {path}"));
                }
                (self.token, self.repeats) = (token, 0);
                Ok(self.token.is_empty())
            }
            NOT_FOUND if self.reading.request().page.is_none() => Ok(true),
            EXPIRED if self.restarts < RESTARTS => {
                (self.token, self.restarts) = (String::new(), self.restarts + 1);
                Ok(false)
            }
            TOO_MANY_REQUESTS if self.repeats < REPEATS => {
                self.repeats += 1;
                Ok(false)
            }
            _ => Err(explain_refusal(self.reading.request(), reply)),
        }
    }
}

fn explain_refusal(request: &Request, reply: &Reply<'_>) -> String {
    format!("the API server answers GET {} with {}", request.path, reply.explain())
}

/// The machine has answered, and the answer is of no use.
fn refuse(slot: &str, cause: String) -> NodeError {
    let cause = crate::clean::line(&cause);
    NodeError {
        exit: Some(1),
        retryable: false,
        left: "nothing was changed".into(),
        ..NodeError::lost(slot, "", "ask".into(), cause, 0)
    }
}
