//! The replication factor, with its staged and running changes.

use dynamo_types::quorum::Quorum;
use dynamo_types::wire::cluster::ClusterView;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::replication::ReplicationReport;
use serde::{Deserialize, Serialize};

use crate::units::count;

/// N, R and W.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QuorumForm {
    pub n: u8,
    pub r: u8,
    pub w: u8,
}

impl From<Quorum> for QuorumForm {
    fn from(quorum: Quorum) -> Self {
        Self { n: quorum.n(), r: quorum.r(), w: quorum.w() }
    }
}

impl std::fmt::Display for QuorumForm {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "N={} R={} W={}", self.n, self.r, self.w)
    }
}

/// What follows N, R and W in text.
pub fn per_zone(local_quorums: bool) -> &'static str {
    if local_quorums { " per zone" } else { "" }
}

/// Staged, running and incompletely cancelled changes of the replication factor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReplicationForm {
    /// The staged replication factor.
    staged_n: Option<u8>,
    /// The replication factor that the running operation changes to.
    target_n: Option<u8>,
    /// The quorums in use. There are several while N changes, and after an incomplete cancellation.
    quorums: Vec<QuorumInUse>,
    #[serde(skip)]
    n: u8,
    #[serde(skip)]
    is_operation_running: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct QuorumInUse {
    #[serde(flatten)]
    quorum: QuorumForm,
    partitions: u32,
}

impl ReplicationForm {
    /// `view` identifies the running operation.
    pub fn new(report: &ReplicationReport, view: &ClusterView) -> Self {
        let running = view.operations.iter().find(|operation| !operation.state.is_over());
        let forward = running.filter(|operation| operation.state == OperationState::Running);
        let quorums = report.partitions.iter();
        Self {
            staged_n: report.staged.as_ref().map(|staged| staged.replicas),
            target_n: forward
                .and_then(|operation| report.operations.get(&operation.id))
                .map(|change| change.to),
            quorums: quorums
                .map(|(&quorum, &partitions)| QuorumInUse { quorum: quorum.into(), partitions })
                .collect(),
            n: report.quorum.n(),
            is_operation_running: running.is_some(),
        }
    }

    /// Whether a cancelled change left partitions at another replication factor.
    pub fn needs_restoring(&self) -> bool {
        !self.is_operation_running && self.others().next().is_some()
    }

    /// A human-readable description. Empty unless the replication factor is changing or mixed, or a change is
    /// staged.
    pub fn lines(&self) -> Vec<String> {
        let n = self.n;
        let mut lines = Vec::new();
        lines.extend(self.target_n.map(|to| format!("the replication factor is changing from {n} to {to}")));
        lines.extend(self.others().map(|QuorumInUse { quorum, partitions }| {
            format!("{} at {quorum}", count((*partitions).into(), "partition"))
        }));
        match self.staged_n {
            Some(to) => lines.push(format!("replication factor {to} is staged; see `dynamo-ctl plan show`")),
            None if self.needs_restoring() => lines.push(format!(
                "! a cancelled change left the replication factor mixed; `dynamo-ctl plan commit` restores N={n}"
            )),
            None => {}
        }
        lines
    }

    fn others(&self) -> impl Iterator<Item = &QuorumInUse> {
        self.quorums.iter().filter(|used| used.quorum.n != self.n)
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::replication::ReplicasChange;

    use super::*;
    use crate::schema::sample;

    #[test]
    fn a_running_change_and_an_incomplete_cancellation_are_described() {
        let mut view = sample::view();
        let mut report = ReplicationReport::unchanged(Quorum::DEFAULT, 6);
        assert_eq!(ReplicationForm::new(&report, &view).lines(), [] as [String; 0]);

        report.operations.insert(sample::OPERATION, ReplicasChange::new(3, 5));
        report.partitions.insert(Quorum::majority(5).unwrap(), 2);
        let running = ReplicationForm::new(&report, &view);
        assert_eq!(
            running.lines(),
            ["the replication factor is changing from 3 to 5", "2 partitions at N=5 R=3 W=3"]
        );
        assert!(!running.needs_restoring());

        view.operations[0].state = OperationState::Cancelled;
        let mixed = ReplicationForm::new(&report, &view).lines();
        assert!(mixed.len() == 2 && mixed[1].ends_with("restores N=3"), "{mixed:?}");
    }
}
