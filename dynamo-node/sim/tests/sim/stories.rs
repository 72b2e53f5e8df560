//! Scripted scenarios, each for one guarantee.

use dynamo_core::ids::CallId;
use dynamo_core::interface::input::{Input, Intake};
use dynamo_sim::Cluster;
use dynamo_sim::scenario::{RequestOptions, values};
use dynamo_sim::setup::Setup;
use dynamo_types::context::Context;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::quorum::Quorum;

const YEAR_MS: i64 = 365 * 24 * 60 * 60 * 1_000;

#[test]
fn waiting_nodes_bootstrap() {
    let mut t = Cluster::waiting(3, false);
    let refused = t.node(1).write("cart", Some("milk"), RequestOptions::default());
    assert!(matches!(refused, Err(Failure::Waiting { .. })), "{refused:?}");
    t.init().unwrap();
    t.settle();
    for number in 1..=3 {
        assert_eq!(t.node(number).status().whoami.state_version, Some(1));
    }
}

#[test]
fn put_survives_loss_of_the_coordinators_disk() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    t.node(1).wipe();
    assert_eq!(t.node(2).get("cart"), ["milk"]);
    t.node(1).start();
    t.settle();
    assert_eq!(t.node(1).holds("cart"), ["milk"]);
}

#[test]
fn hint_is_handed_off() {
    let mut t = Cluster::of(5);
    let owners = t.owners("cart");
    let others = t.others("cart");
    t.node(owners[2]).stop();
    t.advance(3_000);
    t.node(owners[0]).put("cart", "milk");
    t.advance(1_000);
    let hints: usize = others.iter().map(|&other| t.node(other).hints()).sum();
    assert!(hints > 0, "a fallback keeps it");
    t.node(owners[2]).start();
    t.settle();
    assert_eq!(t.node(owners[2]).holds("cart"), ["milk"]);
    assert_eq!(t.differences(), None);
}

/// With three nodes and N=3 there is no fallback, so the coordinator stores the hint itself.
#[test]
fn hint_is_handed_off_without_a_fallback() {
    let mut t = Cluster::of(3);
    t.node(3).stop();
    t.advance(3_000);
    assert_eq!(t.node(1).put("cart", "milk").replicas, 2);
    assert_eq!(t.node(1).hints(), 1);
    t.node(3).start();
    t.settle();
    assert_eq!(t.node(3).holds("cart"), ["milk"]);
    assert_eq!(t.node(1).hints(), 0);
}

#[test]
fn siblings_remain_until_a_write_supersedes_them() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    t.node(2).put("cart", "eggs");
    let got = t.node(3).read("cart", &RequestOptions { r: Some(3), ..RequestOptions::default() }).unwrap();
    assert_eq!(values(&got), ["eggs", "milk"]);
    let seen = RequestOptions { context: Some(got.context), ..RequestOptions::default() };
    t.node(1).write("cart", Some("milk and eggs"), seen).unwrap();
    t.settle();
    for number in 1..=3 {
        assert_eq!(t.node(number).holds("cart"), ["milk and eggs"]);
    }
}

/// Both sides of a partition accept writes with sloppy quorums, and all survive the healing.
#[test]
fn writes_on_both_sides_survive_a_partition() {
    let mut t = Cluster::of(5);
    let owners = t.owners("cart");
    t.split(&owners);
    t.advance(6_000);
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
    t.advance(1_000);
    t.node(3).erase_record("cart");
    assert_eq!(t.node(1).get("cart"), ["milk"]);
    t.advance(1_000);
    assert_eq!(t.node(3).holds("cart"), ["milk"]);
}

#[test]
fn corrupt_record_is_repaired_and_never_served() {
    let mut t = Cluster::of(3);
    t.node(1).put("cart", "milk");
    t.advance(1_000);
    t.node(3).corrupt("cart");
    assert_eq!(t.node(3).get("cart"), ["milk"]);
    t.advance(1_000);
    let alone = t.node(3).read("cart", &RequestOptions { r: Some(3), ..RequestOptions::default() }).unwrap();
    assert_eq!(values(&alone), ["milk"], "all three can read it again");
    assert_eq!(t.differences(), None);
}

#[test]
fn restarted_node_reports_not_found_only_after_catch_up() {
    let mut t = Cluster::of(3);
    t.node(3).lose_power();
    t.split(&[3]);
    t.node(3).start();
    t.advance(3_000);
    let alone = RequestOptions { r: Some(1), ..RequestOptions::default() };
    let refused = t.node(3).read("cart", &alone);
    assert_eq!(refused, Err(Failure::QuorumNotMet { needed: 1, reached: 0, uncompared: 1 }));
    t.heal();
    t.settle();
    assert_eq!(values(&t.node(3).read("cart", &alone).unwrap()), Vec::<String>::new());
}

#[test]
fn cluster_recovers_from_total_power_loss() {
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
    let retried = RequestOptions { id: Some(RequestId(77)), ..RequestOptions::default() };
    t.node(1).write("cart", Some("milk"), retried.clone()).unwrap();
    t.node(2).write("cart", Some("milk"), retried).unwrap();
    assert_eq!(t.node(3).get("cart"), ["milk"]);
}

/// The retry reaches the other side of a partition, which has seen neither the first attempt nor the delete.
#[test]
fn late_duplicate_does_not_resurrect_a_deleted_value() {
    let mut t = Cluster::of(5);
    let owners = t.owners("cart");
    let other = t.others("cart")[0];
    let retried = RequestOptions { id: Some(RequestId(77)), ..RequestOptions::default() };
    t.node(owners[0]).write("cart", Some("milk"), retried.clone()).unwrap();
    t.advance(1_000);
    t.split(&owners);
    t.advance(6_000);
    let got = t.node(owners[1]).read("cart", &RequestOptions::default()).unwrap();
    let seen = RequestOptions { context: Some(got.context), ..RequestOptions::default() };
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
    let got = t.node(1).read("cart", &RequestOptions::default()).unwrap();
    let mut bytes = got.context.as_bytes().to_vec();
    bytes[0] ^= 1;
    let forged = RequestOptions { context: Some(Context::new(bytes).unwrap()), ..RequestOptions::default() };
    assert_eq!(t.node(1).write("cart", Some("eggs"), forged), Err(Failure::ContextForged));
    let foreign = RequestOptions { context: Some(got.context), ..RequestOptions::default() };
    assert_eq!(t.node(1).write("other", Some("eggs"), foreign), Err(Failure::ContextForeign));
}

#[test]
fn a_strict_put_without_enough_owners_writes_nothing() {
    let mut t = Cluster::of(5);
    let owners = t.owners("cart");
    t.node(owners[1]).stop();
    t.node(owners[2]).stop();
    t.advance(6_000);
    let strict = RequestOptions { strict: Some(true), ..RequestOptions::default() };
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
    let got = t.node(2).read("cart", &RequestOptions::default()).unwrap();
    let seen = RequestOptions { context: Some(got.context), ..RequestOptions::default() };
    t.node(2).write("cart", Some("eggs"), seen).unwrap();
    t.node(1).put("cart", "bread");
    t.settle();
    assert_eq!(
        t.node(3)
            .read("cart", &RequestOptions { r: Some(3), ..RequestOptions::default() })
            .map(|got| values(&got))
            .unwrap(),
        ["bread", "eggs"]
    );
}

#[test]
fn paused_node_does_not_block_requests() {
    let mut t = Cluster::of(3);
    t.node(2).freeze(10_000);
    t.node(1).put("cart", "milk");
    assert_eq!(t.node(3).get("cart"), ["milk"]);
    t.advance(10_000);
    t.settle();
    assert_eq!(t.node(2).holds("cart"), ["milk"]);
}

/// If each record rejected by a full disk doubled the timeout for its sender, one lost response would delay
/// catch-up sixteenfold.
#[test]
fn full_disk_does_not_increase_peer_timeouts() {
    let mut t = Cluster::with_setup(Setup { record_us: 100_000, ..Setup::of(3) });
    t.node(1).put("cart", "milk");
    t.settle();
    t.node(3).wipe();
    t.world.machine_mut(2).disk.is_full = true;
    t.node(3).start();
    t.advance(4_000);
    t.world.network.loses_records = true;
    t.advance(1_000);
    t.world.network.loses_records = false;
    t.world.machine_mut(2).disk.is_full = false;
    t.advance(2_500);
    assert_eq!(t.node(3).holds("cart"), ["milk"]);
}

#[test]
fn members_with_new_addresses_reconnect_through_a_seed() {
    let mut t = Cluster::with_setup(Setup { learns_addresses: true, ..Setup::of(5) });
    t.node(1).put("cart", "milk");
    for number in 1..=5 {
        t.node(number).stop();
        t.world.relocate(number - 1);
    }
    t.heal();
    t.advance(10_000);
    assert_eq!(t.world.member_with_stale_address(), None);
    (1..=5).for_each(|number| assert_eq!(t.node(number).get("cart"), ["milk"]));
}

#[test]
fn get_does_not_wait_for_a_slow_coordinator_disk() {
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
fn load_shedding_preserves_throughput_at_double_capacity() {
    let mut t = Cluster::of(3);
    t.world.machines.iter_mut().for_each(|machine| machine.disk.record_us = 200);
    let keys: Vec<String> = (0..40_000).map(|number| format!("key-{number}")).collect();
    let acknowledged = t.puts(1, &keys);
    assert!(acknowledged > 16_000, "{acknowledged}");
    assert_eq!(
        t.node(1).write("cart", Some("milk"), RequestOptions::default()).map(|written| written.replicas),
        Ok(2)
    );
}

fn as_gateway(call: CallId, mut request: dynamo_types::wire::rpc::Request, intake: Intake) -> Input {
    if matches!(intake, Intake::Single | Intake::Pipelined) {
        request.timeout_ms = 5_000;
    }
    Input::Request(call, request, intake)
}

#[test]
fn a_burst_is_shed_only_if_its_clients_can_back_off() {
    let keys: Vec<String> = (0..4_000).map(|number| format!("key-{number}")).collect();
    let acknowledged = [Intake::Limited, Intake::Single, Intake::Pipelined, Intake::Bulk].map(|intake| {
        let mut t = Cluster::of(3);
        t.world.machines.iter_mut().for_each(|machine| machine.disk.record_us = 200);
        t.puts_as(|call, request| as_gateway(call, request, intake), 1, &keys)
    });
    assert!(acknowledged[0] < keys.len(), "the burst is too much for the disks");
    assert_eq!(acknowledged[1..], [keys.len(); 3]);
}

#[test]
fn a_batch_or_pipeline_does_not_starve_other_clients() {
    let keys: Vec<String> = (0..4_000).map(|number| format!("key-{number}")).collect();
    for burst in [Intake::Bulk, Intake::Pipelined] {
        let mut t = Cluster::of(3);
        t.world.machines.iter_mut().for_each(|machine| machine.disk.record_us = 200);
        let one_in_a_hundred = |call: CallId, request| {
            as_gateway(call, request, if call.0.is_multiple_of(100) { Intake::Limited } else { burst })
        };
        assert_eq!(t.puts_as(one_in_a_hundred, 1, &keys), keys.len(), "{burst:?}");
    }
}

/// With W=N a node needs no catch-up. It must still ask its peers, instead of relying on gossip to reveal the
/// rollback.
#[test]
fn restored_node_advances_its_boot_number_without_catch_up() {
    let mut setup = Setup { quorum: Quorum::new(3, 1, 3).unwrap(), ..Setup::of(3) };
    setup.config.gossip_interval_ms = 3_600_000;
    let mut t = Cluster::with_setup(setup);
    t.node(1).back_up();
    t.node(1).stop();
    t.node(1).start();
    t.settle();
    let later = t.node(1).status().whoami.boot;
    t.node(1).restore();
    t.node(1).start();
    t.advance(1_000);
    assert!(t.node(1).status().whoami.boot > later);
}

/// A former joiner can pass on a stale address. The member's own messages must correct it.
#[test]
fn members_own_address_overrides_stale_gossip() {
    let mut t = Cluster::with_setup(Setup { learns_addresses: true, ..Setup::of(3) });
    let last = t.world.members()[2];
    let other = (last + 1) % 3;
    let node = t.world.machine(last).me.node;
    t.world.introduce(other, node, ([127, 0, 0, 1], 9).into());
    t.advance(10_000);
    assert_eq!(t.world.member_with_wrong_status(None), None);
}

#[test]
fn backlogged_replica_rejects_writes_and_catches_up_later() {
    let mut setup = Setup::of(3);
    setup.config.operations_max = 20;
    setup.config.repair_interval_ms = 3_600_000;
    let mut t = Cluster::with_setup(setup);
    t.world.machine_mut(2).disk.record_us = 20_000_000;
    for number in 0..30 {
        t.node(1).put(&format!("key-{number}"), "milk");
        t.advance(100);
    }
    assert_eq!(t.node(3).holds("key-29"), [""; 0], "it takes no more into its memory");
    t.world.machine_mut(2).disk.record_us = 0;
    t.advance(20_000);
    t.settle();
    assert_eq!(t.differences(), None);
}

/// With W=N one source would seem enough for a rebuild, but it may be an undetected restore.
#[test]
fn wiped_owner_does_not_rebuild_from_a_single_peer() {
    let mut t = Cluster::with_setup(Setup { quorum: Quorum::new(3, 2, 3).unwrap(), ..Setup::of(3) });
    t.node(1).put("cart", "milk");
    t.node(2).back_up();
    t.node(1).put("cart", "eggs");
    t.node(1).stop();
    t.node(2).restore();
    t.node(3).wipe();
    t.node(2).start();
    t.node(3).start();
    t.advance(20_000);
    assert!(t.node(3).read("cart", &RequestOptions::default()).is_err(), "only the first has the eggs");
    t.node(1).start();
    t.settle();
    assert!(t.node(3).get("cart").contains(&"eggs".to_owned()));
}
