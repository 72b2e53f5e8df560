//! Changes the cluster-wide defaults for buckets and requests (rule P12).
//!
//! Changes apply to later requests only: a write acknowledged at a smaller W may stay on that few replicas
//! until it is repaired. R+W<=N is allowed. N changes through a plan, and Q is fixed.

use shared::error::Failure;
use shared::key::VALUE_BYTES_MAX;
use shared::map::{ClusterSettings, SIBLINGS_MAX_MOST};
use shared::wire::admin::Done;
use shared::wire::control::Tuning;

use crate::state::ClusterState;

pub(super) fn settings(state: &ClusterState) -> ClusterSettings {
    ClusterSettings {
        r: state.quorum.r(),
        w: state.quorum.w(),
        strict: state.strict,
        durability: state.durability,
        value_bytes_max: state.value_bytes_max,
        siblings_max: state.siblings_max,
    }
}

/// Changes the settings in the next version by compare-and-set.
pub(super) fn set(
    next: &mut ClusterState,
    before: ClusterSettings,
    version: Option<u64>,
    after: ClusterSettings,
) -> Result<Done, Failure> {
    let is = next.version - 1;
    if let Some(read) = version.filter(|&read| read != is) {
        let reason = format!(
            "the cluster metadata is now at version {is}, not {read}; nothing was changed: review it \
             and try again"
        );
        return Err(Failure::Conflict { reason });
    }
    if settings(next) != before {
        return Err(changed_meanwhile());
    }
    check(next, after)?;
    next.quorum = next.quorum.with(Some(after.r), Some(after.w))?;
    super::replicas::check_mixed(next)?;
    next.strict = after.strict;
    next.durability = after.durability;
    next.value_bytes_max = after.value_bytes_max;
    next.siblings_max = after.siblings_max;
    Ok(Done::Set { version: next.version })
}

/// Like [`set`], for the settings of protocol 3 and later.
pub(super) fn tune(next: &mut ClusterState, before: Tuning, after: Tuning) -> Result<(), Failure> {
    if next.tuning != before {
        return Err(changed_meanwhile());
    }
    let refuse = |reason| Failure::Refused { reason: format!("{reason}; nothing was changed") };
    after.background.validate().map_err(refuse)?;
    next.tuning = after;
    Ok(())
}

fn changed_meanwhile() -> Failure {
    let reason =
        "the cluster settings were changed concurrently; nothing was changed: review them and try again";
    Failure::Conflict { reason: reason.to_owned() }
}

fn check(state: &ClusterState, after: ClusterSettings) -> Result<(), Failure> {
    let refuse = |reason: String| Err(Failure::Refused { reason: format!("{reason}; nothing was changed") });
    let ClusterSettings { value_bytes_max, siblings_max, .. } = after;
    if !(1..=VALUE_BYTES_MAX as u64).contains(&value_bytes_max) {
        return refuse(format!(
            "invalid value limit of {value_bytes_max} bytes: must be between 1 and {VALUE_BYTES_MAX}"
        ));
    }
    let own = |bucket: &&shared::map::Bucket| bucket.value_bytes_max.is_some_and(|own| own > value_bytes_max);
    if let Some(bucket) = state.buckets.values().find(own) {
        let reason = format!("bucket {} allows values larger than {value_bytes_max} bytes", bucket.name);
        return refuse(reason);
    }
    if !(1..=SIBLINGS_MAX_MOST).contains(&siblings_max) {
        return refuse(format!(
            "invalid sibling limit {siblings_max}: must be between 1 and {SIBLINGS_MAX_MOST}"
        ));
    }
    Ok(())
}
