//! Decides when to ask for the reports that nodes offer from release 0.3 on. No I/O.
//!
//! | reports | interval |
//! |---|---|
//! | clients, resources, conditional writes, new slow requests | 250 ms per node in the cluster, from 2 to 30 s |
//! | the same, for the node whose detail is open | 1 s |
//! | bucket usage | as the first row, from one node |

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_client::findings::evidence::QUERIES;
use shared::wire::control::{Query, Report};
use shared::wire::slowlog::SlowLogQuery;

use super::PollTargets;

/// Slow requests fetched from the whole cluster per round while their pane is closed.
const SLOW_PER_ROUND: u64 = 512;

/// A tick that is this early still counts.
const JITTER_MS: u64 = 100;

/// The cursors and due times of all reports.
#[derive(Debug, Clone, Default)]
pub struct QuerySchedule {
    nodes: BTreeMap<SocketAddr, Polled>,
    usage_due_ms: u64,
    turn: usize,
}

#[derive(Debug, Clone, Default)]
struct Polled {
    asked_ms: Option<u64>,
    is_in_flight: bool,
    /// Whether its last poll returned reports. Older releases have none.
    has_reports: bool,
    slow_cursor: u64,
    is_slow_log_complete: bool,
}

impl QuerySchedule {
    /// The queries that are due, by node.
    pub fn due(&mut self, now_ms: u64, wanted: &PollTargets) -> Vec<(SocketAddr, Vec<Query>)> {
        self.nodes.retain(|address, _| wanted.addresses.contains(address));
        let count = wanted.addresses.len().max(1) as u64;
        let interval_ms = (count * 250).clamp(2_000, 30_000);
        let mut due = Vec::new();
        for address in &wanted.up {
            let node = self.nodes.entry(*address).or_default();
            let every_ms = if wanted.detail == Some(*address) { 1_000 } else { interval_ms };
            let refetches = wanted.slow_log && !node.is_slow_log_complete;
            let is_due = node.asked_ms.is_none_or(|asked_ms| now_ms + JITTER_MS >= asked_ms + every_ms);
            if node.is_in_flight || !(is_due || refetches) {
                continue;
            }
            if refetches {
                node.slow_cursor = 0;
            }
            (node.asked_ms, node.is_in_flight) = (Some(now_ms), true);
            node.is_slow_log_complete = wanted.slow_log;
            let mut slow = SlowLogQuery::default();
            slow.after = node.slow_cursor;
            slow.limit = u32::try_from(SLOW_PER_ROUND.div_ceil(count)).ok().filter(|_| !wanted.slow_log);
            let mut queries = vec![Query::SlowLog(slow), Query::Clients, Query::Node, Query::Conditional];
            for query in QUERIES {
                if *query != Query::BucketUsage && !queries.contains(query) {
                    queries.push(query.clone());
                }
            }
            due.push((*address, queries));
        }
        if now_ms + JITTER_MS >= self.usage_due_ms
            && let Some(address) = self.next_capable(wanted)
        {
            self.usage_due_ms = now_ms + interval_ms;
            due.push((address, vec![Query::BucketUsage]));
        }
        due
    }

    /// Notes which reports came in response to some queries.
    pub fn answered(&mut self, from: SocketAddr, queries: &[Query], reports: &[Report]) {
        let Some(node) = self.nodes.get_mut(&from).filter(|_| queries != [Query::BucketUsage]) else {
            return;
        };
        (node.is_in_flight, node.has_reports) = (false, !reports.is_empty());
        for report in reports {
            if let Report::SlowLog(page) = report {
                node.slow_cursor = page.cursor;
            }
        }
    }

    /// Takes turns among the nodes that answer queries.
    fn next_capable(&mut self, wanted: &PollTargets) -> Option<SocketAddr> {
        let is_capable = |address: &&SocketAddr| self.nodes.get(address).is_some_and(|node| node.has_reports);
        let capable: Vec<_> = wanted.up.iter().filter(is_capable).copied().collect();
        self.turn = self.turn.wrapping_add(1);
        capable.get(self.turn.checked_rem(capable.len())?).copied()
    }
}

#[cfg(test)]
mod tests {
    use shared::wire::slowlog::SlowLogPage;

    use super::*;

    fn cluster(nodes: u16) -> PollTargets {
        let up: Vec<_> = (1..=nodes).map(|port| SocketAddr::from(([127, 0, 0, 1], port))).collect();
        PollTargets { addresses: up.clone(), up, ..PollTargets::default() }
    }

    /// One tick, in which only the first node has reports.
    fn tick(
        schedule: &mut QuerySchedule,
        second: u64,
        wanted: &PollTargets,
    ) -> Vec<(SocketAddr, Vec<Query>)> {
        let due = schedule.due(second * 1_000, wanted);
        for (from, queries) in &due {
            let mut page = SlowLogPage::default();
            page.cursor = 7;
            schedule.answered(*from, queries, (from.port() == 1).then_some(Report::SlowLog(page)).as_slice());
        }
        due
    }

    #[test]
    fn a_large_cluster_is_polled_at_four_nodes_a_second_and_usage_avoids_old_nodes() {
        let (mut schedule, wanted) = (QuerySchedule::default(), cluster(100));
        let asked = (0..100).flat_map(|second| tick(&mut schedule, second, &wanted));
        let (usage, nodes): (Vec<_>, Vec<_>) = asked.partition(|(_, all)| all.contains(&Query::BucketUsage));
        assert_eq!(nodes.len(), 400);
        assert_eq!(usage.iter().map(|(from, _)| from.port()).collect::<Vec<_>>(), [1; 4]);
    }

    #[test]
    fn opening_the_slow_log_fetches_all_of_it_once() {
        let (mut schedule, mut wanted) = (QuerySchedule::default(), cluster(1));
        let asked = [(0, false), (2, false), (3, true), (5, true)].map(|(second, is_open)| {
            wanted.slow_log = is_open;
            let due = tick(&mut schedule, second, &wanted);
            let Query::SlowLog(query) = &due[0].1[0] else { panic!("{due:?}") };
            (query.after, query.limit)
        });
        assert_eq!(asked, [(0, Some(512)), (7, Some(512)), (0, None), (7, None)]);
    }
}
