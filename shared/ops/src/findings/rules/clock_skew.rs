//! Small clock skew, which matters to last-writer-wins buckets.
//!
//! A node reads its clock between the sending of a request and the arrival of the response, which bounds its offset on both sides.
//! Only skew that those bounds prove is reported. A slow round trip widens them: it can hide skew, but cannot cause a false alarm.

use dynamo_types::map::ConflictPolicy;

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Severity};

/// The threshold is `clock-difference` divided by this: 100 ms by default.
const THRESHOLD_DIVISOR: u64 = 50;

/// Bounds on how far a node's clock is ahead of the observer's.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Offset {
    min_ms: i64,
    max_ms: i64,
}

impl Offset {
    /// `None` if the observer's clock went backwards during the round trip.
    pub(crate) fn measured(sent_ms: u64, node_ms: u64, received_ms: u64) -> Option<Self> {
        let ahead_of = |own_ms: u64| node_ms.cast_signed().saturating_sub(own_ms.cast_signed());
        (sent_ms <= received_ms).then(|| Self { min_ms: ahead_of(received_ms), max_ms: ahead_of(sent_ms) })
    }
}

/// Reports the nodes whose clock is certainly too far from the median, unless `findings` has their clock already.
pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let offsets: Vec<_> =
        snapshot.responding().filter_map(|(node, report)| Some((node, report.clock_offset?))).collect();
    let median = |bound: fn(&Offset) -> i64| {
        let mut bounds: Vec<i64> = offsets.iter().map(|(_, offset)| bound(offset)).collect();
        bounds.sort_unstable();
        bounds.get(bounds.len() / 2).copied()
    };
    let Some(bucket) = snapshot.buckets.iter().find(|bucket| bucket.conflict_policy == ConflictPolicy::Lww)
    else {
        return;
    };
    let Some((min_ms, max_ms)) = median(|offset| offset.min_ms).zip(median(|offset| offset.max_ms)) else {
        return;
    };
    let limit_ms = snapshot.criteria.clock_difference_ms / THRESHOLD_DIVISOR;
    for (Member { name, .. }, offset) in offsets {
        let ahead_ms = offset.min_ms.saturating_sub(max_ms);
        let behind_ms = min_ms.saturating_sub(offset.max_ms);
        let skew_ms = ahead_ms.max(behind_ms).max(0).unsigned_abs();
        let is_same =
            |known: &Diagnosis| known.code == Check::Clock && known.node.as_deref() == Some(name.as_str());
        if skew_ms <= limit_ms || findings.iter().any(is_same) {
            continue;
        }
        let way = if ahead_ms > 0 { "ahead of" } else { "behind" };
        let what = format!("the clock of {name} is at least {skew_ms} ms {way} the others");
        findings.push(
            Diagnosis::new(Severity::Warning, Check::Clock, what, "doctor --only clock")
                .of(name)
                .with_evidence(format!(
                    "bucket {} is last-writer-wins, so the threshold is {limit_ms} ms",
                    bucket.name
                ))
                .advise(super::clocks::ADVICE),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::findings::sample::{NOON_MS, healthy};

    /// Each node has a clock offset, a delay of the request and a delay of the response, in milliseconds.
    fn found(policy: ConflictPolicy, nodes: [(i64, u64, u64); 3]) -> Vec<String> {
        let mut snapshot = healthy();
        snapshot.buckets[0].conflict_policy = policy;
        let offsets = nodes.map(|(offset, there, back)| {
            Offset::measured(NOON_MS - there, NOON_MS.saturating_add_signed(offset), NOON_MS + back).unwrap()
        });
        for (node, offset) in snapshot.nodes.iter_mut().zip(offsets) {
            node.observed.as_mut().unwrap().clock_offset = Some(offset);
        }
        snapshot.diagnose().into_iter().map(|finding| finding.what).collect()
    }

    #[test]
    fn small_skew_is_reported_only_with_a_last_writer_wins_bucket() {
        let nodes = [(9_210, 5, 5), (9_000, 5, 5), (8_690, 5, 5)];
        assert_eq!(found(ConflictPolicy::Siblings, nodes), [""; 0]);
        assert_eq!(
            found(ConflictPolicy::Lww, nodes),
            [
                "the clock of node-1 is at least 200 ms ahead of the others",
                "the clock of node-3 is at least 300 ms behind the others"
            ]
        );
    }

    #[test]
    fn no_delay_causes_a_false_alarm() {
        for slow in 0..64_u64 {
            let delay = |leg: u64| (slow >> leg & 1) * 1_900;
            let nodes = [(100, delay(0), delay(1)), (0, delay(2), delay(3)), (-100, delay(4), delay(5))];
            assert_eq!(found(ConflictPolicy::Lww, nodes), [""; 0], "{nodes:?}");
        }
    }
}
