//! Users move between sites (rule P21).

use dynamo_core::flaws::Flaws;
use dynamo_core::interface::message::Body;
use dynamo_sim::Cluster;
use dynamo_sim::check::Check;
use dynamo_sim::options::{Options, Presets};
use dynamo_sim::races::Maintenance;
use dynamo_sim::setup::{LWW, Setup};
use dynamo_sim::typed::{Shape, Usage};
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::rpc::Verb;
use dynamo_types::wire::settings::BucketConfigPatch;
use dynamo_types::wire::update::{Expiry, Operation, SetCondition, TtlCondition, Update};

use super::{KEY, assert_catches, assert_passes, fails, far};
use crate::regressions::is_replication;

#[test]
fn a_stale_site_does_not_erase_a_renewed_cart() {
    assert_catches(
        |flaws| flaws.updates_as_one_site = true,
        |t| {
            let add = |item: &'static str, ttl_ms| {
                [
                    Operation::AddMembers(vec![item.into()]),
                    Operation::Expire(Expiry::After(ttl_ms), TtlCondition::Always),
                ]
            };
            t.bucket = LWW;
            t.node(1).converge(KEY, 2, add("milk", 3_000));
            t.advance(200);
            t.split(&[1, 2, 3]);
            t.node(1).converge(KEY, 2, add("tea", 900_000));
            t.advance(20_000);
            t.node(4).converge(KEY, 2, add("jam", 900_000));
            assert_eq!(t.node(4).elements(KEY), ["jam"]);
            t.heal();
            t.advance(30_000);
            t.node(4).elements(KEY) == ["jam", "milk", "tea"]
        },
    );
}

fn lock(t: &mut Cluster, node: usize, key: &str) -> Result<bool, Failure> {
    let set = Operation::Set {
        value: "mine".into(),
        expiry: Some(Expiry::Never),
        condition: SetCondition::Absent,
        returns_old: false,
    };
    t.node(node).update(key, set).map(|updated| updated.is_written)
}

#[test]
fn each_site_grants_a_lock_until_local_conditions_are_turned_off() {
    let t = &mut Cluster::with_setup(Setup { local_conditions: Some(LWW), ..far(&[4, 3], &[]) });
    let mut patch = Box::<BucketConfigPatch>::default();
    patch.local_conditions = Some(false);
    let off =
        Command::ConfigureBucket { name: "lww".parse().unwrap(), expects: BucketExpects::Present, patch };
    t.bucket = LWW;
    t.split(&[5, 6, 7]);
    t.node(7).stop();
    t.advance(8_000);
    assert_eq!([1, 2, 5, 6].map(|node| lock(t, node, "both")), [true, false, true, false].map(Ok));
    assert!(matches!(t.admin(1, off.clone()), Err(Failure::Refused { .. })));

    t.node(7).start();
    t.heal();
    t.advance(8_000);
    t.hold(|from, to, body| {
        from > 4 && to <= 4 && (is_replication(body) || matches!(body, Body::AntiEntropy(_)))
    });
    assert_eq!(lock(t, 5, KEY), Ok(true));
    t.admin(1, off).unwrap();
    t.advance(1_000);
    assert_eq!(t.node(1).elements(KEY), [] as [String; 0]);
    assert_eq!(lock(t, 1, KEY), Ok(false));
}

#[test]
fn a_read_under_local_conditions_changes_nothing_when_the_disks_stall() {
    let t = &mut Cluster::with_setup(Setup { local_conditions: Some(LWW), ..far(&[3, 3], &[]) });
    t.bucket = LWW;
    assert_eq!(lock(t, 1, KEY), Ok(true));
    t.advance(1_000);
    (1..=3).for_each(|node| t.node(node).stall_writes(60_000));

    for node in 1..=3 {
        let mut read = Update::new(LWW, t.row(KEY).key().clone(), Vec::new());
        read.returns_contents = true;
        let failure = t.node(node).request(None, Verb::Update(read)).unwrap_err();
        assert_eq!(failure.outcome(), Outcome::Unchanged, "node {node}: {failure:?}");
    }
}

fn unready(t: &mut Cluster) -> Vec<usize> {
    (1..=6).filter(|&node| t.node(node).status().awaited_hints.is_some()).collect()
}

/// Each site has a backlog for the other, which cannot be delivered yet. Then these nodes restart.
fn behind(restarted: &[usize]) -> Cluster {
    let mut t = Cluster::with_setup(far(&[3, 3], &[]));
    t.split(&[1, 2, 3]);
    t.advance(8_000);
    (0..60).for_each(|key| _ = t.node(1 + key % 6).put(&format!("key-{key}"), "milk"));
    t.advance(500);
    restarted.iter().for_each(|&node| t.node(node).stop());
    t.hold(|from, to, body| (from > 3) != (to > 3) && is_replication(body));
    t.heal();
    restarted.iter().for_each(|&node| t.node(node).start());
    t.advance(2_000);
    t
}

#[test]
fn a_restarted_site_is_unready_until_it_has_its_backlog() {
    let t = &mut behind(&[1, 2, 3]);
    assert_eq!(unready(t), [1, 2, 3]);
    t.node(1).put(KEY, "still served");
    t.hold(|_, _, _| false);
    for _ in 0..1_000 {
        if unready(t).len() < 3 {
            return assert!((0..60).all(|key| t.node(1).get(&format!("key-{key}")) == ["milk"]));
        }
        t.advance(10);
    }
    panic!("no node became ready");
}

/// The second site writes while the first is away, and cannot deliver its backlog yet.
fn write_in_the_second_site(t: &mut Cluster) {
    t.advance(8_000);
    (0..60).for_each(|key| _ = t.node(4 + key % 3).put(&format!("key-{key}"), "milk"));
    t.advance(500);
    t.hold(|from, to, body| (from > 3) != (to > 3) && is_replication(body));
}

#[test]
fn a_site_whose_link_returns_after_its_nodes_waits_for_its_backlog() {
    let t = &mut Cluster::with_setup(far(&[3, 3], &[]));
    (1..=3).for_each(|node| t.node(node).stop());
    t.split(&[1, 2, 3]);
    write_in_the_second_site(t);
    (1..=3).for_each(|node| t.node(node).start());
    t.advance(8_000);
    assert_eq!(unready(t), []);
    t.heal();
    t.advance(2_000);
    assert_eq!(unready(t), [1, 2, 3]);
    t.hold(|_, _, _| false);
    t.advance(5_000);
    assert_eq!(unready(t), []);
}

#[test]
fn a_paused_site_waits_for_its_backlog() {
    let t = &mut Cluster::with_setup(far(&[3, 3], &[]));
    let resumes_ms = t.now_ms() + 15_000;
    (1..=3).for_each(|node| t.node(node).freeze(15_000));
    write_in_the_second_site(t);
    t.advance(resumes_ms + 1_000 - t.now_ms());
    assert_eq!(unready(t), [1, 2, 3]);
    t.hold(|_, _, _| false);
    t.advance(5_000);
    assert_eq!(unready(t), []);
}

#[test]
fn a_node_with_a_new_disk_waits_with_its_restarted_site() {
    let t = &mut behind(&[1, 2, 3]);
    t.node(3).wipe();
    t.node(3).start();
    t.advance(2_000);
    assert_eq!(unready(t), [1, 2, 3]);
}

#[test]
fn a_site_that_restarts_at_once_waits_for_the_writes_in_flight() {
    let t = &mut Cluster::with_setup(far(&[3, 3], &[]));
    t.advance(8_000);
    t.hold(|from, to, body| (from > 3) != (to > 3) && is_replication(body));
    (1..=3).for_each(|node| _ = t.node(node).put(&format!("key-{node}"), "milk"));
    (4..=6).for_each(|node| t.node(node).stop());
    (4..=6).for_each(|node| t.node(node).start());
    t.advance(6_000);
    assert_eq!(unready(t), [4, 5, 6]);
}

#[test]
fn neither_a_cut_nor_stuck_hints_keep_a_site_unready() {
    let t = &mut behind(&[4, 5, 6]);
    t.split(&[1, 2, 3]);
    t.advance(7_000);
    assert_eq!(unready(t), [] as [usize; 0]);

    let t = &mut behind(&[4, 5, 6]);
    t.advance(60_000);
    assert_eq!(unready(t), [] as [usize; 0]);
}

#[test]
fn one_of_two_restarted_sites_is_ready() {
    assert_eq!(unready(&mut behind(&[1, 2, 3, 4, 5, 6])), [4, 5, 6]);
}

#[test]
#[ignore = "slow"]
fn local_conditions_have_one_order_with_the_other_writes_of_their_site() {
    for seed in 0..4 {
        let mut options = Options::with_races_in_sites(seed, &[3, 3], 40_000);
        options.setup.local_conditions = Some(LWW);
        options.races.as_mut().unwrap().maintenance.retain(|&operation| operation != Maintenance::Convert);
        assert_passes(options);
    }
}

#[test]
#[ignore = "slow"]
fn random_seeds_find_increments_that_a_getdel_drops() {
    let takes = |options: &Options| {
        options.setup.local_conditions.is_some()
            && options
                .typed
                .as_ref()
                .is_some_and(|typed| typed.kinds.contains(&(Usage::Edits, Shape::Counter)))
    };
    let mut runs =
        (0..300).map(|seed| Options::draw(seed, Presets { sites: true, ..Presets::default() })).filter(takes);
    assert!(runs.any(|options| fails(Check::AdditionSurvives, options, |flaws: &mut Flaws| {
        flaws.resets_taken_counters = true;
    })));
}
