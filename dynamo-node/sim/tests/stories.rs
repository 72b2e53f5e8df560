//! Scripted scenarios, each for one guarantee.

mod consensus;
mod regressions;
mod typed;

use dynamo_core::ids::CallId;
use dynamo_core::input::Input;
use dynamo_sim::Cluster;
use dynamo_sim::setup::Setup;
use dynamo_sim::story::{Wish, values};
use shared::context::Context;
use shared::error::Failure;
use shared::id::RequestId;
use shared::quorum::Quorum;

const YEAR_MS: i64 = 365 * 24 * 60 * 60 * 1_000;

#[test]
fn waiting_nodes_are_founded_and_serve() {
    let mut t = Cluster::waiting(3, false);
    let refused = t.node(1).write("cart", Some("milk"), Wish::default());
    assert!(matches!(refused, Err(Failure::Waiting { .. })), "{refused:?}");
    t.init().unwrap();
    t.settle();
    for number in 1..=3 {
        assert_eq!(t.node(number).status().whoami.state_version, Some(1));
    }
}

#[test]
fn a_put_survives_the_coordinator_s_crash_and_its_disk() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    t.node(1).wipe();
    assert_eq!(t.node(2).get("cart"), ["milk"]);
    t.node(1).start();
    t.settle();
    assert_eq!(t.node(1).holds("cart"), ["milk"]);
}

#[test]
fn a_hint_returns_home() {
    let mut t = Cluster::of(5);
    let (owners, others) = (t.owners("cart"), t.others("cart"));
    t.node(owners[2]).stop();
    t.pass(3_000);
    t.node(owners[0]).put("cart", "milk");
    t.pass(1_000);
    let hints: usize = others.iter().map(|&other| t.node(other).hints()).sum();
    assert!(hints > 0, "a fallback keeps it");
    t.node(owners[2]).start();
    t.settle();
    assert_eq!(t.node(owners[2]).holds("cart"), ["milk"]);
    assert_eq!(t.differences(), None);
}

/// With three nodes and N=3 there is no fallback, so the coordinator stores the hint itself.
#[test]
fn a_hint_returns_home_where_there_is_no_fallback() {
    let mut t = Cluster::of(3);
    t.node(3).stop();
    t.pass(3_000);
    assert_eq!(t.node(1).put("cart", "milk").replicas, 2);
    assert_eq!(t.node(1).hints(), 1);
    t.node(3).start();
    t.settle();
    assert_eq!(t.node(3).holds("cart"), ["milk"]);
    assert_eq!(t.node(1).hints(), 0);
}

#[test]
fn siblings_are_kept_until_somebody_who_saw_them_writes() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    t.node(2).put("cart", "eggs");
    let got = t.node(3).read("cart", &Wish { r: Some(3), ..Wish::default() }).unwrap();
    assert_eq!(values(&got), ["eggs", "milk"]);
    let seen = Wish { context: Some(got.context), ..Wish::default() };
    t.node(1).write("cart", Some("milk and eggs"), seen).unwrap();
    t.settle();
    for number in 1..=3 {
        assert_eq!(t.node(number).holds("cart"), ["milk and eggs"]);
    }
}

/// Both sides of a partition accept writes with sloppy quorums, and all survive the healing.
#[test]
fn a_split_heals() {
    let mut t = Cluster::of(5);
    let owners = t.owners("cart");
    t.split(&owners);
    t.pass(6_000);
    t.node(owners[0]).put("cart", "milk");
    let other = t.others("cart")[0];
    t.node(other).put("cart", "eggs");
    assert_eq!(t.node(owners[1]).get("cart"), ["milk"]);
    assert_eq!(t.node(other).get("cart"), ["eggs"]);
    t.heal();
    t.settle();
    for owner in owners {
        assert_eq!(t.node(owner).holds("cart"), ["eggs", "milk"]);
    }
    assert_eq!(t.differences(), None);
}

#[test]
fn a_stale_replica_is_repaired_by_a_read() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    t.pass(1_000);
    t.node(3).never_had("cart");
    assert_eq!(t.node(1).get("cart"), ["milk"]);
    t.pass(1_000);
    assert_eq!(t.node(3).holds("cart"), ["milk"]);
}

#[test]
fn a_damaged_record_is_never_served_and_refilled_from_the_others() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    t.pass(1_000);
    t.node(3).damage("cart");
    assert_eq!(t.node(3).get("cart"), ["milk"]);
    t.pass(1_000);
    let alone = t.node(3).read("cart", &Wish { r: Some(3), ..Wish::default() }).unwrap();
    assert_eq!(values(&alone), ["milk"], "all three can read it again");
    assert_eq!(t.differences(), None);
}

#[test]
fn a_restarted_node_says_not_found_only_when_it_was_compared() {
    let mut t = Cluster::of(3);
    t.node(3).lose_power();
    t.split(&[3]);
    t.node(3).start();
    t.pass(3_000);
    let alone = Wish { r: Some(1), ..Wish::default() };
    let refused = t.node(3).read("cart", &alone);
    assert_eq!(refused, Err(Failure::QuorumNotMet { needed: 1, reached: 0, uncompared: 1 }));
    t.heal();
    t.settle();
    assert_eq!(values(&t.node(3).read("cart", &alone).unwrap()), Vec::<String>::new());
}

#[test]
fn a_cluster_that_was_wholly_down_comes_back_by_itself() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    for number in 1..=3 {
        t.node(number).lose_power();
    }
    for number in 1..=3 {
        t.node(number).start();
    }
    t.settle();
    assert_eq!(t.node(2).get("cart"), ["milk"]);
    assert_eq!(t.node(2).get("nothing"), Vec::<String>::new());
}

#[test]
fn a_retry_through_another_node_leaves_one_write() {
    let mut t = Cluster::of(3);
    let retried = Wish { id: Some(RequestId(77)), ..Wish::default() };
    t.node(1).write("cart", Some("milk"), retried.clone()).unwrap();
    t.node(2).write("cart", Some("milk"), retried).unwrap();
    assert_eq!(t.node(3).get("cart"), ["milk"]);
}

/// The retry reaches the other side of a partition, which has seen neither the first attempt nor the delete.
#[test]
fn a_deleted_value_stays_deleted_when_its_twin_comes_late() {
    let mut t = Cluster::of(5);
    let (owners, other) = (t.owners("cart"), t.others("cart")[0]);
    let retried = Wish { id: Some(RequestId(77)), ..Wish::default() };
    t.node(owners[0]).write("cart", Some("milk"), retried.clone()).unwrap();
    t.pass(1_000);
    t.split(&owners);
    t.pass(6_000);
    let got = t.node(owners[1]).read("cart", &Wish::default()).unwrap();
    let seen = Wish { context: Some(got.context), ..Wish::default() };
    t.node(owners[1]).write("cart", None, seen).unwrap();
    t.node(other).write("cart", Some("milk"), retried).unwrap();
    t.heal();
    t.settle();
    assert_eq!(t.node(owners[2]).get("cart"), ["(deleted)"]);
}

#[test]
fn a_forged_context_is_refused() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    let got = t.node(1).read("cart", &Wish::default()).unwrap();
    let mut bytes = got.context.as_bytes().to_vec();
    bytes[0] ^= 1;
    let forged = Wish { context: Some(Context::new(bytes).unwrap()), ..Wish::default() };
    assert_eq!(t.node(1).write("cart", Some("eggs"), forged), Err(Failure::ContextForged));
    let foreign = Wish { context: Some(got.context), ..Wish::default() };
    assert_eq!(t.node(1).write("other", Some("eggs"), foreign), Err(Failure::ContextForeign));
}

#[test]
fn a_strict_put_without_enough_owners_writes_nothing() {
    let mut t = Cluster::of(5);
    let owners = t.owners("cart");
    t.node(owners[1]).stop();
    t.node(owners[2]).stop();
    t.pass(6_000);
    let strict = Wish { strict: Some(true), ..Wish::default() };
    let refused = t.node(owners[0]).write("cart", Some("milk"), strict);
    assert!(matches!(refused, Err(Failure::QuorumNotMet { .. })), "{refused:?}");
    assert_eq!(t.node(owners[0]).holds("cart"), Vec::<String>::new());
    assert!(t.node(owners[0]).put("cart", "milk").fallbacks >= 1, "sloppily it can be written");
}

#[test]
fn a_jump_of_the_wall_clock_changes_no_outcome() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    t.node(1).jump(YEAR_MS);
    t.node(2).jump(-YEAR_MS);
    let got = t.node(2).read("cart", &Wish::default()).unwrap();
    let seen = Wish { context: Some(got.context), ..Wish::default() };
    t.node(2).write("cart", Some("eggs"), seen).unwrap();
    t.node(1).put("cart", "bread");
    t.settle();
    assert_eq!(
        t.node(3).read("cart", &Wish { r: Some(3), ..Wish::default() }).map(|got| values(&got)).unwrap(),
        ["bread", "eggs"]
    );
}

#[test]
fn a_frozen_node_does_not_hold_anybody_up() {
    let mut t = Cluster::of(3);
    t.node(2).freeze(10_000);
    t.node(1).put("cart", "milk");
    assert_eq!(t.node(3).get("cart"), ["milk"]);
    t.pass(10_000);
    t.settle();
    assert_eq!(t.node(2).holds("cart"), ["milk"]);
}

/// If each record rejected by a full disk doubled the timeout for its sender, one lost response would delay
/// catch-up sixteenfold.
#[test]
fn a_disk_that_was_full_makes_no_node_wait_longer_for_its_peers() {
    let mut t = Cluster::made_of(Setup { record_us: 100_000, ..Setup::of(3) });
    t.node(1).put("cart", "milk");
    t.settle();
    t.node(3).wipe();
    t.world.machine_mut(2).disk.is_full = true;
    t.node(3).start();
    t.pass(4_000);
    t.world.network.loses_records = true;
    t.pass(1_000);
    t.world.network.loses_records = false;
    t.world.machine_mut(2).disk.is_full = false;
    t.pass(2_500);
    assert_eq!(t.node(3).holds("cart"), ["milk"]);
}

#[test]
fn members_that_all_come_back_elsewhere_find_each_other_through_a_seed() {
    let mut t = Cluster::made_of(Setup { learns_addresses: true, ..Setup::of(5) });
    t.node(1).put("cart", "milk");
    for number in 1..=5 {
        t.node(number).stop();
        t.world.relocate(number - 1);
    }
    t.heal();
    t.pass(10_000);
    assert_eq!(t.world.member_declared_elsewhere(), None);
    (1..=5).for_each(|number| assert_eq!(t.node(number).get("cart"), ["milk"]));
}

#[test]
fn a_get_does_not_wait_for_its_coordinator_s_slow_disk() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    t.node(1).slow_down(100_000);
    let began_ms = t.now_ms();
    assert_eq!(t.node(1).get("cart"), ["milk"]);
    assert!(t.now_ms() - began_ms < 2 * t.world.setup.config.hedge_after_ms);
}

/// Offers 10,000 puts per second to disks that write 5,000. Without load shedding, all of them would soon
/// time out.
#[test]
fn at_twice_what_the_disks_can_write_half_is_refused_and_half_is_done() {
    let mut t = Cluster::of(3);
    t.world.machines.iter_mut().for_each(|machine| machine.disk.record_us = 200);
    let keys: Vec<String> = (0..40_000).map(|number| format!("key-{number}")).collect();
    let acknowledged = t.puts(1, &keys);
    assert!(acknowledged > 16_000, "{acknowledged}");
    assert_eq!(t.node(1).write("cart", Some("milk"), Wish::default()).map(|written| written.replicas), Ok(2));
}

#[test]
fn a_burst_of_a_client_that_cannot_be_told_to_wait_is_queued_and_not_refused() {
    let keys: Vec<String> = (0..4_000).map(|number| format!("key-{number}")).collect();
    let acknowledged = [Input::Client, Input::Unlimited].map(|input| {
        let mut t = Cluster::of(3);
        t.world.machines.iter_mut().for_each(|machine| machine.disk.record_us = 200);
        t.puts_as(input, 1, &keys)
    });
    assert!(acknowledged[0] < keys.len(), "the burst is too much for the disks");
    assert_eq!(acknowledged[1], keys.len());
}

#[test]
fn such_a_burst_keeps_no_other_client_out() {
    let keys: Vec<String> = (0..4_000).map(|number| format!("key-{number}")).collect();
    let mut t = Cluster::of(3);
    t.world.machines.iter_mut().for_each(|machine| machine.disk.record_us = 200);
    let one_in_a_hundred = |call: CallId, request| {
        if call.0.is_multiple_of(100) {
            Input::Client(call, request)
        } else {
            Input::Unlimited(call, request)
        }
    };
    assert_eq!(t.puts_as(one_in_a_hundred, 1, &keys), keys.len());
}

/// With W=N a node needs no catch-up. It must still ask its peers, instead of relying on gossip to reveal the
/// rollback.
#[test]
fn a_restored_node_learns_of_its_later_starts_though_it_needs_no_comparison() {
    let mut setup = Setup { quorum: Quorum::new(3, 1, 3).unwrap(), ..Setup::of(3) };
    setup.config.gossip_interval_ms = 3_600_000;
    let mut t = Cluster::made_of(setup);
    t.node(1).back_up();
    t.node(1).stop();
    t.node(1).start();
    t.settle();
    let later = t.node(1).status().whoami.boot;
    t.node(1).restore();
    t.node(1).start();
    t.pass(1_000);
    assert!(t.node(1).status().whoami.boot > later);
}

/// A former joiner can pass on a stale address. The member's own messages must correct it.
#[test]
fn a_member_s_own_word_outweighs_hearsay_of_where_it_is() {
    let mut t = Cluster::made_of(Setup { learns_addresses: true, ..Setup::of(3) });
    let last = t.world.members()[2];
    let (other, node) = ((last + 1) % 3, t.world.machine(last).me.node);
    t.world.introduce(other, node, ([127, 0, 0, 1], 9).into());
    t.pass(10_000);
    assert_eq!(t.world.member_that_is_wrong(None), None);
}

#[test]
fn a_replica_whose_disk_is_far_behind_refuses_at_once_and_gets_the_writes_later() {
    let mut setup = Setup::of(3);
    setup.config.operations_max = 20;
    setup.config.repair_interval_ms = 3_600_000;
    let mut t = Cluster::made_of(setup);
    t.world.machine_mut(2).disk.record_us = 20_000_000;
    for number in 0..30 {
        t.node(1).put(&format!("key-{number}"), "milk");
        t.pass(100);
    }
    assert_eq!(t.node(3).holds("key-29"), [""; 0], "it takes no more into its memory");
    t.world.machine_mut(2).disk.record_us = 0;
    t.pass(20_000);
    t.settle();
    assert_eq!(t.differences(), None);
}

/// With W=N one source would seem enough for a rebuild, but it may be an undetected restore.
#[test]
fn a_wiped_owner_does_not_trust_a_single_other() {
    let mut t = Cluster::made_of(Setup { quorum: Quorum::new(3, 2, 3).unwrap(), ..Setup::of(3) });
    t.node(1).put("cart", "milk");
    t.node(2).back_up();
    t.node(1).put("cart", "eggs");
    t.node(1).stop();
    t.node(2).restore();
    t.node(3).wipe();
    t.node(2).start();
    t.node(3).start();
    t.pass(20_000);
    assert!(t.node(3).read("cart", &Wish::default()).is_err(), "only the first has the eggs");
    t.node(1).start();
    t.settle();
    assert!(t.node(3).get("cart").contains(&"eggs".to_owned()));
}
