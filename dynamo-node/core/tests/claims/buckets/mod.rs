//! Buckets (rules P5 and P12): online creation, updates and deletion, and the effect of their settings on
//! requests.

mod clocks;
mod contexts;
mod creating;
mod deleting;
mod order;
mod restarted_clock;
mod settings;
mod stale;

use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, Name};
use dynamo_types::wire::admin::{AdminResult, BucketExpects, Done};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::settings::BucketConfigPatch;

use crate::fixture::Fixture;

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

/// Builds the request that creates or updates a bucket.
fn set_bucket_request(bucket: &str, expects: BucketExpects, patch: BucketConfigPatch) -> Command {
    Command::ConfigureBucket { name: name(bucket), expects, patch: Box::new(patch) }
}

fn set(
    fixture: &mut Fixture,
    node: u64,
    bucket: &str,
    patch: BucketConfigPatch,
) -> Result<BucketId, Failure> {
    match fixture.admin(node, set_bucket_request(bucket, BucketExpects::Either, patch))? {
        Done::BucketSet { id, .. } => Ok(id),
        other => panic!("{other:?}"),
    }
}

/// Creates or updates a bucket, and directs further requests to it.
fn use_bucket(fixture: &mut Fixture, bucket: &str, patch: BucketConfigPatch) -> BucketId {
    let id = set(fixture, 1, bucket, patch).unwrap();
    // Let the change reach every node.
    fixture.run_for(500);
    fixture.current_bucket = Some(id);
    id
}

fn delete(fixture: &mut Fixture, node: u64, bucket: BucketId) -> AdminResult {
    fixture.admin(node, Command::DeleteBucket { bucket })
}

/// Counts a bucket's objects and hints on a node.
fn left(fixture: &Fixture, node: u64, bucket: BucketId) -> (usize, usize) {
    let store = fixture.store(node);
    let objects = store.objects.keys().filter(|row| row.bucket() == bucket).count();
    let hints = store.hints.values().flat_map(|rows| rows.keys());
    (objects, hints.filter(|row| row.bucket() == bucket).count())
}
