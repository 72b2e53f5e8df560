use dynamo_types::id::RequestId;
use dynamo_types::key::Value;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::protocol::encode_plain;
use proptest::prelude::*;

use super::*;
use crate::time::Timestamp;
use crate::version::Stamp;

fn ballot(round: u8) -> Ballot {
    Ballot { round: round.into(), ..Ballot::default() }
}

/// The state after these values were decided in turn.
fn chain(policy: ConflictPolicy, values: impl IntoIterator<Item = u8>) -> Record {
    let mut record = Record::default();
    for value in values {
        let sibling = Sibling {
            request: RequestId(value.into()),
            stamp: Stamp::default(),
            expires: None,
            policy,
            circumstances: Circumstances::default(),
            cut: Vec::new(),
            lineage: None,
            content: if value % 3 == 0 {
                Content::Tombstone
            } else {
                Content::Value(Value(vec![value].into()))
            },
        };
        record.replace_all(record.next_dot(Actor::CONSENSUS, 0), sibling);
    }
    record
}

fn proposal(record: &Record) -> Proposal {
    Proposal { record: Encoded::of(record), history: History::default() }
}

/// Three acceptors that each received any motions of one chain, in any order.
fn acceptors() -> impl Strategy<Value = [Record; 3]> {
    let motions = prop::array::uniform3(prop::collection::vec((0..4, 1..7_u8), 0..6));
    (prop::sample::select(vec![ConflictPolicy::Siblings, ConflictPolicy::Lww]), motions).prop_map(
        |(policy, motions)| {
            motions.map(|motions| {
                let mut record = Record::default();
                for (kind, round) in motions {
                    let ballot = ballot(round);
                    let proposal = proposal(&chain(policy, 1..=round));
                    let motion = match kind {
                        0 => Motion::Prepare(ballot),
                        1 => Motion::Accept(ballot, proposal),
                        _ => Motion::Commit(ballot, (kind == 2).then_some(proposal)),
                    };
                    record.vote(motion).unwrap();
                }
                record
            })
        },
    )
}

fn joined(left: &Record, right: &Record) -> Record {
    let mut joined = left.clone();
    joined.merge(right);
    joined
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(17), ..ProptestConfig::default() })]

    #[test]
    fn merging_votes_is_a_join([a, b, c] in acceptors()) {
        prop_assert_eq!(&joined(&a, &a), &a);
        prop_assert_eq!(joined(&a, &b).hash(), joined(&b, &a).hash());
        prop_assert_eq!(joined(&joined(&a, &b), &c), joined(&a, &joined(&b, &c)));
        prop_assert_eq!(joined(&a, &b).broken_invariant(), None);
    }

    #[test]
    fn votes_follow_the_plain_bytes_and_survive_decoding([record, _, _] in acceptors(), at: prop::sample::Index, byte: u8) {
        let mut bytes = record.to_canonical_bytes().to_vec();
        let plain = encode_plain(&Record { votes: None, ..record.clone() });
        prop_assert!(bytes.starts_with(&plain));
        prop_assert_eq!(bytes == plain, record.votes.is_none());
        prop_assert_eq!(Encoded::of(&record).decode(), Ok(record.clone()));
        prop_assert!(Record::from_canonical_bytes(&[&bytes[..], &[byte]].concat()).is_err());
        *at.get_mut(&mut bytes) = byte;
        if let Ok(mut damaged) = Record::from_canonical_bytes(&bytes) {
            _ = damaged.vote(Motion::Commit(damaged.accepted(), None));
            damaged.merge(&record);
        }
    }
}

#[test]
fn a_proposal_is_hidden_until_its_commit_and_rejected_below_a_promise() {
    let mut record = Record::default();
    let next = proposal(&chain(ConflictPolicy::Siblings, [1]));
    record.vote(Motion::Prepare(ballot(2))).unwrap();
    record.vote(Motion::Accept(ballot(1), next.clone())).unwrap();
    assert!(!record.is_pending() && !record.is_empty());
    record.vote(Motion::Accept(ballot(2), next)).unwrap();
    assert!(!record.is_visible(Timestamp(0)));
    record.vote(Motion::Commit(ballot(2), None)).unwrap();
    assert!(record.is_visible(Timestamp(0)) && record.is_settled());
}

#[test]
fn replicas_converge_after_data_loss_reused_a_dot() {
    for policy in [ConflictPolicy::Siblings, ConflictPolicy::Lww] {
        let [one, other] =
            [1, 2].map(|value| Record { votes: Some(Arc::default()), ..chain(policy, [value]) });
        assert_eq!(joined(&one, &other), joined(&other, &one));
    }
}

#[test]
fn history_never_reapplies_a_put_and_tolerates_a_fast_clock() {
    let mut history = History::default();
    history.add_put(RequestId(0), Timestamp(u64::MAX), Timestamp(0));
    for ms in 1..1_000_u64 {
        assert_eq!(history.has_put(RequestId(ms.into()), Timestamp(ms), Timestamp(ms)), Some(false));
        history.add_put(RequestId(ms.into()), Timestamp(ms), Timestamp(ms));
    }
    let known = |ms: u64| history.has_put(RequestId(ms.into()), Timestamp(ms), Timestamp(1_000));
    assert!((1..1_000).all(|ms| known(ms) != Some(false)));
    assert_eq!((known(1), known(900)), (None, Some(true)));
}

#[test]
fn a_put_in_flight_is_still_new_after_the_clock_was_set_back() {
    let mut history = History::default();
    (0..20).for_each(|id| history.add_put(RequestId(id), Timestamp(30_000), Timestamp(30_000)));
    history.add_put(RequestId(20), Timestamp(5_000), Timestamp(5_010));
    assert_eq!(history.has_put(RequestId(21), Timestamp(5_005), Timestamp(5_020)), Some(false));
}
