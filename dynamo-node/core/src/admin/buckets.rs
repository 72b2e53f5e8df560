//! Creates, updates and deletes buckets in the cluster metadata (rule P12).
//!
//! Bucket ids are random and never reused, so a deleted bucket's data can be removed without coordination
//! (`retire`). Changed settings apply to later requests only: each value stores its own conflict policy and
//! expiry (rule P5).
//!
//! R+W<=N is allowed. Warning about it is left to the caller.

use shared::error::Failure;
use shared::id::{BucketId, Name};
use shared::map::{Bucket, SIBLINGS_MAX_MOST};
use shared::wire::admin::{BucketExpects, BucketPatch, Done};
use shared::wire::options::{BucketOptions, BucketOptionsPatch};

use crate::entropy::Entropy;
use crate::state::ClusterState;

/// Bounded because the metadata is sent whole, and every node iterates over all buckets for each version.
const BUCKETS_MAX: usize = 1_024;

/// The limit including deleted buckets, whose ids stay in the metadata forever.
const BUCKETS_EVER_MAX: usize = 16_384;

/// The bucket that every cluster has.
const DEFAULT: &str = "default";

/// Creates or updates a bucket in the next version.
pub(super) fn set(
    entropy: &mut Entropy,
    next: &mut ClusterState,
    name: &Name,
    expects: BucketExpects,
    patch: &BucketPatch,
) -> Result<Done, Failure> {
    let existing = named(next, name);
    let is_new = existing.is_none();
    match (existing, expects) {
        (Some(_), BucketExpects::Absent) => {
            let reason = format!("bucket {name} already exists; nothing was changed");
            return Err(Failure::Conflict { reason });
        }
        (None, BucketExpects::Present) => return Err(Failure::NoSuchBucket { name: name.to_string() }),
        _ => {}
    }
    check(next, patch)?;
    let (id, before) = match existing {
        Some((id, bucket)) => (id, bucket.clone()),
        None => (fresh(entropy, next)?, Bucket::plain(name.clone())),
    };
    next.buckets.insert(id, patched(before, patch));
    super::replicas::check_mixed(next)?;
    Ok(Done::BucketSet { version: next.version, id, is_new })
}

/// Changes the options of a bucket that [`set`] has just created or changed.
pub(super) fn set_options(
    next: &mut ClusterState,
    id: BucketId,
    is_new: bool,
    patch: BucketOptionsPatch,
) -> Result<(), Failure> {
    let after = patch.apply(next.options_of(id));
    if !is_new && after.linearizable != next.is_linearizable(id) {
        check_conversion(next, id)?;
    }
    if after == BucketOptions::default() {
        next.bucket_options.remove(&id);
    } else {
        next.bucket_options.insert(id, after);
    }
    Ok(())
}

/// Refuses to change whether a bucket is linearizable, unless it is last-writer-wins and becomes so.
pub(super) fn check_conversion(state: &ClusterState, id: BucketId) -> Result<(), Failure> {
    let (what, remedy) = if state.is_linearizable(id) {
        ("a linearizable bucket stays linearizable", "create a new bucket and import the data")
    } else if !state.is_convergent(id) {
        (
            "a bucket that keeps siblings cannot become linearizable",
            "make it last-writer-wins and resolve its conflicts first",
        )
    } else if !state.has_write_order() {
        (
            "an existing bucket cannot become linearizable until the cluster's upgrade is finished",
            "upgrade every node, then run `dynamo-ctl upgrade finish`",
        )
    } else {
        return Ok(());
    };
    Err(Failure::Refused { reason: format!("{what}; nothing was changed: {remedy}") })
}

/// Deletes a bucket in the next version, and retires its id.
pub(super) fn delete(next: &mut ClusterState, bucket: BucketId) -> Result<Done, Failure> {
    if let Some(name) = next.retired.get(&bucket) {
        let reason = format!("bucket {name} has been deleted since it was looked up; nothing was changed");
        return Err(Failure::Conflict { reason });
    }
    let name = next.buckets.get(&bucket).map(|bucket| bucket.name.clone());
    let name = name.ok_or_else(|| Failure::NoSuchBucket { name: bucket.to_string() })?;
    if name.as_str() == DEFAULT {
        let reason = format!(
            "bucket {DEFAULT} cannot be deleted, because it serves requests that name no bucket; \
             nothing was changed"
        );
        return Err(Failure::Refused { reason });
    }
    next.buckets.remove(&bucket);
    next.bucket_options.remove(&bucket);
    next.retired.insert(bucket, name);
    Ok(Done::BucketDeleted { version: next.version })
}

/// Whether `state` reflects this creation or update, which another proposer may have completed.
pub(super) fn is_set(state: &ClusterState, id: BucketId, is_new: bool, patch: &BucketPatch) -> bool {
    if is_new {
        // The random id identifies the creation, even if the bucket has since been changed or deleted.
        return state.buckets.contains_key(&id) || state.retired.contains_key(&id);
    }
    state.buckets.get(&id).is_some_and(|bucket| patched(bucket.clone(), patch) == *bucket)
}

fn named<'a>(state: &'a ClusterState, name: &Name) -> Option<(BucketId, &'a Bucket)> {
    state.buckets.iter().find(|(_, bucket)| bucket.name == *name).map(|(&id, bucket)| (id, bucket))
}

/// Draws a bucket id that has never been used.
fn fresh(entropy: &mut Entropy, state: &ClusterState) -> Result<BucketId, Failure> {
    let (now, ever) = (state.buckets.len(), state.buckets.len() + state.retired.len());
    if now >= BUCKETS_MAX || ever >= BUCKETS_EVER_MAX {
        let reason = format!(
            "too many buckets ({now} exist, {} deleted): the limit is {BUCKETS_MAX}, or \
             {BUCKETS_EVER_MAX} including deleted ones; nothing was changed",
            ever - now
        );
        return Err(Failure::Refused { reason });
    }
    loop {
        let id = BucketId(entropy.draw_u64());
        if !state.buckets.contains_key(&id) && !state.retired.contains_key(&id) {
            return Ok(id);
        }
    }
}

fn check(state: &ClusterState, patch: &BucketPatch) -> Result<(), Failure> {
    let refuse = |reason: String| Err(Failure::Refused { reason: format!("{reason}; nothing was changed") });
    state.quorum.with(patch.r.flatten(), patch.w.flatten())?;
    let value_bytes_max = patch.value_bytes_max.flatten();
    if let Some(bytes) = value_bytes_max.filter(|bytes| !(1..=state.value_bytes_max).contains(bytes)) {
        let max = state.value_bytes_max;
        return refuse(format!(
            "invalid value limit of {bytes} bytes: must be between 1 and the cluster's limit, {max}"
        ));
    }
    if patch.time_to_live_ms.flatten() == Some(0) {
        return refuse("invalid TTL of 0 ms: must be at least 1 ms, or unset".to_owned());
    }
    let siblings_max = patch.siblings_max.flatten();
    if let Some(siblings) = siblings_max.filter(|siblings| !(1..=SIBLINGS_MAX_MOST).contains(siblings)) {
        return refuse(format!(
            "invalid sibling limit {siblings}: must be between 1 and {SIBLINGS_MAX_MOST}"
        ));
    }
    Ok(())
}

fn patched(bucket: Bucket, patch: &BucketPatch) -> Bucket {
    Bucket {
        r: patch.r.unwrap_or(bucket.r),
        w: patch.w.unwrap_or(bucket.w),
        strict: patch.strict.unwrap_or(bucket.strict),
        durability: patch.durability.unwrap_or(bucket.durability),
        conflict_policy: patch.conflict_policy.unwrap_or(bucket.conflict_policy),
        value_bytes_max: patch.value_bytes_max.unwrap_or(bucket.value_bytes_max),
        time_to_live_ms: patch.time_to_live_ms.unwrap_or(bucket.time_to_live_ms),
        siblings_max: patch.siblings_max.unwrap_or(bucket.siblings_max),
        name: bucket.name,
    }
}

#[cfg(test)]
mod tests {

    use shared::id::ClusterId;
    use shared::level::Durability;
    use shared::map::ConflictPolicy;
    use shared::quorum::Quorum;
    use shared::token::Partitions;

    use super::*;
    use crate::ring::Ring;
    use crate::state::First;

    fn name(text: &str) -> Name {
        text.parse().unwrap()
    }

    /// A cluster with only the default bucket.
    fn state() -> ClusterState {
        First {
            cluster: ClusterId(1),
            name: name("c"),
            lineage: 1,
            members: std::collections::BTreeMap::new(),
            partitions: Partitions::new(8).unwrap(),
            ring: Ring::new(vec![Vec::new(); 8]),
            quorum: Quorum::DEFAULT,
            strict: false,
            durability: Durability::Synced,
            value_bytes_max: 1_024,
            buckets: [(BucketId(1), Bucket::plain(name(DEFAULT)))].into(),
        }
        .into()
    }

    fn entropy() -> Entropy {
        Entropy::new([7; 32])
    }

    fn set_in(
        state: &mut ClusterState,
        bucket: &str,
        expects: BucketExpects,
        patch: &BucketPatch,
    ) -> Result<(BucketId, bool), Failure> {
        match set(&mut entropy(), state, &name(bucket), expects, patch)? {
            Done::BucketSet { id, is_new, .. } => Ok((id, is_new)),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_bucket_is_created_once_changed_and_deleted_and_its_id_is_never_used_again() {
        let mut state = state();
        let plain = BucketPatch::default();
        let (id, is_new) = set_in(&mut state, "carts", BucketExpects::Absent, &plain).unwrap();
        assert!(is_new);
        let again = set_in(&mut state, "carts", BucketExpects::Absent, &plain);
        assert!(matches!(&again, Err(Failure::Conflict { reason }) if reason.contains("carts")), "{again:?}");
        let lww = BucketPatch { conflict_policy: Some(ConflictPolicy::Lww), ..plain.clone() };
        assert_eq!(set_in(&mut state, "carts", BucketExpects::Present, &lww), Ok((id, false)));
        assert_eq!(set_in(&mut state, "carts", BucketExpects::Either, &plain), Ok((id, false)));
        assert_eq!(state.buckets[&id].conflict_policy, ConflictPolicy::Lww, "what is not said stays");

        delete(&mut state, id).unwrap();
        assert_eq!(state.retired.get(&id), Some(&name("carts")));
        assert!(matches!(delete(&mut state, id), Err(Failure::Conflict { .. })), "it is gone already");
        let missing = set_in(&mut state, "carts", BucketExpects::Present, &plain);
        assert_eq!(missing, Err(Failure::NoSuchBucket { name: "carts".to_owned() }));
        // The generator has the same seed, so its first draw is the retired id.
        let (other, _) = set_in(&mut state, "carts", BucketExpects::Either, &plain).unwrap();
        assert_ne!(other, id);
    }

    #[test]
    fn options_need_protocol_3_survive_old_tools_and_go_with_their_bucket() {
        let (mut state, plain) = (state(), BucketPatch::default());
        let (id, _) = set_in(&mut state, "locks", BucketExpects::Absent, &plain).unwrap();
        let mut patch = BucketOptionsPatch::default();
        patch.linearizable = Some(true);
        assert!(set_options(&mut state, id, false, patch).is_err());
        set_options(&mut state, id, true, patch).unwrap();
        assert_eq!(state.form().0.number(), 3);

        set_in(&mut state, "locks", BucketExpects::Present, &plain).unwrap();
        patch.linearizable = Some(false);
        assert!(set_options(&mut state, id, false, patch).is_err());
        assert!(state.is_linearizable(id));
        delete(&mut state, id).unwrap();
        assert!(state.bucket_options.is_empty());
    }

    #[test]
    fn the_default_bucket_can_be_changed_and_not_deleted() {
        let mut state = state();
        let patch = BucketPatch { w: Some(Some(3)), ..BucketPatch::default() };
        assert_eq!(set_in(&mut state, DEFAULT, BucketExpects::Either, &patch), Ok((BucketId(1), false)));
        assert!(matches!(delete(&mut state, BucketId(1)), Err(Failure::Refused { .. })));
        let unheard_of = delete(&mut state, BucketId(0xab));
        assert_eq!(unheard_of, Err(Failure::NoSuchBucket { name: "00000000000000ab".to_owned() }));
    }

    #[test]
    fn settings_that_no_request_could_be_served_with_are_refused_and_change_nothing() {
        let before = state();
        let refused = [
            BucketPatch { r: Some(Some(0)), ..BucketPatch::default() },
            BucketPatch { w: Some(Some(4)), ..BucketPatch::default() },
            BucketPatch { value_bytes_max: Some(Some(0)), ..BucketPatch::default() },
            BucketPatch { value_bytes_max: Some(Some(1_025)), ..BucketPatch::default() },
            BucketPatch { time_to_live_ms: Some(Some(0)), ..BucketPatch::default() },
            BucketPatch { siblings_max: Some(Some(0)), ..BucketPatch::default() },
            BucketPatch { siblings_max: Some(Some(SIBLINGS_MAX_MOST + 1)), ..BucketPatch::default() },
        ];
        for patch in refused {
            let mut state = before.clone();
            let result = set_in(&mut state, "carts", BucketExpects::Either, &patch);
            assert!(
                matches!(result, Err(Failure::Refused { .. } | Failure::BadQuorum { .. })),
                "{patch:?}: {result:?}"
            );
            assert_eq!(state, before, "{patch:?}");
        }
        let loose = BucketPatch { r: Some(Some(1)), w: Some(Some(1)), ..BucketPatch::default() };
        assert!(
            set_in(&mut before.clone(), "carts", BucketExpects::Either, &loose).is_ok(),
            "R+W<=N is allowed"
        );
    }

    #[test]
    fn a_change_that_another_proposer_finished_is_known_for_done() {
        let mut after = state();
        let patch = BucketPatch { siblings_max: Some(Some(8)), ..BucketPatch::default() };
        let before = after.clone();
        let (id, _) = set_in(&mut after, "carts", BucketExpects::Absent, &patch).unwrap();
        assert!(is_set(&after, id, true, &patch) && !is_set(&before, id, true, &patch));
        let another = BucketPatch { siblings_max: Some(None), ..BucketPatch::default() };
        assert!(!is_set(&after, id, false, &another));
        delete(&mut after, id).unwrap();
        assert!(is_set(&after, id, true, &patch), "it was made, whatever became of it");
        assert!(!is_set(&after, id, false, &patch), "and cannot have been changed since");
    }

    #[test]
    fn there_is_an_end_to_the_number_of_buckets_deleted_ones_included() {
        let mut state = state();
        for id in 2..=BUCKETS_EVER_MAX as u64 {
            state.retired.insert(BucketId(id), name("gone"));
        }
        let refused = set_in(&mut state, "carts", BucketExpects::Either, &BucketPatch::default());
        assert!(matches!(refused, Err(Failure::Refused { .. })), "{refused:?}");
        let patch = BucketPatch { w: Some(Some(1)), ..BucketPatch::default() };
        assert!(
            set_in(&mut state, DEFAULT, BucketExpects::Present, &patch).is_ok(),
            "changing is another thing"
        );
    }
}
