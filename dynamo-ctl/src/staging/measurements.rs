//! Collects every member's load by partition, over one window.

use std::collections::BTreeMap;

use dynamo_types::balance::Pinned;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::balance::{LoadReport, PartitionLoad, PartitionTraffic, WINDOW_SECONDS_MAX};
use dynamo_types::wire::status::Liveness;

use crate::poll::Poller;
use crate::prelude::*;

/// The shortest window. After a restart or a ring change, the nodes need this long to measure.
const WINDOW_SECONDS_MIN: u32 = 10;

/// A cluster without a request in this time is idle, so there is nothing to wait for.
const IDLE_SECONDS: u32 = 2;

/// Traffic has changed if the partitions' request rates differ by one part in this many, beyond the noise.
const STEADY_DIVISOR: u64 = 10;

/// The reports of all members.
pub(crate) struct Measurements {
    /// The shortest time that any of them covers. All counts are scaled to it.
    pub(crate) seconds: u32,
    pub(crate) reports: BTreeMap<NodeId, LoadReport>,
}

impl Measurements {
    /// Uses the longest window over which traffic was as it is now.
    pub(crate) async fn collect(
        output: &mut Output,
        members: &Members,
        needs_traffic: bool,
    ) -> Result<Self, Problem> {
        check_all_serve(members)?;
        let limit = Duration::from_secs(WINDOW_SECONDS_MAX.into());
        let poller = Poller::new(Duration::from_secs(1), Some(limit));
        let mut has_noted = false;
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

    /// Whether the same partitions got the same requests as in the recent window, apart from noise.
    fn agrees_with(&self, recent: &Self) -> bool {
        let expected = recent.millirequests(self);
        let actual = recent.millirequests(recent);
        let common: u64 =
            expected.iter().filter_map(|(partition, count)| Some(count.min(actual.get(partition)?))).sum();
        let all_expected: u64 = expected.values().sum();
        let all_actual: u64 = actual.values().sum();
        // A count differs from its mean by about its root, or by twice the mean if that is less.
        let noise: u64 = expected.values().map(|count| (count * 1_000).isqrt().min(2 * count)).sum();
        // The part that the windows have in common cannot differ.
        let noise =
            noise - noise * u64::from(recent.seconds) / u64::from(self.seconds.max(recent.seconds).max(1));
        self.seconds >= recent.seconds
            && all_expected + all_actual - 2 * common <= noise + all_actual / STEADY_DIVISOR
    }

    /// The requests of `other`, scaled to this window. In thousandths, because small counts would round to nothing.
    fn millirequests(&self, other: &Self) -> BTreeMap<PartitionId, u64> {
        let mut all = BTreeMap::new();
        for report in other.reports.values() {
            for (partition, traffic) in &report.traffic {
                *all.entry(*partition).or_default() +=
                    self.scaled(report, u64::from(traffic.requests) * 1_000);
            }
        }
        all
    }

    /// Scales a count from a report's window to the common one.
    pub(crate) fn scaled(&self, report: &LoadReport, count: u64) -> u64 {
        let seconds = u64::from(report.seconds.max(1));
        count.saturating_mul(self.seconds.into()).saturating_add(seconds / 2) / seconds
    }

    pub(crate) fn by_partition(&self, partitions: usize) -> Vec<PartitionLoad> {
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

    pub(crate) fn pinned(&self) -> BTreeMap<(PartitionId, NodeId), Pinned> {
        let all = self.reports.iter().flat_map(|(&node, report)| {
            let pinned = report.traffic.iter().filter(|(_, traffic)| of_gateway(traffic) > 0);
            pinned.map(move |&(partition, traffic)| {
                let [as_owner, local] =
                    [traffic.as_owner, traffic.local].map(|count| self.scaled(report, count.into()));
                ((partition, node), Pinned { as_owner, local })
            })
        });
        all.collect()
    }

    /// The part of their requests that a node coordinated for partitions of another primary, not counting its gateway's.
    pub(crate) fn nearby_permille(&self, node: NodeId, map: &ClusterMap) -> u64 {
        let sum = |report: &LoadReport, except: fn(&PartitionTraffic) -> u32| {
            let all = report.traffic.iter();
            let all = all
                .filter(|(partition, _)| map.owners(*partition).iter().skip(1).any(|&owner| owner == node));
            let counts = all.map(|(_, traffic)| u64::from(traffic.requests.saturating_sub(except(traffic))));
            self.scaled(report, counts.sum())
        };
        let own = self.reports.get(&node).map_or(0, |report| sum(report, of_gateway));
        let routed: u64 = self.reports.values().map(|report| sum(report, |traffic| traffic.local)).sum();
        own * 1_000 / routed.max(1)
    }
}

fn of_gateway(traffic: &PartitionTraffic) -> u32 {
    traffic.as_owner.saturating_add(traffic.local)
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

#[cfg(test)]
mod tests {
    use dynamo_types::id::BucketId;
    use dynamo_types::key::Key;
    use dynamo_types::token::Token;

    use super::*;

    /// One node's window, from the partitions that each of its seconds requested.
    fn window(seconds: &[Vec<u32>]) -> Measurements {
        let mut traffic = BTreeMap::<PartitionId, PartitionTraffic>::new();
        seconds
            .iter()
            .flatten()
            .for_each(|&partition| traffic.entry(PartitionId(partition)).or_default().requests += 1);
        let seconds = u32::try_from(seconds.len()).unwrap();
        let report = LoadReport { seconds, traffic: traffic.into_iter().collect(), ..LoadReport::default() };
        Measurements { seconds, reports: [(NodeId(1), report)].into() }
    }

    /// A minute in which half of the requests go to 30 partitions from `first_hot(second)`.
    fn is_steady(rate: u32, first_hot: fn(u32) -> u32) -> bool {
        let request = |second: u32, number: u32| {
            let random = u32::try_from(
                Token::of(BucketId(1), &Key::new(format!("{second} {number}")).unwrap()).0 >> 96,
            )
            .unwrap();
            if number.is_multiple_of(2) { first_hot(second) + random % 30 } else { random % 1_024 }
        };
        let seconds: Vec<Vec<u32>> =
            (0..60).map(|second| (0..rate).map(|number| request(second, number)).collect()).collect();
        window(&seconds).agrees_with(&window(&seconds[50..]))
    }

    #[test]
    fn a_window_ends_where_other_keys_became_hot() {
        for rate in [40, 400, 4_000] {
            assert!(is_steady(rate, |_| 0), "{rate}/s");
            assert!(!is_steady(rate, |second| if second < 30 { 0 } else { 500 }), "{rate}/s");
        }
    }
}
