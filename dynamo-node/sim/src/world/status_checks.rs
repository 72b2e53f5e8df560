//! Checks the nodes' status reports against the simulation's true state.

use dynamo_core::interface::message::{Body, Transfer};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::status::Liveness;

use super::World;
use crate::check::Check;

impl World {
    /// Describes a member with an incorrect status, if any. The cluster must have been healed for a while,
    /// except that `away` has been unreachable for long enough to be marked down.
    pub fn member_with_wrong_status(&self, away: Option<usize>) -> Option<String> {
        let asked = self.members().into_iter().filter(|&member| Some(member) != away);
        asked.into_iter().find_map(|member| {
            let wrong = self.status_error(self.statuses.get(&member)?, away)?;
            Some(format!("{} says {wrong}", self.machine(member).me.name))
        })
    }

    /// Describes a member with a replaced disk that does not see all peers up yet. One of them may still
    /// reveal its data loss.
    pub fn member_missing_peers(&self) -> Option<String> {
        let mut replaced = self.members().into_iter().filter(|&member| self.machine(member).may_lack_data);
        let has_met_all = |status: &NodeReport| status.peers.iter().all(|peer| peer.liveness == Liveness::Up);
        let member =
            replaced.find(|member| !self.statuses.get(member).is_some_and(|status| has_met_all(status)))?;
        Some(format!("everybody is there, and {} does not call them all up", self.machine(member).me.name))
    }

    /// Checks that no ring change is reported as stalled before the first fault.
    pub(super) fn check_progress_report(&mut self, from: usize, body: &Body) {
        let Body::Transfer(Transfer::Progress(progress)) = body else { return };
        if self.had_faults {
            return;
        }
        self.coverage.count("progress reported in a healthy cluster");
        if let Some(reason) = &progress.stalled {
            let message =
                format!("all is well, and {} says that it is stalled: {reason}", self.machine(from).me.name);
            self.report_violation(Check::Belief, message);
        }
    }

    fn status_error(&self, status: &NodeReport, away: Option<usize>) -> Option<String> {
        if away.is_none()
            && (!status.lacking.is_empty() || status.partitions_compared < status.partitions_owned)
        {
            let compared = status.partitions_compared;
            let owned = status.partitions_owned;
            return Some(format!("that {compared} of its {owned} partitions are compared, and all are"));
        }
        let members = self.members();
        status.peers.iter().find_map(|peer| {
            let position = self.position_of(peer.node).filter(|position| members.contains(position))?;
            let name = &self.machine(position).me.name;
            // A flapping node must be stable for a while before it is marked up, so accept `Suspect`.
            let wrong = if Some(position) == away { Liveness::Up } else { Liveness::Down };
            if peer.liveness == wrong {
                return Some(format!("that {name} is {:?}, and it is not", peer.liveness));
            }
            (away.is_none() && peer.hints > 0).then(|| {
                format!("that it keeps {} hints for {name}, and everybody has everything", peer.hints)
            })
        })
    }
}
