//! Creates, updates and deletes buckets in the cluster metadata (rule P12).
//!
//! Bucket ids are random and never reused, so a deleted bucket's data can be removed without coordination
//! (`retire`). Changed settings apply to later requests only: each value stores its own conflict policy and
//! expiry (rule P5).
//!
//! R+W<=N is allowed. Warning about it is left to the caller.
//!
//! A last-writer-wins bucket becomes linearizable by a metadata change alone. All members must be up, and `dynamo-ctl`
//! checks that there are no hints, so every acknowledged write is on a majority. Each later replacement raises `lww_floor`
//! to the current time, so a delayed plain write cannot become its sibling. Its coordinators still take partitions over as
//! in P19, which waits for members that have yet to learn of the conversion.

use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, Name};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::admin::{BucketExpects, Done};
use dynamo_types::wire::settings::{BucketConfig, BucketConfigPatch};
use dynamo_types::wire::types::{COLLECTION_BYTES_CEILING, COLLECTION_ENTRIES_CEILING};

use super::refuse;
use crate::entropy::Entropy;
use crate::metadata::ClusterState;
use crate::view::View;

/// Bounded because the metadata is sent whole, and every node iterates over all buckets for each version.
const BUCKETS_MAX: usize = 1_024;

/// The limit including deleted buckets, whose ids stay in the metadata forever.
const BUCKET_IDS_MAX: usize = 16_384;

/// The bucket that every cluster has.
const DEFAULT: &str = "default";

/// Creates or updates a bucket in the next version. Returns its id, and whether it is new.
pub(super) fn set(
    entropy: &mut Entropy,
    next: &mut ClusterState,
    name: &Name,
    expects: BucketExpects,
    patch: &BucketConfigPatch,
) -> Result<(BucketId, bool), Failure> {
    let existing = next.buckets.iter().find(|(_, bucket)| bucket.name == *name).map(|(&id, _)| id);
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
    let id = existing.map_or_else(|| unused_id(entropy, next), Ok)?;
    let before = next.bucket_config(id).unwrap_or_else(|| BucketConfig::new(name.clone()));
    let after = patch.apply(&before);
    if let Some(error) = after.local_conditions_error() {
        return refuse(format!("{error}; nothing was changed"));
    }
    next.set_bucket(id, after.clone());
    super::replicas::check_mixed(next)?;
    if !is_new && after.linearizable != before.linearizable {
        check_conversion(before.linearizable, after.conflict_policy)?;
        check_conversion(before.linearizable, before.conflict_policy)?;
    }
    Ok((id, is_new))
}

/// A member that misses the conversion of a bucket would go on accepting plain writes, and one that misses the end of
/// local conditions would go on granting locks.
pub(super) fn check_all_up(view: View<'_>, change: &str) -> Result<(), Failure> {
    let down = view.state().members.iter().find(|(node, _)| !view.members.is_up(**node));
    down.map_or(Ok(()), |(_, member)| {
        let name = &member.name;
        let reason = format!("a bucket cannot {change} while {name} is unreachable; nothing was changed: retry when all nodes are up");
        Err(Failure::Refused { reason })
    })
}

/// Refuses to change whether a bucket is linearizable, unless it is last-writer-wins and becomes so.
fn check_conversion(was_linearizable: bool, policy: ConflictPolicy) -> Result<(), Failure> {
    let (what, remedy) = if was_linearizable {
        ("a linearizable bucket stays linearizable", "create a new bucket and import the data")
    } else if policy != ConflictPolicy::Lww {
        (
            "a bucket that keeps siblings cannot become linearizable",
            "make it last-writer-wins and resolve its conflicts first",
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
        return refuse(format!(
            "bucket {DEFAULT} cannot be deleted, because it serves requests that name no bucket"
        ));
    }
    next.remove_bucket(bucket);
    next.retired.insert(bucket, name);
    Ok(Done::BucketDeleted { version: next.version })
}

/// Whether `state` reflects this creation or update, which another proposer may have completed.
pub(super) fn is_set(state: &ClusterState, id: BucketId, is_new: bool, patch: &BucketConfigPatch) -> bool {
    if is_new {
        // The random id identifies the creation, even if the bucket has since been changed or deleted.
        return state.buckets.contains_key(&id) || state.retired.contains_key(&id);
    }
    state.bucket_config(id).is_some_and(|bucket| patch.apply(&bucket) == bucket)
}

/// Draws a bucket id that has never been used.
fn unused_id(entropy: &mut Entropy, state: &ClusterState) -> Result<BucketId, Failure> {
    let now = state.buckets.len();
    let ever = state.buckets.len() + state.retired.len();
    if now >= BUCKETS_MAX || ever >= BUCKET_IDS_MAX {
        return refuse(format!(
            "too many buckets ({now} exist, {} deleted): the limit is {BUCKETS_MAX}, or \
             {BUCKET_IDS_MAX} including deleted ones",
            ever - now
        ));
    }
    loop {
        let id = BucketId(entropy.draw_u64());
        if !state.buckets.contains_key(&id) && !state.retired.contains_key(&id) {
            return Ok(id);
        }
    }
}

fn check(state: &ClusterState, patch: &BucketConfigPatch) -> Result<(), Failure> {
    state.quorum.with(patch.r.flatten(), patch.w.flatten())?;
    let value_bytes_max = patch.value_bytes_max.flatten();
    if let Some(bytes) = value_bytes_max.filter(|bytes| !(1..=state.value_bytes_max).contains(bytes)) {
        let max = state.value_bytes_max;
        return refuse(format!(
            "invalid value limit of {bytes} bytes: must be between 1 and the cluster's limit, {max}"
        ));
    }
    if patch.time_to_live_ms.flatten() == Some(0) {
        return refuse("invalid TTL of 0 ms: must be at least 1 ms, or unset");
    }
    for (limit, ceiling, unit) in [
        (patch.collection_entries_max, COLLECTION_ENTRIES_CEILING, "entries"),
        (patch.collection_bytes_max, COLLECTION_BYTES_CEILING, "bytes"),
    ] {
        let Some(limit) = limit.flatten() else { continue };
        if !(1..=ceiling).contains(&limit) {
            return refuse(format!(
                "invalid collection limit of {limit} {unit}: must be between 1 and {ceiling}"
            ));
        }
    }
    patch.siblings_max.flatten().map_or(Ok(()), super::cluster::check_sibling_limit)
}

#[cfg(test)]
mod tests {

    use dynamo_types::id::ClusterId;
    use dynamo_types::level::Durability;
    use dynamo_types::map::{Bucket, SIBLINGS_MAX_MOST};
    use dynamo_types::quorum::Quorum;
    use dynamo_types::token::Partitions;

    use super::*;
    use crate::metadata::InitialState;
    use crate::ring::Ring;

    macro_rules! patch {
        ($($field:ident: $value:expr),+) => {{
            let mut patch = BucketConfigPatch::default();
            $(patch.$field = $value;)+
            patch
        }};
    }

    fn name(text: &str) -> Name {
        text.parse().unwrap()
    }

    /// A cluster with only the default bucket.
    fn state() -> ClusterState {
        InitialState {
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
        patch: &BucketConfigPatch,
    ) -> Result<(BucketId, bool), Failure> {
        set(&mut entropy(), state, &name(bucket), expects, patch)
    }

    #[test]
    fn bucket_ids_are_never_reused() {
        let mut state = state();
        let plain = BucketConfigPatch::default();
        let (id, is_new) = set_in(&mut state, "carts", BucketExpects::Absent, &plain).unwrap();
        assert!(is_new);
        let again = set_in(&mut state, "carts", BucketExpects::Absent, &plain);
        assert!(matches!(&again, Err(Failure::Conflict { reason }) if reason.contains("carts")), "{again:?}");
        let lww = patch!(conflict_policy: Some(ConflictPolicy::Lww));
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
    fn options_survive_other_patches_and_go_with_their_bucket() {
        let mut state = state();
        let plain = BucketConfigPatch::default();
        let [on, off] = [true, false].map(|linearizable| patch!(linearizable: Some(linearizable)));
        assert!(set_in(&mut state.clone(), DEFAULT, BucketExpects::Present, &on).is_err());
        set_in(&mut state, "carts", BucketExpects::Absent, &off).unwrap();
        assert!(state.bucket_options.is_empty(), "an entry would change the hash of old metadata");
        let (id, _) = set_in(&mut state, "locks", BucketExpects::Absent, &on).unwrap();

        set_in(&mut state, "locks", BucketExpects::Present, &plain).unwrap();
        assert!(set_in(&mut state.clone(), "locks", BucketExpects::Present, &off).is_err());
        assert!(state.is_linearizable(id));
        delete(&mut state, id).unwrap();
        assert!(state.bucket_options.is_empty());
    }

    #[test]
    fn the_default_bucket_can_be_changed_and_not_deleted() {
        let mut state = state();
        let patch = patch!(w: Some(Some(3)));
        assert_eq!(set_in(&mut state, DEFAULT, BucketExpects::Either, &patch), Ok((BucketId(1), false)));
        assert!(matches!(delete(&mut state, BucketId(1)), Err(Failure::Refused { .. })));
        let unknown = delete(&mut state, BucketId(0xab));
        assert_eq!(unknown, Err(Failure::NoSuchBucket { name: "00000000000000ab".to_owned() }));
    }

    #[test]
    fn invalid_settings_change_nothing() {
        let before = state();
        let refused = [
            patch!(r: Some(Some(0))),
            patch!(w: Some(Some(4))),
            patch!(value_bytes_max: Some(Some(0))),
            patch!(value_bytes_max: Some(Some(1_025))),
            patch!(time_to_live_ms: Some(Some(0))),
            patch!(siblings_max: Some(Some(0))),
            patch!(siblings_max: Some(Some(SIBLINGS_MAX_MOST + 1))),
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
        let loose = patch!(r: Some(Some(1)), w: Some(Some(1)));
        assert!(
            set_in(&mut before.clone(), "carts", BucketExpects::Either, &loose).is_ok(),
            "R+W<=N is allowed"
        );
    }

    #[test]
    fn a_change_completed_by_another_proposer_is_detected() {
        let mut after = state();
        let patch = patch!(siblings_max: Some(Some(8)));
        let before = after.clone();
        let (id, _) = set_in(&mut after, "carts", BucketExpects::Absent, &patch).unwrap();
        assert!(is_set(&after, id, true, &patch) && !is_set(&before, id, true, &patch));
        let another = patch!(siblings_max: Some(None));
        assert!(!is_set(&after, id, false, &another));
        delete(&mut after, id).unwrap();
        assert!(is_set(&after, id, true, &patch), "it was made, whatever became of it");
        assert!(!is_set(&after, id, false, &patch), "and cannot have been changed since");
    }

    #[test]
    fn the_bucket_limit_includes_deleted_buckets() {
        let mut state = state();
        for id in 2..=BUCKET_IDS_MAX as u64 {
            state.retired.insert(BucketId(id), name("gone"));
        }
        let refused = set_in(&mut state, "carts", BucketExpects::Either, &BucketConfigPatch::default());
        assert!(matches!(refused, Err(Failure::Refused { .. })), "{refused:?}");
        let patch = patch!(w: Some(Some(1)));
        assert!(
            set_in(&mut state, DEFAULT, BucketExpects::Present, &patch).is_ok(),
            "changing is another thing"
        );
    }
}
