//! Hands requests to this node's own core, as a client would over QUIC: with an id that stays the same at every retry.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use dynamo_core::effect::Reply;
use dynamo_core::state::Declared;
use shared::error::{Failure, Outcome};
use shared::id::{BucketId, Name, RequestId};
use shared::key::Key;
use shared::map::ConflictPolicy;
use shared::sent_once::SentOnce;
use shared::token::Token;
use shared::wire::admin::{Admin, BucketExpects, BucketPatch};
use shared::wire::client::{Get, Got, Put, Sibling, Written};
use shared::wire::plan::Author;
use shared::wire::rpc::{Answer, Request, Verb};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::config::GatewayConfig;
use super::queue::Queue;
use crate::audit::{Caller, Refusal};
use crate::inbox::{ClientAsk, Closed, Intake, ReplyTo};
use crate::server::Reception;

/// How long a request may take, with its retries.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A request that has less time left does not wait for its turn any longer.
const ATTEMPT_MIN: Duration = Duration::from_secs(1);

/// The pauses before the retries: together, about as long as members take to notice that one is gone.
const PAUSES_MS: [u64; 5] = [10, 50, 150, 400, 900];

/// What all connections share.
#[derive(Debug)]
pub(super) struct Backend {
    pub(super) config: GatewayConfig,
    /// The last keys of recent pages of `SCAN`, by their cursors.
    pub(super) cursors: Mutex<VecDeque<(u64, BucketId, Key)>>,
    reception: Arc<Reception>,
    seed: u64,
    requests: AtomicU64,
    sent_once: Mutex<SentOnce>,
    reads: Queue,
    writes: Queue,
    creating: tokio::sync::Mutex<()>,
}

/// A bucket as requests need it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bucket {
    pub(super) id: BucketId,
    pub(super) policy: ConflictPolicy,
    pub(super) value_bytes_max: u64,
}

impl Bucket {
    /// A get with the bucket's own settings.
    pub(super) fn get(self, key: Key) -> Get {
        Get { bucket: self.id, key, r: None, strict: None }
    }

    /// A put with the bucket's own settings. As it stands, it deletes.
    pub(super) fn put(self, key: Key) -> Put {
        Put {
            bucket: self.id,
            key,
            value: None,
            context: None,
            w: None,
            strict: None,
            durability: None,
            time_to_live_ms: None,
        }
    }
}

/// What a get found.
pub(super) enum Found<'a> {
    Nothing,
    One(&'a Sibling),
    /// A value beside a deletion counts as two.
    Several,
}

impl<'a> Found<'a> {
    pub(super) fn of(got: &'a Got) -> Self {
        match got.siblings.as_slice() {
            all if all.iter().all(|sibling| sibling.value.is_none()) => Self::Nothing,
            [one] => Self::One(one),
            _ => Self::Several,
        }
    }
}

/// Milliseconds since 1970.
pub(super) fn now_ms() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// The core has answered another question than was asked.
pub(super) fn strange() -> Failure {
    Failure::Refused { reason: "the node answered another question; please report this".to_owned() }
}

impl Backend {
    pub(super) fn new(config: GatewayConfig, reception: Arc<Reception>, seed: u64) -> Self {
        Self {
            config,
            cursors: Mutex::default(),
            reception,
            seed,
            requests: AtomicU64::new(0),
            sent_once: Mutex::default(),
            reads: Queue::new(),
            writes: Queue::new(),
            creating: tokio::sync::Mutex::default(),
        }
    }

    pub(super) fn node(&self) -> shared::id::NodeId {
        self.reception.node
    }

    /// The declared state that is in force here.
    pub(super) fn declared(&self) -> Result<Arc<Declared>, Failure> {
        self.reception
            .declared
            .borrow()
            .clone()
            .ok_or_else(|| Failure::Waiting { node: self.reception.name.to_string() })
    }

    pub(super) fn bucket(&self, name: &Name) -> Result<Bucket, Failure> {
        let state = &self.declared()?.state;
        let found = state.buckets.iter().find(|(_, bucket)| bucket.name == *name);
        let (&id, bucket) = found.ok_or_else(|| Failure::NoSuchBucket { name: name.to_string() })?;
        Ok(Bucket {
            id,
            policy: bucket.conflict_policy,
            value_bytes_max: bucket.value_bytes_max.unwrap_or(state.value_bytes_max),
        })
    }

    /// Creates a last-writer-wins bucket, unless somebody else was faster. It stands in the audit like any other change.
    pub(super) async fn create(&self, name: &Name, from: SocketAddr) -> Result<Bucket, Failure> {
        let _alone = self.creating.lock().await;
        let mut failure = strange();
        for pause_ms in PAUSES_MS {
            if self.bucket(name).is_ok() {
                break;
            }
            let patch = Box::new(BucketPatch {
                conflict_policy: Some(ConflictPolicy::Lww),
                ..BucketPatch::default()
            });
            let admin = Admin::SetBucket { name: name.clone(), expects: BucketExpects::Absent, patch };
            let author =
                Author { name: format!("the gateway of {}", self.reception.name), serial: String::new() };
            let caller = Caller { known: Some((author.name.clone(), String::new())), from };
            let ask = self.reception.write_down(&caller, author, admin).await?;
            match self.ask(|to| self.reception.doors.ask(ask, to)).await? {
                Reply::Admin(Err(lost @ Failure::NoMajority { .. })) => {
                    return Err(Failure::Refused {
                        reason: format!("the bucket {name} cannot be created now: {lost}"),
                    });
                }
                Reply::Admin(Err(refused)) => failure = refused,
                _ => {}
            }
            sleep(Duration::from_millis(pause_ms)).await;
        }
        self.bucket(name).map_err(|_| failure)
    }

    pub(super) fn note_refusal(&self, from: SocketAddr, code: &str, reason: &str) {
        self.reception.refused_requests.fetch_add(1, Relaxed);
        let (caller, what) = (Caller::new(None, from), "use the gateway".to_owned());
        self.reception.auditor.refused(Refusal {
            caller,
            what,
            code: code.to_owned(),
            reason: reason.to_owned(),
        });
    }

    /// A number that this start of the node gives out once.
    pub(super) fn next_number(&self) -> u64 {
        self.requests.fetch_add(1, Relaxed)
    }

    pub(super) fn next_id(&self) -> RequestId {
        RequestId(RequestId::short(u128::from(self.seed) << 64).0 + u128::from(self.next_number()))
    }

    pub(super) async fn get(&self, get: Get) -> Result<Got, Failure> {
        match self.request(self.next_id(), now_ms(), Verb::Get(get)).await? {
            Answer::Got(got) => Ok(got),
            _ => Err(strange()),
        }
    }

    /// A get that only watches for a change, and does not count as foreground load.
    pub(super) async fn poll(&self, get: Get) -> Result<Got, Failure> {
        self.get(get).await
    }

    /// Writes as of `sent_ms`, which last-writer-wins and the time to live go by.
    pub(super) async fn put(
        &self,
        bucket: Bucket,
        id: RequestId,
        sent_ms: u64,
        put: Put,
    ) -> Result<Written, Failure> {
        let Answer::Written(written) = self.request(id, sent_ms, Verb::Put(put)).await? else {
            return Err(strange());
        };
        // Two writes of one millisecond would tie. So the caller's next one, at whichever node, is of a later one.
        if bucket.policy == ConflictPolicy::Lww && now_ms() == sent_ms {
            sleep(Duration::from_millis(1)).await;
        }
        Ok(written)
    }

    pub(super) async fn request(&self, id: RequestId, sent_ms: u64, verb: Verb) -> Result<Answer, Failure> {
        let (deadline, mut pauses, mut unknown) = (Instant::now() + TIMEOUT, PAUSES_MS.into_iter(), None);
        let token = if let Verb::Put(put) = &verb { Some(Token::of(put.bucket, &put.key)) } else { None };
        let (is_put, mut is_first, mut is_relayed) = (token.is_some(), true, false);
        let queue = if is_put { &self.writes } else { &self.reads };
        loop {
            let Ok(turn) = queue.turn(deadline - ATTEMPT_MIN).await else {
                return Err(
                    unknown.unwrap_or_else(|| Failure::Busy { node: self.reception.name.to_string() })
                );
            };
            let timeout_ms =
                u32::try_from(deadline.duration_since(Instant::now()).as_millis()).unwrap_or(u32::MAX);
            let sent_once = token.map(|token| self.sent_once().take(token)).unwrap_or_default();
            let mut request = Request::new(id, sent_ms, timeout_ms, verb.clone());
            request.sent_once = sent_once;
            let intake = match turn {
                _ if is_relayed => Intake::Relayed,
                Some(_) => Intake::Unlimited,
                None => Intake::Limited,
            };
            let hand_in = |to| self.reception.doors.request(vec![ClientAsk { request, intake, to }]);
            let result = match self.ask(hand_in).await {
                Ok(Reply::Client(response)) => response.result,
                Ok(_) => Err(strange()),
                Err(failure) => Err(failure),
            };
            let Err(failure) = result else {
                if let Some(token) = token.filter(|_| is_first) {
                    self.sent_once().add(token, id);
                }
                return result;
            };
            is_first = false;
            drop(turn);
            if matches!(failure, Failure::Busy { .. }) {
                queue.refused();
            }
            let is_passing = match failure {
                // Another node has not heard yet of a bucket that is known here.
                Failure::UnknownBucket => true,
                Failure::Stopping { .. } | Failure::Left { .. } | Failure::Full { .. } => false,
                _ => failure.is_worth_retrying(),
            };
            // A later refusal does not undo an attempt that may have been written.
            unknown = unknown.or_else(|| (failure.outcome() == Outcome::Unknown).then(|| failure.clone()));
            // The caller knows no other node, so this one asks the others for it.
            if is_put && !is_relayed && matches!(failure, Failure::Full { .. } | Failure::StoreFailed { .. })
            {
                is_relayed = true;
                continue;
            }
            match pauses.next().map(Duration::from_millis) {
                Some(pause) if is_passing && Instant::now() + pause < deadline => sleep(pause).await,
                _ => return Err(unknown.unwrap_or(failure)),
            }
        }
    }

    fn sent_once(&self) -> MutexGuard<'_, SentOnce> {
        self.sent_once.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn ask<F>(&self, hand_in: impl FnOnce(ReplyTo) -> F) -> Result<Reply, Failure>
    where
        F: Future<Output = Result<(), Closed>>,
    {
        let (reply, replied) = oneshot::channel();
        let Reception { is_stopping, name, .. } = &*self.reception;
        if is_stopping.load(Relaxed) || hand_in(ReplyTo::Gateway(reply)).await.is_err() {
            return Err(Failure::Stopping { node: name.to_string() });
        }
        replied.await.map_err(|_| Failure::OutcomeUnknown { needed: 1, reached: 0 })
    }
}
