//! Records which features were in use while each class of fault lasted.

use std::collections::BTreeSet;
use std::fmt;

use clap::ValueEnum;
use dynamo_core::config::Config;
use dynamo_core::metadata::Status;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::Protocol;

use crate::fault::Class;
use crate::setup::{LARGE, TUNED};
use crate::world::World;

/// A layout, a setting, a running operation or a kind of request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Feature {
    Zones,
    Sites,
    SitesWithOtherN,
    ThirtyNodes,
    Streams,
    ShippedTimeouts,
    StrictQuorums,
    BucketQuorums,
    ChangedPolicy,
    Purging,
    OldMetadata,
    FormerRelease,
    Join,
    Leave,
    Removal,
    Rebalance,
    ChangeOfN,
    ChangeOfSites,
    Cancellation,
    ConditionalWrite,
    Reservation,
    TypedUpdate,
    Ttl,
    SlidingTtl,
    Failover,
}

impl Feature {
    /// The features that do not depend on clients, and whether each is in use now.
    pub(crate) fn of_cluster(world: &World) -> [(Self, bool); 19] {
        let setup = &world.setup;
        let state = world.current_state();
        let has = |status| state.members.values().any(|member| member.status == status);
        let mut running = world.machines.iter().filter(|machine| machine.is_running());
        let transition = state.transition.as_ref();
        let mut moves = transition.into_iter().flat_map(|transition| &transition.moves);
        let resizes =
            moves.any(|(&partition, moving)| moving.next.len() != state.ring.owners(partition).len());
        [
            (Self::Zones, setup.wan.is_some() && !setup.has_local_quorums()),
            (Self::Sites, state.has_sites()),
            (Self::SitesWithOtherN, state.has_sites() && state.quorum.n() != 3),
            (Self::ThirtyNodes, setup.nodes == LARGE),
            (Self::Streams, setup.has_streams),
            (Self::ShippedTimeouts, setup.has_shipped_timeouts()),
            (Self::StrictQuorums, setup.strict),
            (Self::BucketQuorums, state.buckets.values().any(|bucket| bucket.r.or(bucket.w).is_some())),
            (
                Self::ChangedPolicy,
                state.buckets.get(&TUNED).is_some_and(|bucket| bucket.conflict_policy == ConflictPolicy::Lww),
            ),
            (Self::Purging, setup.config.reap_after_ms < Config::default().reap_after_ms),
            (Self::OldMetadata, state.protocol < Protocol::OLDEST_LIVE),
            (Self::FormerRelease, running.any(|machine| machine.me.program.speaks < Protocol::NEWEST)),
            (Self::Join, has(Status::Joining)),
            (Self::Leave, has(Status::Leaving)),
            (Self::Removal, has(Status::Lost)),
            (
                Self::Rebalance,
                !resizes && transition.is_some_and(|change| change.origin.keys().eq(change.target.keys())),
            ),
            (Self::ChangeOfN, resizes && !state.local_quorums),
            (Self::ChangeOfSites, resizes && state.local_quorums),
            (Self::Cancellation, transition.is_some_and(|transition| transition.is_cancelled)),
        ]
    }
}

/// The pairs that have overlapped.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Pairs(pub(super) BTreeSet<(Feature, Class)>);

impl Pairs {
    pub(crate) fn add(&mut self, feature: Feature, faults: &[Class]) {
        self.0.extend(faults.iter().map(|&class| (feature, class)));
    }
}

/// Lists those that have not.
impl fmt::Display for Pairs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for &feature in Feature::value_variants() {
            let classes = Class::value_variants().iter();
            let missing: Vec<_> = classes.filter(|&&class| !self.0.contains(&(feature, class))).collect();
            if !missing.is_empty() {
                writeln!(f, "never overlapped: {feature:?} and {missing:?}")?;
            }
        }
        Ok(())
    }
}
