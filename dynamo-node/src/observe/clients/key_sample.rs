//! A sample of recent requests, which tells who uses a hot key. Telemetry cannot: it counts keys at the
//! coordinator, which does not know the client of a forwarded request.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use dynamo_types::id::BucketId;
use dynamo_types::token::Token;
use dynamo_types::wire::balance::KeyTraffic;
use dynamo_types::wire::observed::clients::ClientId;

use super::{Clients, lock};

/// A prime, so that the clock's resolution does not bias the sample.
const ONE_IN: u32 = 17;

const KEY_BYTES_MAX: usize = 128;

const SAMPLES_MAX: usize = 1_024;

/// How many keys are reported, and how many clients of each.
const REPORTED_MAX: usize = 8;

/// Oldest first, each with the node's uptime in milliseconds.
pub(super) type KeySample = VecDeque<(u64, Sampled)>;

#[derive(Debug, Clone)]
pub(super) struct Sampled {
    pub(super) bucket: BucketId,
    pub(super) token: Token,
    pub(super) key: Bytes,
    pub(super) client: ClientId,
}

/// The start of a key, for samples and the slow log. It is a copy, because the key would keep its whole network frame alive.
pub(super) fn truncated(key: &[u8]) -> Bytes {
    Bytes::copy_from_slice(key.get(..KEY_BYTES_MAX).unwrap_or(key))
}

/// The last digits of a latency are random, and need no shared state.
pub(super) fn is_sampled(latency: Duration) -> bool {
    latency.subsec_nanos().is_multiple_of(ONE_IN)
}

impl Clients {
    pub(super) fn add_sample(&self, request: Sampled) {
        let mut sample = lock(&self.key_sample);
        if sample.len() == SAMPLES_MAX {
            sample.pop_front();
        }
        sample.push_back((self.now().uptime_ms, request));
    }

    /// The most requested keys of the last seconds.
    pub(crate) fn hot_keys(&self, seconds: u32) -> Vec<KeyTraffic> {
        let mut sample = lock(&self.key_sample).clone();
        let now_ms = self.now().uptime_ms;
        let window_ms = u64::from(seconds) * 1_000;
        sample.retain(|(at_ms, _)| now_ms - at_ms < window_ms);
        // On a busy node, the sample covers only the end of the window.
        let oldest = if sample.len() == SAMPLES_MAX { sample.front() } else { None };
        let covered_ms = oldest.map_or(window_ms, |(at_ms, _)| now_ms - at_ms);
        let weight = u64::from(ONE_IN) * window_ms / covered_ms.max(1);
        let mut by_key = BTreeMap::<_, BTreeMap<ClientId, u64>>::new();
        for (_, Sampled { bucket, token, key, client }) in sample {
            *by_key.entry((token, bucket, key)).or_default().entry(client).or_default() += weight;
        }
        let keys = by_key.into_iter().map(|((token, bucket, key), clients)| {
            let requests = clients.values().sum();
            KeyTraffic { bucket, token, key, requests, clients: top(clients, |(_, requests)| *requests) }
        });
        top(keys, |key| key.requests)
    }
}

fn top<T>(all: impl IntoIterator<Item = T>, requests: impl Fn(&T) -> u64) -> Vec<T> {
    let mut all = Vec::from_iter(all);
    all.sort_by_key(|one| Reverse(requests(one)));
    all.truncate(REPORTED_MAX);
    all
}
