//! Applies [`dynamo_types::risk`] to a survey, so that `health --if-lost` predicts what a plan would say.

use std::collections::BTreeSet;

use dynamo_ops::health::Presence;
use dynamo_types::risk::{self, Holder, Standing};
use dynamo_types::wire::cluster::{NodeView, Status};

use crate::cluster::survey::Survey;
use crate::prelude::*;

pub(super) fn sole_holders(view: &ClusterView, survey: &Survey, lost: &[NodeId]) -> BTreeSet<NodeId> {
    if lost.is_empty() {
        return BTreeSet::new();
    }
    let sites = survey.snapshot.sites();
    let has_served = |member: &NodeView| {
        let mut local = survey.nodes.iter().filter(|other| sites.of(other.node) == sites.of(member.node));
        local.any(|other| other.status != Status::Joining)
    };
    let mut members = Vec::new();
    for (member, known) in survey.nodes.iter().zip(&survey.snapshot.nodes) {
        let is_recovering = known
            .observed
            .as_ref()
            .is_ok_and(|status| status.awaited_after_loss > 0 || !status.lacking.is_empty());
        let standing = if lost.contains(&member.node) || member.status == Status::Lost {
            Standing::Lost
        } else if is_recovering {
            Standing::Rebuilding
        } else if survey.snapshot.presence(member.node) == Presence::Down {
            Standing::Unreachable
        } else {
            Standing::Intact
        };
        if has_served(member) {
            members.push(Holder::new(member.node, sites.of(member.node), standing));
        }
    }
    let dismissed = view.dismissed.iter().copied().collect();
    risk::sole_holders(&members, &dismissed, write_quorum(survey))
}

/// The fewest disks that can acknowledge a write: the W of any partition or bucket, or the majority of a conditional write.
fn write_quorum(survey: &Survey) -> u8 {
    let quorums = survey.snapshot.quorums();
    let sites = survey.snapshot.sites();
    let lists = survey.snapshot.ring.iter().flat_map(|partition| sites.split(&partition.owners));
    let of_lists = lists.map(|owners| quorums.of(owners)).map(|quorum| quorum.w().min(quorum.n() / 2 + 1));
    let of_buckets = survey.map.buckets.values().filter_map(|bucket| bucket.w);
    of_lists.chain(of_buckets).min().unwrap_or(1)
}
