//! Scripted changes of the replication factor, and losses of a zone.

use dynamo_core::config::Config;
use dynamo_core::interface::message::Body;
use dynamo_sim::Cluster;
use dynamo_sim::machine::name;
use dynamo_sim::mutant::Mutant;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::Setup;
use dynamo_sim::wan::Wan;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Change;

/// A cluster with majority quorums, whose N will take these values.
fn setup(nodes: usize, factors: [u8; 2]) -> Setup {
    let quorum = Quorum::majority(factors[0]).unwrap();
    Setup { quorum, replication_factors: factors.to_vec(), ..Setup::of(nodes) }
}

fn keys() -> Vec<String> {
    (0..40).map(|number| format!("key-{number}")).collect()
}

fn assert_readable(t: &mut Cluster, number: usize) {
    for key in keys() {
        assert_eq!(t.node(number).get(&key), [key.as_str()]);
    }
    assert_eq!(t.world.pending_violations, []);
}

#[test]
fn one_node_grows_to_three_replicas_and_then_survives_the_loss_of_its_disk() {
    let mut t = Cluster::with_setup(Setup { spares: 2, ..setup(1, [1, 3]) });
    assert_eq!(t.puts(1, &keys()), keys().len());
    let joins = ["n2", "n3"].map(|node| Change::Join { node: name(node), weight: 1, zone: None });
    let operation = t.change_replicas(1, 3, joins.to_vec()).unwrap();
    assert!(t.await_operation(operation));
    assert_eq!(t.world.current_state().quorum, Quorum::DEFAULT);
    t.node(1).wipe();
    t.advance(3_000);
    assert_readable(&mut t, 2);
}

/// A write is on A, D and E of ABCDE, and the list shrinks to ABC. Returns what B and C hold by then.
fn shrink_past_a_write(mutant: Option<Mutant>) -> Vec<String> {
    let mut setup = setup(5, [5, 3]);
    setup.config.repair_interval_ms = 3_600_000;
    let mut t = Cluster::with_mutant(setup, mutant);
    t.node(1).put("cart", "milk");
    t.advance(1_000);
    t.admin(1, Command::Pause { pause: true }).unwrap();
    t.change_replicas(1, 3, Vec::new()).unwrap();
    let state = t.world.current_state();
    let partition = state.partitions.of(t.row("cart").token());
    let next = &state.transition.as_ref().unwrap().moves.get(&partition).unwrap().next;
    let stayers: Vec<usize> =
        next.iter().skip(1).map(|&node| t.world.position_of(node).unwrap() + 1).collect();
    stayers.iter().for_each(|&number| t.node(number).erase_record("cart"));
    t.admin(1, Command::Pause { pause: false }).unwrap();
    assert!(t.until(|t| t.world.current_state().placed(partition).readers().len() == 3));
    stayers.into_iter().flat_map(|number| t.node(number).holds("cart")).collect()
}

#[test]
fn owners_that_stay_catch_up_before_a_shorter_list_serves_reads() {
    assert_eq!(shrink_past_a_write(None), ["milk", "milk"]);
    assert_eq!(shrink_past_a_write(Some(Mutant::StayersSkipFilling)), [""; 0]);
}

/// Whether a write is acknowledged by two of three old owners alone, while the list grows to five.
fn two_owners_suffice_while_growing(mutant: Option<Mutant>) -> bool {
    let mut t = Cluster::with_mutant(setup(5, [3, 5]), mutant);
    let pair: Vec<usize> = t.owners("cart").into_iter().take(2).collect();
    t.hold(|_, _, body| matches!(body, Body::AntiEntropy(_)));
    t.change_replicas(1, 5, Vec::new()).unwrap();
    t.advance(2_000);
    t.split(&pair);
    let strict = RequestOptions { strict: Some(true), ..RequestOptions::default() };
    t.node(*pair.first().unwrap()).write("cart", Some("milk"), strict).is_ok()
}

#[test]
fn a_write_needs_the_quorum_of_the_longer_list_too() {
    assert!(!two_owners_suffice_while_growing(None));
    assert!(two_owners_suffice_while_growing(Some(Mutant::OneWriteQuorum)));
}

#[test]
fn a_plan_with_nothing_staged_repairs_the_mixed_lists_of_a_cancellation() {
    let mut t = Cluster::with_setup(setup(5, [5, 3]));
    assert_eq!(t.puts(1, &keys()), keys().len());
    t.limit(1, 1);
    let operation = t.change_replicas(1, 3, Vec::new()).unwrap();
    assert!(t.until(|t| t.world.current_state().ring.lists().iter().any(|list| list.len() == 3)));
    t.node(5).stop();
    t.advance(3_000);
    t.admin(1, Command::Cancel { operation }).unwrap();
    assert!(t.await_operation(operation));
    assert!(t.world.has_mixed_factors());
    assert_readable(&mut t, 2);

    t.heal();
    t.settle();
    let operation = t.commit_staged(1, false).unwrap();
    assert!(t.await_operation(operation));
    assert!(!t.world.has_mixed_factors());
    assert_eq!(t.world.current_state().quorum.n(), 5);
    assert_readable(&mut t, 5);
    assert_eq!(t.differences(), None);
}

/// Six nodes in three zones that are 40 ms apart. Nodes 3 and 6 are the last zone.
fn three_zones() -> Cluster {
    let wan = Some(Wan { latencies_us: [40_000; 3], bytes_per_second: 1_250_000 });
    Cluster::with_setup(Setup { zones: 3, wan, ..Setup::of(6) })
}

#[test]
fn two_zones_serve_without_the_third_and_a_write_takes_one_round_trip() {
    let mut t = three_zones();
    t.world.cut_off(2);
    t.advance(4_000);
    for key in keys() {
        let began_ms = t.now_ms();
        t.node(1).put(&key, &key);
        let took_ms = t.now_ms() - began_ms;
        assert!(took_ms < 160, "{key} took {took_ms} ms of simulated time");
    }
    assert_readable(&mut t, 2);
    t.heal();
    t.settle();
    assert_eq!(t.differences(), None);
}

/// Hints that expire in the link's queue are sent again only after a long timeout.
#[test]
fn a_handoff_to_a_far_node_does_not_overfill_a_slow_link() {
    let wan = Some(Wan { latencies_us: [40_000; 3], bytes_per_second: 50_000 });
    let setup = Setup { zones: 3, wan, has_streams: true, config: Config::default(), ..Setup::of(3) };
    let mut t = Cluster::with_setup(setup);
    t.node(3).stop();
    t.advance(8_000);
    let value = "x".repeat(10_000);
    for key in 0..200 {
        t.node(1).put(&format!("key-{key}"), &value);
    }
    assert_eq!(t.node(1).hints(), 200);
    t.hold(|_, _, body| matches!(body, Body::AntiEntropy(_)));
    t.node(3).start();
    t.advance(60_000);
    assert_eq!(t.world.coverage.times("message expired in its queue"), 0);
    assert_eq!(t.node(1).hints(), 0);
}

#[test]
fn a_destroyed_zone_is_rebuilt_from_the_other_two() {
    let mut t = three_zones();
    assert_eq!(t.puts(3, &keys()), keys().len());
    t.node(3).wipe();
    t.node(6).wipe();
    t.heal();
    t.settle();
    assert_eq!(t.differences(), None);
    assert_readable(&mut t, 6);
}
