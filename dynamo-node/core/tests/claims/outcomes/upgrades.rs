//! Changes that release 0.6 left undecided, possibly weeks before the upgrade.

use std::sync::Arc;

use dynamo_core::interface::effect::Notice;
use dynamo_core::metadata::consensus::{Ballot, Base, Vote};
use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::control::Command;

use super::commands::{Case, Kind, issue_token};
use crate::fixture::Fixture;

/// Stops a cluster in which only `acceptors` have accepted a command, under a ballot of release 0.6.
fn left_undecided(kind: Kind, acceptors: &[u64]) -> (Fixture, Command) {
    let Case { mut fixture, command, running, .. } = kind.prepare(3);
    let before = fixture.metadata(1).unwrap();
    let disks: Vec<_> = running.iter().map(|&node| (node, fixture.backup(node))).collect();
    fixture.admin(1, command.clone()).unwrap();
    let value = Arc::new(fixture.metadata(1).unwrap().state.clone());
    let base = Base { version_id: before.state.version_id(), hash: before.state.hash() };
    let promised = Ballot { round: 1, node: NodeId(1), incarnation: 7 };
    for (node, mut disk) in disks {
        let accepted = acceptors.contains(&node).then(|| (promised, Arc::clone(&value)));
        disk.persisted.as_mut().unwrap().vote = Some(Vote { base, promised, accepted });
        fixture.stop(node);
        fixture.restore(node, disk);
    }
    (fixture, command)
}

fn is_applied(fixture: &Fixture, kind: Kind) -> bool {
    kind.is_applied(&fixture.metadata(1).unwrap().state)
}

fn start(fixture: &mut Fixture, nodes: &[u64]) {
    nodes.iter().for_each(|&node| fixture.start(node));
    fixture.run_for(10_000);
}

#[test]
fn a_deletion_that_a_minority_accepted_is_discarded() {
    let (mut fixture, _) = left_undecided(Kind::DeleteBucket, &[1]);
    start(&mut fixture, &[1, 2]);
    let refused = fixture.admin(1, issue_token("early"));
    assert!(matches!(refused, Err(Failure::Refused { .. })), "node 3 may have accepted it: {refused:?}");
    start(&mut fixture, &[3]);
    fixture.admin(1, issue_token("later")).unwrap();
    assert!(!is_applied(&fixture, Kind::DeleteBucket));
}

#[test]
fn a_destructive_change_that_may_have_been_chosen_is_named_until_it_is_repeated() {
    for (kind, advice) in [
        (Kind::DeleteBucket, "`dynamo-ctl bucket delete carts`"),
        (Kind::ChangeBucket, "`dynamo-ctl bucket set carts --ttl 60000ms`"),
        (Kind::RevokeToken, "`dynamo-ctl token revoke shop`"),
        (Kind::RevokeCertificate, "`dynamo-ctl cert revoke 0abc`"),
        (Kind::Leave, "`dynamo-ctl plan commit`"),
    ] {
        let (mut fixture, command) = left_undecided(kind, &[1, 2]);
        start(&mut fixture, &[1, 2, 3]);
        let is_named =
            |(_, notice): &(u64, Notice)| matches!(notice, Notice::Blocked(text) if text.contains(advice));
        assert!(fixture.notices.iter().any(is_named), "{kind:?}");
        let refused = fixture.admin(3, issue_token("later"));
        assert!(
            matches!(&refused, Err(Failure::Refused { reason }) if reason.contains(advice)),
            "{refused:?}"
        );
        assert!(!is_applied(&fixture, kind), "{kind:?}");

        let repeated = fixture.admin(2, command);
        assert!(repeated.is_ok() && is_applied(&fixture, kind), "{kind:?}: {repeated:?}");
        fixture.admin(1, issue_token("later")).unwrap();
    }
}

#[test]
fn a_harmless_change_that_may_have_been_chosen_is_completed() {
    let (mut fixture, _) = left_undecided(Kind::CreateBucket, &[1, 2]);
    start(&mut fixture, &[1, 2, 3]);
    assert!(is_applied(&fixture, Kind::CreateBucket));
}
