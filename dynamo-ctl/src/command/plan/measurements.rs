//! Collects every member's load by partition, over one window.

use std::collections::BTreeMap;

use shared::token::PartitionId;
use shared::wire::balance::{LoadReport, PartitionLoad, WINDOW_SECONDS_MAX};
use shared::wire::status::Liveness;

use crate::poll::Poller;
use crate::prelude::*;

/// The shortest window. After a restart or a ring change, the nodes need this long to measure.
const WINDOW_SECONDS_MIN: u32 = 10;

/// A cluster without a request in this time is idle, so there is nothing to wait for.
const IDLE_SECONDS: u32 = 2;

/// Request rates that differ by more than one part in this many, beyond the noise, have changed.
const STEADY_DIVISOR: u64 = 20;

/// The reports of all members.
pub(crate) struct Measurements {
    /// The shortest time that any of them covers. All counts are scaled to it.
    pub(crate) seconds: u32,
    pub(crate) reports: BTreeMap<NodeId, LoadReport>,
}

impl Measurements {
    /// Uses the longest window over which traffic was as it is now.
    pub(super) async fn collect(
        output: &mut Output,
        members: &Members,
        needs_traffic: bool,
    ) -> Result<Self, Problem> {
        check_all_serve(members)?;
        let limit = Duration::from_secs(WINDOW_SECONDS_MAX.into());
        let (poller, mut has_noted) = (Poller::new(Duration::from_secs(1), Some(limit)), false);
        let recent = loop {
            let recent = Self::fetch(members, WINDOW_SECONDS_MIN).await?;
            let is_idle = recent.reports.values().all(|report| report.traffic.is_empty());
            if !needs_traffic || recent.seconds >= if is_idle { IDLE_SECONDS } else { WINDOW_SECONDS_MIN } {
                break recent;
            }
            if !is_idle && !std::mem::replace(&mut has_noted, true) {
                let left = WINDOW_SECONDS_MIN - recent.seconds;
                output.note(&format!(
                    "measuring for {left}s, because a node started or the ring changed just now"
                ));
            }
            if !poller.again().await {
                return Err(Problem::refused("cannot measure the load; nothing was changed")
                    .because("nodes keep restarting, or the ring keeps changing")
                    .with_hint("see `dynamo-ctl status`"));
            }
        };
        for divisor in 1..=3 {
            let longer = Self::fetch(members, WINDOW_SECONDS_MAX / divisor).await?;
            if longer.agrees_with(&recent) {
                return Ok(longer);
            }
        }
        Ok(recent)
    }

    async fn fetch(members: &Members, seconds: u32) -> Result<Self, Problem> {
        let addresses: Vec<_> = members.members().map(|node| node.address).collect();
        let answers = members.observer().fetch_all(&addresses, &Query::Load { seconds }).await;
        let mut reports = BTreeMap::<NodeId, LoadReport>::new();
        for (node, (_, report)) in members.members().zip(answers) {
            reports.insert(node.node, report.map_err(|error| node_error(&node.name, error))?);
        }
        Ok(Self { seconds: reports.values().map(|report| report.seconds).min().unwrap_or(0), reports })
    }

    fn agrees_with(&self, recent: &Self) -> bool {
        let requests = |report: &LoadReport| {
            recent.scaled(report, report.traffic.iter().map(|(_, traffic)| u64::from(traffic.requests)).sum())
        };
        let mut pairs = self.reports.values().map(requests).zip(recent.reports.values().map(requests));
        self.seconds >= recent.seconds
            && pairs.all(|(before, now)| before.abs_diff(now) <= now / STEADY_DIVISOR + 3 * now.isqrt())
    }

    /// Scales a count from a report's window to the common one.
    pub(crate) fn scaled(&self, report: &LoadReport, count: u64) -> u64 {
        let seconds = u64::from(report.seconds.max(1));
        count.saturating_mul(self.seconds.into()).saturating_add(seconds / 2) / seconds
    }

    pub(super) fn by_partition(&self, partitions: usize) -> Vec<PartitionLoad> {
        let mut all = vec![PartitionLoad::default(); partitions];
        for report in self.reports.values() {
            for (partition, traffic) in &report.traffic {
                let Some(load) = all.get_mut(partition.0 as usize) else { continue };
                load.requests += self.scaled(report, traffic.requests.into());
                load.responses += self.scaled(report, traffic.responses.into());
            }
            for &(partition, bytes) in &report.sizes {
                let Some(load) = all.get_mut(partition.0 as usize) else { continue };
                // A replica that is behind will grow to the size of the others.
                load.bytes = load.bytes.max(bytes);
            }
        }
        all
    }

    pub(super) fn pinned(&self) -> BTreeMap<(PartitionId, NodeId), u64> {
        let all = self.reports.iter().flat_map(|(&node, report)| {
            let pinned = report.traffic.iter().filter(|(_, traffic)| traffic.pinned > 0);
            pinned.map(move |&(partition, traffic)| {
                ((partition, node), self.scaled(report, traffic.pinned.into()))
            })
        });
        all.collect()
    }

    /// The part of their requests that a node coordinated for partitions of another primary, not counting its gateway's.
    pub(super) fn nearby_permille(&self, node: NodeId, map: &ClusterMap, load: &[PartitionLoad]) -> u64 {
        let Some(report) = self.reports.get(&node) else { return 0 };
        let is_secondary = |list: &[NodeId]| list.iter().skip(1).any(|&owner| owner == node);
        let own = report.traffic.iter().filter(|(partition, _)| is_secondary(map.owners(*partition)));
        let own = own.map(|(_, traffic)| u64::from(traffic.requests.saturating_sub(traffic.pinned))).sum();
        let all = map.replicas.iter().zip(load).filter(|(list, _)| is_secondary(list));
        self.scaled(report, own) * 1_000 / all.map(|(_, load)| load.requests).sum::<u64>().max(1)
    }
}

/// While a node is away, others carry its load, and a plan would make that permanent.
fn check_all_serve(members: &Members) -> Result<(), Problem> {
    let Some(away) = members.members().find(|node| node.is_draining || node.liveness == Some(Liveness::Down))
    else {
        return Ok(());
    };
    let name = &away.name;
    let (state, hint) = if away.is_draining {
        ("draining", format!("restart it, or run `dynamo-ctl node drain {name} --undo`"))
    } else {
        ("down", "start, replace or remove it first".to_owned())
    };
    Err(Problem::refused(format!("cannot measure the load while {name} is {state}; nothing was changed"))
        .with_hint(hint))
}
