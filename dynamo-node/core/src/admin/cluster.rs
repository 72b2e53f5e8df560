//! Changes the cluster-wide defaults for buckets and requests (rule P12).
//!
//! Changes apply to later requests only: a write acknowledged at a smaller W may stay on that few replicas
//! until it is repaired. R+W<=N is allowed. N changes through a plan, and Q is fixed.

use std::collections::BTreeSet;

use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::key::VALUE_BYTES_MAX;
use dynamo_types::map::SIBLINGS_MAX_MOST;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::plan::Author;
use dynamo_types::wire::settings::ClusterConfig;

use super::refuse;
use crate::metadata::ClusterState;
use crate::time::Timestamp;

/// Whether the cluster has these settings. Those that are `None` match any.
pub(super) fn is_current(state: &ClusterState, config: &ClusterConfig) -> bool {
    let mut config = config.clone();
    config.no_primary_zones.get_or_insert_with(|| state.no_primary_zones.clone());
    config.background.get_or_insert(state.background());
    config.local_quorums.get_or_insert(state.local_quorums);
    config == state.config()
}

/// Changes the settings in the next version by compare-and-set.
pub(super) fn set(
    next: &mut ClusterState,
    before: &ClusterConfig,
    version: Option<u64>,
    after: &ClusterConfig,
    by: (&Author, Timestamp),
) -> Result<Done, Failure> {
    let current = next.version - 1;
    if let Some(read) = version.filter(|&read| read != current) {
        let reason = format!(
            "the cluster metadata is now at version {current}, not {read}; nothing was changed: review it \
             and try again"
        );
        return Err(Failure::Conflict { reason });
    }
    if !is_current(next, before) {
        let reason =
            "the cluster settings were changed concurrently; nothing was changed: review them and try again";
        return Err(Failure::Conflict { reason: reason.to_owned() });
    }
    check(next, after)?;
    next.quorum = next.quorum.with(Some(after.r), Some(after.w))?;
    super::replicas::check_mixed(next)?;
    next.strict = after.strict;
    next.durability = after.durability;
    next.value_bytes_max = after.value_bytes_max;
    next.siblings_max = after.siblings_max;
    if let Some(background) = after.background {
        background.validate().or_else(refuse)?;
        next.set_background(background);
    }
    if let Some(is_on) = after.local_quorums.filter(|&is_on| is_on != next.local_quorums) {
        set_local_quorums(next, is_on)?;
    }
    if let Some(zones) = after.no_primary_zones.as_ref().filter(|zones| **zones != next.no_primary_zones) {
        set_no_primary_zones(next, zones, by)?;
    }
    Ok(Done::Set { version: next.version })
}

/// With one zone the quorums are the same either way, so no guarantee depends on who learns of it when.
fn set_local_quorums(next: &mut ClusterState, is_on: bool) -> Result<(), Failure> {
    if next.has_several_zones() {
        let remedy =
            if is_on { "move all members to one zone with `node zone`" } else { "remove the other sites" };
        return refuse(format!(
            "replicas per zone can be turned on or off only with one zone, so first {remedy}"
        ));
    }
    if next.transition.is_some() {
        return refuse("replicas per zone cannot be turned on or off during a ring change".to_owned());
    }
    next.local_quorums = is_on;
    Ok(())
}

/// Reorders the replica lists at once. Their owners stay the same, so no guarantee depends on who learns of it when.
fn set_no_primary_zones(
    next: &mut ClusterState,
    zones: &BTreeSet<Name>,
    (author, now): (&Author, Timestamp),
) -> Result<(), Failure> {
    if next.has_sites() && !zones.is_empty() {
        return refuse("with replicas per zone, every zone has primaries of its own".to_owned());
    }
    let has_members = |zone: &Name| next.members.values().any(|member| member.zone == *zone);
    if let Some(zone) = zones.difference(&next.no_primary_zones).find(|zone| !has_members(zone)) {
        return refuse(format!("no member is in zone {zone}; see `node list` for the zones"));
    }
    if next.members.values().all(|member| zones.contains(&member.zone)) {
        return refuse("at least one zone must keep its primaries".to_owned());
    }
    if next.transition.is_some() {
        return refuse(
            "primaries cannot change during a ring change; try again when it has ended".to_owned(),
        );
    }
    let is_in =
        |zones: &BTreeSet<Name>, node| next.members.get(&node).is_some_and(|one| zones.contains(&one.zone));
    let ring = next.ring.without_primaries(|node| is_in(zones, node));
    let ring = ring.with_primaries(|node| is_in(&next.no_primary_zones, node) && !is_in(zones, node));
    next.no_primary_zones.clone_from(zones);
    next.reorder(ring, author, now.0);
    Ok(())
}

fn check(state: &ClusterState, after: &ClusterConfig) -> Result<(), Failure> {
    let ClusterConfig { value_bytes_max, siblings_max, .. } = *after;
    if !(1..=VALUE_BYTES_MAX as u64).contains(&value_bytes_max) {
        return refuse(format!(
            "invalid value limit of {value_bytes_max} bytes: must be between 1 and {VALUE_BYTES_MAX}"
        ));
    }
    let own =
        |bucket: &&dynamo_types::map::Bucket| bucket.value_bytes_max.is_some_and(|own| own > value_bytes_max);
    if let Some(bucket) = state.buckets.values().find(own) {
        let reason = format!("bucket {} allows values larger than {value_bytes_max} bytes", bucket.name);
        return refuse(reason);
    }
    check_sibling_limit(siblings_max)
}

pub(super) fn check_sibling_limit(limit: u32) -> Result<(), Failure> {
    if !(1..=SIBLINGS_MAX_MOST).contains(&limit) {
        return refuse(format!("invalid sibling limit {limit}: must be between 1 and {SIBLINGS_MAX_MOST}"));
    }
    Ok(())
}
