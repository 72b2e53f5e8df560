//! Buckets (rules P5, P12): made, changed and deleted while the cluster runs; what requests go by; and what becomes of the data
//! of a deleted one, wherever it lies.

mod clocks;
mod deleting;
mod making;
mod settings;

use shared::error::Failure;
use shared::id::{BucketId, Name};
use shared::wire::admin::{Admin, AdminResult, BucketExpects, BucketPatch, Done};

use crate::stage::Stage;

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

/// What an administrator asks to have a bucket so.
fn wish(bucket: &str, expects: BucketExpects, patch: BucketPatch) -> Admin {
    Admin::SetBucket { name: name(bucket), expects, patch: Box::new(patch) }
}

fn set(stage: &mut Stage, node: u64, bucket: &str, patch: BucketPatch) -> Result<BucketId, Failure> {
    match stage.admin(node, wish(bucket, BucketExpects::Either, patch))? {
        Done::BucketSet { id, .. } => Ok(id),
        other => panic!("{other:?}"),
    }
}

/// Has requests go to a bucket that is created, or changed.
fn use_bucket(stage: &mut Stage, bucket: &str, patch: BucketPatch) -> BucketId {
    let id = set(stage, 1, bucket, patch).unwrap();
    // Every node hears of it.
    stage.pass(500);
    stage.used = Some(id);
    id
}

fn delete(stage: &mut Stage, node: u64, bucket: BucketId) -> AdminResult {
    stage.admin(node, Admin::DeleteBucket { bucket })
}

/// How much of a bucket lies on a node's disk: objects, and hints for others.
fn left(stage: &Stage, node: u64, bucket: BucketId) -> (usize, usize) {
    let store = stage.store(node);
    let objects = store.objects.keys().filter(|row| row.bucket() == bucket).count();
    let hints = store.hints.values().flat_map(|rows| rows.keys());
    (objects, hints.filter(|row| row.bucket() == bucket).count())
}
