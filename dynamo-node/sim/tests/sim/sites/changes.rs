//! Adding, retiring and losing sites and their nodes.

use std::ops::RangeInclusive;

use dynamo_core::interface::message::Body;
use dynamo_sim::Cluster;
use dynamo_sim::gateway::Kind;
use dynamo_sim::machine::name;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::LWW;
use dynamo_types::id::Name;
use dynamo_types::wire::admin::Commit;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Change;

use super::{KEY, assert_catches, far, misses, near};
use crate::regressions::{is_replication, sound_and_flawed};

fn each(nodes: RangeInclusive<usize>, change: fn(Name) -> Change) -> Vec<Change> {
    nodes.map(|number| change(name(&format!("n{number}")))).collect()
}

fn join(node: Name) -> Change {
    Change::Join { node, weight: 1, zone: None }
}

fn leave(node: Name) -> Change {
    Change::Leave { node }
}

/// Increments counters through these nodes until the ring change has ended. Returns how often.
fn count_during_change(t: &mut Cluster, keys: &[String], nodes: &[usize]) -> usize {
    let has_ended = |_: &usize| {
        for sent in t.commands(Kind::Incr, keys, nodes, 3) {
            assert!(sent.is_served_within(300_000), "{}", sent.describe(&t.world, 0));
        }
        t.world.current_state().transition.is_none()
    };
    (1..1_000).find(has_ended).unwrap()
}

#[test]
fn a_cluster_moves_to_another_site_without_a_failed_request() {
    let t = &mut Cluster::with_setup(far(&[3], &[0, 4]));
    t.bucket = LWW;
    t.advance(2_000);
    let keys: Vec<String> = (0..20).map(|number| format!("counter-{number}")).collect();
    t.change(1, each(4..=7, join)).unwrap();
    t.advance(200);
    let refusal = t.node(4).read(KEY, &RequestOptions::default()).unwrap_err();
    assert!(refusal.to_string().contains("zone z2 is being added"), "{refusal}");
    let mut count = count_during_change(t, &keys, &[1, 2, 3]);
    t.advance(1_000);
    t.change(1, each(1..=3, leave)).unwrap();
    count += count_during_change(t, &keys, &[4, 5, 6, 7]);
    for key in &keys {
        assert_eq!(t.node(4).elements(key), [count.to_string()]);
    }
    assert_eq!(t.world.pending_violations, []);
}

/// Whether the second site has stopped serving the key.
fn is_handed_over(t: &Cluster) -> bool {
    let state = t.world.current_state();
    !state.placed(state.partitions.of(t.row(KEY).token())).readers().contains(&t.world.machine(3).me.node)
}

/// Retires the second site while only two of its nodes have a write.
fn keeps_write_of_retired_site(t: &mut Cluster) -> bool {
    t.hold(|from, to, body| [4, 5].contains(&from) != [4, 5].contains(&to) && is_replication(body));
    t.node(4).put(KEY, "milk");
    let operation = t.change(1, each(4..=6, leave)).unwrap();
    t.split(&[4, 5]);
    t.advance(8_000);
    let is_lost = is_handed_over(t) && misses(t, 1, "milk");
    t.heal();
    t.hold(|_, _, _| false);
    t.await_operation(operation) && t.node(1).get(KEY) == ["milk"] && !is_lost
}

#[test]
fn a_site_is_retired_only_after_a_quorum_of_its_nodes_was_read() {
    assert_catches(|flaws| flaws.fences_a_majority = true, keeps_write_of_retired_site);
}

#[test]
fn the_sites_that_stay_fetch_the_writes_of_one_that_is_retired() {
    assert_catches(
        |flaws| flaws.stayers_skip_filling = true,
        |t| {
            t.hold(|from, to, body| (4..=6).contains(&from) != (4..=6).contains(&to) && is_replication(body));
            t.node(4).put(KEY, "milk");
            t.change(1, each(4..=6, leave)).unwrap();
            t.advance(5_000);
            !is_handed_over(t) || !misses(t, 1, "milk")
        },
    );
}

#[test]
fn a_rerouted_hint_stays_until_its_own_site_has_the_write() {
    let keeps_hint = |t: &mut Cluster| {
        let [first, second, lost, ..] = t.owners(KEY)[..] else { panic!("too few owners") };
        let fallbacks: Vec<usize> = t.others(KEY);
        t.node(lost).stop();
        t.advance(2_000);
        t.hold(move |_, to, body| {
            to == second && matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_))
        });
        t.node(first).put(KEY, "milk");
        t.hold(move |_, to, body| to <= 4 && is_replication(body));
        t.change(first, each(lost..=lost, |node| Change::Remove { node })).unwrap();
        let until_ms = t.now_ms() + 3_000;
        t.until(|t| t.now_ms() >= until_ms);
        t.world.hint_lost.is_none() && fallbacks.into_iter().any(|node| t.node(node).hints() > 0)
    };
    for members in [&[4, 3][..], &[4, 3, 3]] {
        let results =
            sound_and_flawed(near(members, &[]), |flaws| flaws.reroutes_to_any_site = true, keeps_hint);
        assert_eq!(results, [true, false]);
    }
}

#[test]
fn a_lost_node_is_replaced_within_its_site() {
    let t = &mut Cluster::with_setup(far(&[3, 3], &[1, 1]));
    t.node(1).put(KEY, "milk");
    t.node(6).stop();
    t.advance(3_000);
    let replace = |by| vec![Change::Replace { node: name("n6"), by: name(by) }];
    assert!(t.change(1, replace("n7")).unwrap_err().to_string().contains("must be in the zone"));
    let operation = t.change(1, replace("n8")).unwrap();
    assert!(t.await_operation(operation));
    assert_eq!(t.node(8).holds(KEY), ["milk"]);
}

#[test]
fn conditional_writes_resume_once_a_destroyed_site_is_removed() {
    let t = &mut Cluster::with_setup(far(&[3, 4], &[]));
    t.node(4).put(KEY, "milk");
    t.settle();
    (4..=7).for_each(|node| t.node(node).stop());
    t.advance(3_000);
    t.node(1).put(KEY, "tea");
    let changes = each(4..=7, |node| Change::Remove { node });
    let plan = t.plan_of(1, changes.clone());
    t.admin(1, Command::Commit(Commit { plan, insist: true, without_majority: Some(changes) })).unwrap();
    assert!(t.until(|t| t.members().len() == 3));
    t.advance(3_000);
    assert_eq!((t.node(2).get(KEY), t.node(1).hints()), (vec!["milk".to_owned(), "tea".to_owned()], 0));
    assert!(
        t.commands(Kind::SetNx, &["lock".to_owned()], &[1], 0)
            .iter()
            .all(|sent| sent.is_served_within(u64::MAX))
    );
}

#[test]
fn changes_that_would_break_a_sites_quorums_are_refused() {
    let t = &mut Cluster::with_setup(near(&[3, 3], &[]));
    let before = t.world.current_state().config();
    let mut after = before.clone();
    after.local_quorums = Some(false);
    let rezone = Change::Zone { node: name("n1"), zone: name("z2"), is_new: false };
    for (command, reason) in [
        (Command::SetCluster { before, version: None, after }, "only with one zone"),
        (Command::stage(Vec::new(), Some(2)), "only while there is one zone"),
        (Command::stage(vec![rezone], None), "cannot change its zone"),
    ] {
        let refusal = t.admin(1, command).unwrap_err().to_string();
        assert!(refusal.contains(reason), "{refusal}");
    }
    let plan = t.plan(1);
    t.admin(1, Command::stage(each(6..=6, leave), None)).unwrap();
    let refusal =
        t.admin(1, Command::Commit(Commit { plan, insist: true, without_majority: None })).unwrap_err();
    assert!(refusal.to_string().contains("zone z2 would have 2"), "{refusal}");
}
