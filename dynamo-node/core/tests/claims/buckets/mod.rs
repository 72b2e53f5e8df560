//! Buckets (rules P5 and P12): online creation, updates and deletion, and the effect of their settings on
//! requests.

mod clocks;
mod deleting;
mod making;
mod order;
mod settings;
mod stale;

use shared::error::Failure;
use shared::id::{BucketId, Name};
use shared::wire::admin::{Admin, AdminResult, BucketExpects, BucketPatch, Done};

use crate::fixture::Fixture;

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

/// Builds the request that creates or updates a bucket.
fn wish(bucket: &str, expects: BucketExpects, patch: BucketPatch) -> Admin {
    Admin::SetBucket { name: name(bucket), expects, patch: Box::new(patch) }
}

fn set(fixture: &mut Fixture, node: u64, bucket: &str, patch: BucketPatch) -> Result<BucketId, Failure> {
    match fixture.admin(node, wish(bucket, BucketExpects::Either, patch))? {
        Done::BucketSet { id, .. } => Ok(id),
        other => panic!("{other:?}"),
    }
}

/// Creates or updates a bucket, and directs further requests to it.
fn use_bucket(fixture: &mut Fixture, bucket: &str, patch: BucketPatch) -> BucketId {
    let id = set(fixture, 1, bucket, patch).unwrap();
    // Let the change reach every node.
    fixture.pass(500);
    fixture.used = Some(id);
    id
}

fn delete(fixture: &mut Fixture, node: u64, bucket: BucketId) -> AdminResult {
    fixture.admin(node, Admin::DeleteBucket { bucket })
}

/// Counts a bucket's objects and hints on a node.
fn left(fixture: &Fixture, node: u64, bucket: BucketId) -> (usize, usize) {
    let store = fixture.store(node);
    let objects = store.objects.keys().filter(|row| row.bucket() == bucket).count();
    let hints = store.hints.values().flat_map(|rows| rows.keys());
    (objects, hints.filter(|row| row.bucket() == bucket).count())
}
