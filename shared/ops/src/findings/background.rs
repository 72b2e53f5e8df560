//! Combines the nodes' reports of background work into its rate, time remaining and limit for the cluster.

use std::collections::BTreeMap;

use dynamo_types::wire::observed::background::{BackgroundStatus, Job, JobKind, Limit};
use serde::{Deserialize, Serialize};

use crate::format::{count, ms, size, time};

/// One kind of work, summed over the nodes that report it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// A [`JobKind::code`].
    pub work: String,
    /// The nodes that run it.
    pub nodes: Vec<String>,
    /// How many units are left.
    pub remaining: u64,
    /// A [`JobKind::unit`].
    pub unit: String,
    /// The recent rate; `None` until it has been measured.
    pub records_per_second: Option<u64>,
    /// The recent rate in bytes, if this kind of work counts them.
    pub bytes_per_second: Option<u64>,
    /// The estimate of the slowest node; `None` if any node makes no progress.
    pub time_left_ms: Option<u64>,
    /// A [`Limit::code`].
    pub limit: String,
    /// The node that is over the latency objective, or unreachable.
    pub limit_node: Option<String>,
    /// That node's p99 latency, in microseconds.
    pub limit_p99_us: Option<u64>,
    /// A description of the limit.
    pub reason: String,
}

impl Activity {
    /// One activity for each kind of work in these reports.
    pub fn summarise(statuses: &[BackgroundStatus]) -> Vec<Self> {
        let mut kinds = BTreeMap::<JobKind, Vec<_>>::new();
        for status in statuses {
            status.jobs.iter().for_each(|job| kinds.entry(job.kind).or_default().push((status, job)));
        }
        kinds.into_iter().map(|(kind, running)| Self::of(kind, &running, statuses)).collect()
    }

    fn of(kind: JobKind, running: &[(&BackgroundStatus, &Job)], all: &[BackgroundStatus]) -> Self {
        let jobs = || running.iter().map(|(_, job)| *job);
        let sum = |read: fn(&Job) -> Option<u64>| jobs().filter_map(read).reduce(u64::saturating_add);
        let senders = all.iter().filter(|status| jobs().any(|job| job.senders.contains(&status.node)));
        let limits = jobs().map(|job| &job.limit).chain(senders.map(|sender| &sender.limit));
        let limit = limits.max().unwrap_or(&Limit::Hardware);
        let (limit_node, limit_p99_us) = match limit {
            Limit::Objective { node, p99_us, .. } => (Some(node.clone()), *p99_us),
            Limit::Unreachable { node } => (Some(node.clone()), None),
            _ => (None, None),
        };
        let mut nodes: Vec<String> = running.iter().map(|(status, _)| status.name.to_string()).collect();
        nodes.sort_by(Ord::cmp);
        Self {
            work: kind.code().to_owned(),
            nodes,
            remaining: sum(|job| Some(job.remaining)).unwrap_or(0),
            unit: kind.unit().to_owned(),
            records_per_second: sum(|job| job.records_per_second),
            bytes_per_second: sum(|job| job.bytes_per_second),
            time_left_ms: jobs().try_fold(0, |longest, job| Some(job.remaining_ms?.max(longest))),
            limit: limit.code().to_owned(),
            limit_node,
            limit_p99_us,
            reason: describe(limit),
        }
    }

    /// Two short lines: the rate and time remaining, then the limit.
    pub fn lines(&self) -> [String; 2] {
        let nodes = match self.nodes.as_slice() {
            [node] => node.clone(),
            nodes => count(nodes.len() as u64, "node"),
        };
        let mut parts = vec![format!("{} left", count(self.remaining, &self.unit))];
        parts.extend(self.records_per_second.map(|rate| format!("{}/s", count(rate, "record"))));
        parts.extend(self.bytes_per_second.map(|rate| format!("{}/s", size(rate))));
        parts.extend(self.time_left_ms.map(|left| format!("ETA {}", time(left.max(1_000)))));
        [format!("{} on {nodes}: {}", self.work, parts.join(", ")), format!("  {}", self.reason)]
    }
}

/// Describes a limit for display.
pub fn describe(limit: &Limit) -> String {
    match limit {
        Limit::Maximum { percent } => format!("limited by the maximum background share of {percent}%"),
        Limit::Objective { p99_us, objective_ms, node } => {
            let p99 = p99_us.map(|us| format!(" (p99 {})", ms(u32::try_from(us).unwrap_or(u32::MAX))));
            format!("limited by the pacing target of {objective_ms}ms on {node}{}", p99.unwrap_or_default())
        }
        Limit::TransferRate { bytes_per_second } => {
            format!("limited by the transfer limit of {}/s per node", size(*bytes_per_second))
        }
        Limit::Unreachable { node } => format!("waiting for {node}, which is unreachable"),
        Limit::Paused => "paused until `dynamo-ctl transfer resume`".to_owned(),
        _ => "limited only by hardware".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::NodeId;

    use super::*;

    #[test]
    fn rates_add_up_and_the_slowest_sender_is_named() {
        let mut nodes =
            [1, 2, 3, 4, 5].map(|n| BackgroundStatus::new(NodeId(n), format!("n{n}").parse().unwrap()));
        for (node, left_ms) in nodes.iter_mut().zip([4_000, 90_000]) {
            let mut job = Job::new(JobKind::Rebuild, 10);
            job.records_per_second = Some(500);
            job.remaining_ms = Some(left_ms);
            job.senders = vec![NodeId(3), NodeId(4)];
            node.jobs.push(job);
        }
        // n5 is the slowest, but sends nothing.
        for node in &mut nodes[2..] {
            let p99_us = Some(node.node.0 * 11_000);
            node.limit = Limit::Objective { p99_us, objective_ms: 30, node: node.name.to_string() };
        }
        assert_eq!(
            Activity::summarise(&nodes)[0].lines(),
            [
                "rebuild on 2 nodes: 20 partitions left, 1000 records/s, ETA 1m30s",
                "  limited by the pacing target of 30ms on n4 (p99 44.0ms)",
            ]
        );
        nodes[0].jobs[0].remaining_ms = None;
        assert_eq!(Activity::summarise(&nodes)[0].time_left_ms, None);
    }
}
