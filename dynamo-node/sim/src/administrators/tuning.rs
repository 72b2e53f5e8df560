//! Changes the settings of buckets that clients are using.

use dynamo_types::id::Name;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::settings::BucketConfigPatch;

use super::AdminAction;
use crate::machine::name;
use crate::setup::LOCAL;
use crate::world::World;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tuning {
    /// R and W.
    Quorums,
    /// The conflict policy.
    Policy,
}

pub(super) fn choose_next(world: &mut World) -> Option<AdminAction> {
    let state = world.current_state();
    if let Some(bucket) = state.bucket_config(LOCAL)
        && world.rng.chance(300)
    {
        let mut patch = Box::<BucketConfigPatch>::default();
        patch.local_conditions = Some(!bucket.local_conditions);
        return Some(AdminAction::Configure(bucket.name, patch));
    }
    let tuning = world.setup.tuning?;
    if !world.rng.chance(250) {
        return None;
    }
    let n = world.current_state().quorum.n();
    let rng = &mut world.rng;
    if tuning == Tuning::Policy {
        let mut patch = Box::<BucketConfigPatch>::default();
        patch.conflict_policy = Some(rng.pick(&[ConflictPolicy::Lww, ConflictPolicy::Siblings]));
        return Some(AdminAction::Configure(name("tuned"), patch));
    }
    // While N changes, the other buckets' clients rely on their defaults for a majority.
    let bucket =
        if world.setup.changes_replicas() { "tuned" } else { rng.pick(&["tuned", "default", "lww"]) };
    Some(set_quorums(name(bucket), [(); 2].map(|()| rng.pick(&[None, Some(1), Some(n)]))))
}

/// Gives a bucket the cluster's R and W again, which the final checks assume.
pub(super) fn reset(world: &World) -> Option<AdminAction> {
    let bucket = world.current_state().buckets.values().find(|bucket| bucket.r.or(bucket.w).is_some())?;
    Some(set_quorums(bucket.name.clone(), [None; 2]))
}

fn set_quorums(bucket: Name, [r, w]: [Option<u8>; 2]) -> AdminAction {
    let mut patch = Box::<BucketConfigPatch>::default();
    patch.r = Some(r);
    patch.w = Some(w);
    AdminAction::Configure(bucket, patch)
}
