//! Sends requests of one kind at a fixed mean rate, and routes them like the Rust client.

use std::collections::BTreeMap;

use bytes::Bytes;
use dynamo_core::entropy::Entropy;
use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_types::context::Context;
use dynamo_types::id::{BucketId, NodeId, RequestId};
use dynamo_types::key::{Key, Value};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::sent_once::SentOnce;
use dynamo_types::token::Token;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::client::{Ancestry, Get, Put};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::rpc::{Answer, Request, Verb};
use dynamo_types::wire::settings::BucketConfigPatch;
use dynamo_types::wire::update::{Expiry, Operation, Update, Version};

use crate::cluster::{Cluster, Counts};

/// Used in turn, so that requests for one key never overlap.
const KEYS: u64 = 50;
const REQUESTS: u32 = 200;

/// Long enough for the nodes to notice the rate of gets.
const WARM_UP_US: usize = 2_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Get,
    /// Overwrites in a last-writer-wins bucket.
    Put,
    /// The same through the second owner, as from a gateway.
    ForwardedPut,
    /// Overwrites in a bucket that keeps siblings.
    PutWithContext,
    Increment,
    CompareAndSwap,
}

/// The counts of a run on a new cluster, and its number of requests.
pub(crate) fn measure(kind: Kind, per_second: usize) -> (Counts, u32) {
    let mut client = Client::new(kind);
    let gap_us = 1_000_000 / per_second;
    (0..2 * KEYS).for_each(|_| client.request(if kind == Kind::Get { Kind::Put } else { kind }, 2000));
    if kind == Kind::Get {
        (0..WARM_UP_US / gap_us).for_each(|_| client.request(kind, gap_us));
    }
    client.finish();
    (0..REQUESTS).for_each(|_| client.request(kind, gap_us));
    (client.finish(), REQUESTS)
}

struct Client {
    cluster: Cluster,
    bucket: BucketId,
    entropy: Entropy,
    calls: u64,
    in_flight: BTreeMap<u64, (NodeId, Token, RequestId)>,
    sent_once: BTreeMap<NodeId, SentOnce>,
    contexts: BTreeMap<Token, Context>,
    versions: BTreeMap<Token, Version>,
}

impl Client {
    fn new(kind: Kind) -> Self {
        let mut cluster = Cluster::new();
        let mut patch = BucketConfigPatch::default();
        patch.conflict_policy = (kind != Kind::PutWithContext).then_some(ConflictPolicy::Lww);
        cluster.command(Command::ConfigureBucket {
            name: "b".parse().unwrap(),
            expects: BucketExpects::Absent,
            patch: patch.into(),
        });
        let (&bucket, _) =
            cluster.metadata().state.buckets.iter().find(|(_, bucket)| bucket.name.as_str() == "b").unwrap();
        let (in_flight, sent_once, contexts, versions) = Default::default();
        Self {
            cluster,
            bucket,
            entropy: Entropy::new([0; 32]),
            calls: 0,
            in_flight,
            sent_once,
            contexts,
            versions,
        }
    }

    /// Sends a request, and waits for `gap_us` on average.
    fn request(&mut self, kind: Kind, gap_us: usize) {
        self.calls += 1;
        let key = Key::new(format!("user:{:010}", self.calls % KEYS)).unwrap();
        let token = Token::of(self.bucket, &key);
        let state = &self.cluster.metadata().state;
        let node = state.ring.owners(state.partitions.of(token))[usize::from(kind == Kind::ForwardedPut)];
        let id = RequestId::short(u128::from_be_bytes(*self.entropy.draw_block().first_chunk().unwrap()));
        let mut request = Request::new(id, self.cluster.now().wall.0, 4000, self.verb(kind, key, token));
        if matches!(request.verb, Verb::Put(_)) {
            request.sent_once = self.sent_once.entry(node).or_default().take(token);
        }
        self.in_flight.insert(self.calls, (node, token, id));
        self.cluster.submit(node, Input::Client(CallId(self.calls), request));
        let wait_us = self.entropy.draw_below(2 * gap_us);
        self.wait(wait_us as u64);
    }

    fn verb(&mut self, kind: Kind, key: Key, token: Token) -> Verb {
        let bucket = self.bucket;
        let value = Value(Bytes::from(self.calls.to_be_bytes().repeat(128)));
        match kind {
            Kind::Get => Verb::Get(Get { bucket, key, r: None, strict: None }),
            Kind::Put | Kind::ForwardedPut | Kind::PutWithContext => Verb::Put(Put {
                bucket,
                key,
                value: Some(value),
                context: match self.contexts.remove(&token) {
                    Some(context) if kind == Kind::PutWithContext => Some(context),
                    _ => None,
                },
                w: None,
                strict: None,
                durability: None,
                time_to_live_ms: None,
                ancestry: Ancestry::Context,
                protects_unseen: false,
            }),
            Kind::Increment => {
                Verb::Update(Update::new(bucket, key, vec![Operation::Increment(1)]).or_convergent())
            }
            Kind::CompareAndSwap => {
                let expected = self.versions.remove(&token).unwrap_or_else(Version::absent);
                let put = Operation::Put(value, Expiry::BucketDefault);
                Verb::Update(Update::new(bucket, key, vec![put]).only_if(expected.into()))
            }
        }
    }

    /// Every request has to succeed, because a refusal would look cheap.
    fn wait(&mut self, us: u64) {
        self.cluster.run_for(us);
        for (call, reply) in self.cluster.replies.drain(..) {
            let (node, token, id) = self.in_flight.remove(&call.0).unwrap();
            let Reply::Client(response) = reply else { panic!("not a client's reply: {reply:?}") };
            match response.result.unwrap() {
                Answer::Got(got) => assert_eq!(got.siblings.len(), 1),
                Answer::Written(written) => {
                    self.sent_once.entry(node).or_default().add(token, id);
                    self.contexts.insert(token, written.context.unwrap());
                }
                Answer::Updated(updated) if updated.is_written => {
                    self.versions.insert(token, updated.version);
                }
                other => panic!("unexpected answer: {other:?}"),
            }
        }
    }

    /// Lets the requests in flight finish, and takes the counts since the last call.
    fn finish(&mut self) -> Counts {
        self.wait(5000);
        assert!(self.in_flight.is_empty(), "{} requests have no answer", self.in_flight.len());
        self.cluster.take_counts()
    }
}
