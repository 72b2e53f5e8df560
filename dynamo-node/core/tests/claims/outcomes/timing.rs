//! What a command costs, how long it is pursued, and what the audit log says afterwards.

use dynamo_core::interface::effect::{FinalOutcome, Notice};
use dynamo_core::interface::message::Body;
use dynamo_core::metadata::consensus::{Answer, Consensus};
use dynamo_types::error::Failure;
use dynamo_types::wire::control::Command;

use super::commands::{Case, Kind};
use crate::fixture::Fixture;
use crate::fixture::trap::Fault;

/// The notes that nodes have left for the audit log.
fn notes(fixture: &Fixture) -> Vec<&str> {
    let all = fixture.notices.iter().filter_map(|(_, notice)| match notice {
        Notice::Settled(note) => Some(note.as_str()),
        _ => None,
    });
    all.collect()
}

#[test]
fn a_command_takes_three_round_trips_and_leaves_no_further_version_or_note() {
    let mut fixture = Fixture::spread(16, 3, 3, 100);
    let call = fixture.submit_command(Command::Pause { pause: true });
    assert_eq!(fixture.time_until(|fixture| fixture.take_admin_result(call).is_some()), 300);
    fixture.run_for(20_000);
    assert!((1..=3).all(|node| fixture.metadata(node).unwrap().state.version == 2));
    assert_eq!(notes(&fixture), [""; 0]);
}

#[test]
fn queued_commands_do_not_outlast_their_timeout() {
    let mut fixture = Fixture::of(3);
    fixture.split(1, 2);
    fixture.split(1, 3);
    let limit = |count| Command::Limit { bytes_per_second: None, partitions_at_once: Some(count) };
    let calls: Vec<_> = (1..=5).map(|count| fixture.submit_command(limit(count))).collect();
    fixture.run_for(9_000);
    fixture.heal();
    fixture.run_for(10_000);
    for call in calls {
        assert!(matches!(fixture.take_admin_result(call), Some(Err(Failure::NoMajority { .. }))));
        assert!(fixture.notices.contains(&(1, Notice::Outcome { call, outcome: FinalOutcome::Discarded })));
    }
    assert_eq!(fixture.metadata(2).unwrap().state.limits.partitions_at_once, 64);
}

#[test]
fn a_revocation_that_disconnects_its_proposer_is_acknowledged() {
    let Case { mut fixture, command, .. } = Kind::RevokeCertificate.prepare(3);
    fixture.is_lost = |body| matches!(body, Body::Delta(_));
    let call = fixture.submit_command(command);
    fixture.settle();
    fixture.strike(1, Fault::Cut);
    fixture.is_lost = |_| false;
    fixture.run_for(10_000);
    assert!(matches!(fixture.take_admin_result(call), Some(Ok(_))));
    assert!((1..=3).all(|node| !fixture.metadata(node).unwrap().state.revoked.is_empty()));
}

/// Deletes a bucket through node 1, which loses these messages and then stops for good.
fn notes_after_losing(is_lost: fn(&Body) -> bool) -> Vec<String> {
    let Case { mut fixture, command, .. } = Kind::DeleteBucket.prepare(3);
    fixture.run_for(4_000);
    fixture.is_lost = is_lost;
    fixture.submit_command(command);
    fixture.settle();
    fixture.stop(1);
    fixture.is_lost = |_| false;
    fixture.run_for(10_000);
    let mut notes: Vec<String> = notes(&fixture).into_iter().map(str::to_owned).collect();
    notes.dedup();
    notes
}

#[test]
fn survivors_log_the_outcome_of_a_dead_proposer_s_command() {
    let applied = "applied a change that node-1 may not have logged, in metadata version 3: delete bucket carts and all its data";
    let before_accepting =
        notes_after_losing(|body| matches!(body, Body::Consensus(Consensus::Accept { .. })));
    assert_eq!(before_accepting, ["discarded an interrupted change from node-1 in metadata version 3"]);
    let before_deciding = notes_after_losing(|body| {
        matches!(body, Body::Consensus(Consensus::Answer(Answer::Accepted { .. })))
    });
    assert_eq!(before_deciding, [applied]);
    let before_responding =
        notes_after_losing(|body| matches!(body, Body::Delta(delta) if delta.metadata.is_none()));
    assert_eq!(before_responding, [applied]);
}
