//! Keeps keys and values from `operator` certificates, which may not read data.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use dynamo_core::metadata::ClusterMetadata;
use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::key::{Key, Value};
use dynamo_types::mask::{masked, shown_prefix};
use dynamo_types::token::Token;
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::observed::slowlog::SlowRequest;
use dynamo_types::wire::telemetry::Packed;

/// How many listings can be continued.
const CURSORS_MAX: usize = 256;

type Cursor = Option<(BucketId, Key)>;

/// The keys at which recent pages ended. Operators continue with their masks.
#[derive(Debug, Default)]
pub(crate) struct Cursors(Mutex<VecDeque<(BucketId, Key)>>);

/// Masks one query's report.
#[derive(Debug)]
pub(crate) struct Mask {
    pub(crate) cursors: Arc<Cursors>,
    pub(crate) metadata: Option<Arc<ClusterMetadata>>,
}

impl Mask {
    /// Resolves a query's cursor. A filter by prefix would reveal a key byte by byte.
    pub(crate) fn admit(&self, query: &mut Query) -> Result<(), Failure> {
        match query {
            Query::Conflicts(asked) if shown_prefix(&asked.prefix) != asked.prefix => {
                let reason = "an operator certificate sees only the first word of a key, so it can filter only by a \
                              prefix such as `cart:`";
                Err(Failure::NotAuthorised { reason: reason.to_owned() })
            }
            Query::Conflicts(asked) => self.resolve(&mut asked.after),
            Query::LargestKeys(asked) => self.resolve(&mut asked.after),
            Query::Quarantine { after, .. } => self.resolve(after),
            _ => Ok(()),
        }
    }

    pub(crate) fn apply(&self, report: &mut Report) {
        match report {
            Report::Conflicts(page) => {
                page.conflicts.iter_mut().for_each(|conflict| mask(conflict.bucket, &mut conflict.key));
                page.is_masked = true;
                self.remember(&mut page.next);
            }
            Report::LargestKeys(page) => {
                page.keys.iter_mut().for_each(|large| mask(large.bucket, &mut large.key));
                self.remember(&mut page.next);
            }
            Report::Quarantine(page) => {
                for record in &mut page.records {
                    mask(record.bucket, &mut record.key);
                    record
                        .values
                        .iter_mut()
                        .flat_map(|held| &mut held.value)
                        .for_each(|value| *value = Value::from(""));
                }
                self.remember(&mut page.next);
            }
            Report::Node(node) | Report::Status(node) => {
                node.large_collections.iter_mut().for_each(|large| mask(large.bucket, &mut large.key));
            }
            Report::Load(load) => load.keys.iter_mut().for_each(|hot| mask_start(&mut hot.key, hot.token)),
            Report::Telemetry(page) => page.samples.retain_mut(mask_sample),
            Report::SlowLog(page) => page.entries.iter_mut().for_each(|entry| self.mask_slow(entry)),
            Report::Evidence(evidence) => {
                evidence.requests.iter_mut().for_each(|sampled| self.mask_slow(&mut sampled.request));
            }
            // Many messages quote a key.
            Report::Clients(clients) => clients.errors.iter_mut().for_each(|errors| errors.message = None),
            _ => {}
        }
    }

    fn mask_slow(&self, entry: &mut SlowRequest) {
        let mut buckets = self.metadata.iter().flat_map(|metadata| &metadata.state.buckets);
        let bucket = buckets.find(|(_, bucket)| Some(&bucket.name) == entry.bucket.as_ref());
        let key = entry.key.take().and_then(|key| Key::new(key).ok());
        entry.key = bucket.zip(key).map(|((&bucket, _), key)| masked_key(bucket, &key).into());
    }

    fn remember(&self, next: &mut Cursor) {
        let Some((bucket, key)) = next else { return };
        let mut cursors = self.cursors.0.lock().unwrap_or_else(PoisonError::into_inner);
        cursors.truncate(CURSORS_MAX - 1);
        cursors.push_front((*bucket, key.clone()));
        mask(*bucket, key);
    }

    fn resolve(&self, after: &mut Cursor) -> Result<(), Failure> {
        let Some((bucket, shown)) = after else { return Ok(()) };
        let cursors = self.cursors.0.lock().unwrap_or_else(PoisonError::into_inner);
        let found = cursors.iter().find(|(of, key)| of == bucket && masked_key(*of, key) == *shown);
        let reason = "this node cannot continue the listing; start it again";
        *after = Some(found.ok_or_else(|| Failure::Refused { reason: reason.to_owned() })?.clone());
        Ok(())
    }
}

fn masked_key(bucket: BucketId, key: &Key) -> Key {
    Key::new(masked(key.as_bytes(), Token::of(bucket, key))).expect("a mask is short, and not empty")
}

fn mask(bucket: BucketId, key: &mut Key) {
    *key = masked_key(bucket, key);
}

/// For a report that has only the start of a key.
fn mask_start(key: &mut Bytes, token: Token) {
    *key = masked(key, token).into();
}

/// Returns whether the sample could be read.
fn mask_sample(packed: &mut Packed) -> bool {
    let Ok(mut sample) = packed.unpack() else { return false };
    for hot in &mut sample.hottest {
        mask_start(&mut hot.key, hot.token);
        hot.key_bytes = u32::try_from(hot.key.len()).unwrap_or(u32::MAX);
    }
    *packed = Packed::new(&sample);
    true
}
