//! Correct behaviour that the checks must accept, and similar behaviour that they must reject.

use dynamo_core::interface::message::{Body, Transfer};
use dynamo_sim::check::catch_up::{Claim, Owners};
use dynamo_sim::check::{Check, RunConditions, check};
use dynamo_sim::client_workload::{ClientAction, ClientWorkload, Job};
use dynamo_sim::history::WriteOutcome;
use dynamo_sim::machine::name;
use dynamo_sim::options::Options;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::Setup;
use dynamo_sim::workload::Workload;
use dynamo_sim::world::StepResult;
use dynamo_sim::{Alarm, Cluster};
use dynamo_types::id::NodeId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::Commit;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::rpc::Answer;
use dynamo_types::wire::update::{Expiry, Operation};

const HOUR_MS: i64 = 3_600_000;

/// The first key of a [`Workload`].
const KEY: &str = "key-0";

const NO_LOSS: RunConditions =
    RunConditions { n: 3, wiped: 0, disks_wiped: 0, restored: 0, backup_us: 0, quorum_min: 1 };

/// Checks node 1's claim with W=2, given the owners at its start, those in the ring and those that serve
/// reads.
fn has_caught_up(lost_data: bool, sources: &[u64], lists: [&[u64]; 3]) -> bool {
    let ids = |numbers: &[u64]| numbers.iter().copied().map(NodeId).collect::<Vec<_>>();
    let lists = lists.map(ids);
    let [at_start, in_ring, readers] = lists.each_ref().map(|nodes| Owners { nodes, w: 2 });
    Claim { node: NodeId(1), lost_data, sources: &ids(sources), lost: &[], at_start, in_ring, readers }
        .is_true()
}

#[test]
fn catch_up_from_old_owners_counts_after_a_handover() {
    let lists: [&[u64]; 3] = [&[1, 2, 5], &[1, 2, 3], &[1, 2, 4]];
    assert!(has_caught_up(true, &[2, 3], lists));
    assert!(!has_caught_up(true, &[3, 4], lists));
}

#[test]
fn catch_up_from_old_owners_counts_after_a_move() {
    let lists: [&[u64]; 3] = [&[1, 2, 3], &[1, 2, 4], &[1, 2, 4]];
    assert!(has_caught_up(false, &[3], lists));
    assert!(!has_caught_up(true, &[3], lists));
    assert!(!has_caught_up(false, &[5], lists));
}

#[test]
fn a_partition_that_a_wiped_member_gains_needs_only_its_transfer() {
    let lists: [&[u64]; 3] = [&[2, 3, 4, 5], &[1, 3, 4, 5], &[1, 3, 4, 5]];
    assert!(has_caught_up(true, &[2, 3, 4], lists));
    assert!(!has_caught_up(true, &[3, 4], lists));
}

/// Two of three decide a version, and lose their disks before the third hears of it.
#[test]
fn version_lost_from_all_disks_may_be_decided_again() {
    let mut t = Cluster::of(3);
    t.split(&[3]);
    t.limit(1, 5);
    let lost = t.world.current_state().version;
    t.node(1).wipe();
    t.node(2).wipe();
    t.advance(1_000);
    t.heal();
    assert!(t.until(|t| t.world.machine(2).version_id.is_some_and(|version_id| version_id.version >= lost)));
    assert_ne!(t.world.current_state().limits.partitions_at_once, 5);
    assert_eq!(t.world.pending_violations, []);
}

/// Purges a key, lets its only owner and all purge epochs be lost, and returns whether the repetition of its first
/// version is a violation.
fn is_repeated_version_reported(lose: impl Fn(&mut Cluster, usize)) -> bool {
    let setup = Setup { quorum: Quorum::new(1, 1, 1).unwrap(), has_updates: true, ..Setup::of(3) };
    let mut t = Cluster::with_setup(setup.with_purging());
    let owner = *t.owners(KEY).first().unwrap();
    let other = *t.others(KEY).first().unwrap();
    let put = || Operation::Put("milk".into(), Expiry::Never);
    let first = t.node(other).update(KEY, put()).unwrap().version;
    t.node(other).update(KEY, Operation::Delete).unwrap();
    assert!(t.until(|t| t.record(owner, KEY).is_empty()));
    t.advance(1_000);
    lose(&mut t, owner);
    t.advance(8_000);
    let removal =
        t.change_insisting(other, vec![Change::Remove { node: name(&format!("n{owner}")) }]).unwrap();
    assert!(t.await_operation(removal));
    assert_eq!(t.node(other).update(KEY, put()).unwrap().version, first);
    t.world.pending_violations.iter().any(|(check, _)| *check == Check::UniqueVersions)
}

/// Leaves the members that do not own the key as if they had joined after its purge.
fn erase_purge_epochs(t: &mut Cluster) {
    for node in t.others(KEY) {
        t.node(node).stop();
        let disk = &mut t.world.machine_mut(node - 1).disk;
        disk.live.epochs.clear();
        disk.durable.epochs.clear();
        t.node(node).start();
    }
}

#[test]
fn a_purged_key_may_repeat_a_version_only_if_no_disk_with_its_purge_epoch_survives() {
    assert!(!is_repeated_version_reported(|t, owner| {
        erase_purge_epochs(t);
        t.world.destroy(owner - 1);
    }));
    // Survivors that forget an epoch stand for a bug.
    assert!(is_repeated_version_reported(|t, owner| {
        t.world.destroy(owner - 1);
        erase_purge_epochs(t);
    }));
}

fn workload() -> Workload {
    Workload::new(ClientWorkload { clients: 1, keys: 1, ..Options::with_races(0).client_workload })
}

/// Runs one request of the workload's client on [`KEY`].
fn request(t: &mut Cluster, workload: &mut Workload, action: ClientAction, quorum: u8) {
    let world = &mut t.world;
    workload.begin(
        world,
        0,
        Job { test_key: 0, action, strict: Some(true), quorum: Some(quorum), timeout_ms: 4_000 },
    );
    while !workload.is_idle(0) {
        match world.step().unwrap() {
            StepResult::Replied(call, reply) => workload.on_reply(world, call, *reply),
            StepResult::Alarm(Alarm::Attempt(client, call)) => {
                workload.attempt_timed_out(world, client, call);
            }
            StepResult::Alarm(Alarm::Again(client, call)) => workload.retry_now(world, client, call),
            _ => {}
        }
    }
}

/// Writes a value that lives for an hour, lets it vanish, and returns whether that is a violation.
fn is_loss_reported(t: &mut Cluster, vanish: impl Fn(&mut Cluster, usize)) -> bool {
    let mut workload = workload();
    let ttl_ms = Some(HOUR_MS.unsigned_abs());
    let write =
        ClientAction::Write { context: None, deletes: false, ttl_ms, durability: None, is_forged: false };
    request(t, &mut workload, write, 3);
    t.owners(KEY).into_iter().for_each(|owner| vanish(t, owner));
    assert!(t.until(|t| t.owners(KEY).into_iter().all(|owner| t.record(owner, KEY).is_empty())));
    request(t, &mut workload, ClientAction::Read { is_final: true }, 3);
    workload.settle(&t.world);
    check(&workload.history, NO_LOSS, t.world.skew(), &[])
        .violations
        .iter()
        .any(|violation| violation.check == Check::Survival)
}

#[test]
fn a_value_may_expire_early_only_while_the_clocks_of_all_its_owners_are_ahead() {
    let mut t = Cluster::with_setup(Setup::of(4).with_purging());
    assert!(!is_loss_reported(&mut t, |t, owner| t.node(owner).jump(2 * HOUR_MS)));

    // This time all clocks but one owner's go ahead. A jump that the world does not record stands for a bug.
    let owner = *t.owners(KEY).first().unwrap();
    t.owners(KEY).into_iter().for_each(|owner| t.node(owner).jump(-2 * HOUR_MS));
    t.advance(3_000);
    assert!(is_loss_reported(&mut t, |t, node| {
        if node == owner {
            (1..=4).filter(|&other| other != owner).for_each(|other| t.node(other).jump(2 * HOUR_MS));
            t.world.machine_mut(node - 1).clock.wall_offset_ms = 2 * HOUR_MS;
            assert!(t.until(|t| t.record(node, KEY).is_empty()));
            t.world.machine_mut(node - 1).clock.wall_offset_ms = 0;
        }
    }));
}

/// A member that is declared lost runs on, cut off from the others, and acknowledges a write with W=1.
#[test]
fn a_write_may_be_lost_if_only_a_removed_member_stored_it() {
    let mut t = Cluster::of(4);
    let mut workload = workload();
    let lost = *t.owners(KEY).first().unwrap();
    let other = *t.others(KEY).first().unwrap();
    t.world.destroy(lost - 1);
    t.advance(8_000);
    let removal = t.change(other, vec![Change::Remove { node: name(&format!("n{lost}")) }]).unwrap();
    assert!(t.await_operation(removal));
    t.advance(3_000);
    t.split(&[lost]);
    t.world.revive(lost - 1);
    while t.record(lost, KEY).is_empty() {
        let write = ClientAction::Write {
            context: None,
            deletes: false,
            ttl_ms: None,
            durability: None,
            is_forged: false,
        };
        request(&mut t, &mut workload, write, 1);
    }
    t.node(lost).stop();
    workload.unreachable = vec![lost - 1];
    request(&mut t, &mut workload, ClientAction::Read { is_final: true }, 3);
    workload.settle(&t.world);
    // While N can change, W=1 with R=3 counts as a write quorum of two.
    for write in &mut workload.history.writes {
        if let WriteOutcome::Done { owners, .. } = &mut write.outcome {
            *owners = 2;
        }
    }
    let is_reported = |wiped| {
        let conditions = RunConditions { wiped, disks_wiped: wiped, ..NO_LOSS };
        let violations = check(&workload.history, conditions, t.world.skew(), &[]).violations;
        violations.iter().any(|violation| violation.check == Check::Survival)
    };
    assert_eq!([0, 1].map(is_reported), [true, false]);
}

/// All owners are destroyed while a fallback has a hint. An acknowledgement that is still in flight would delete it.
#[test]
fn a_hint_must_survive_a_disaster_unless_its_owner_had_synced_it() {
    let must_survive = |is_delivered| {
        let mut t = Cluster::of(4);
        let [first, second, third] = t.owners(KEY).try_into().unwrap();
        let fallback = t.others(KEY)[0];
        t.node(second).stop();
        t.node(third).stop();
        t.advance(8_000);
        t.node(first).put(KEY, "milk");
        let dots: Vec<_> = t.record(first, KEY).siblings.keys().copied().collect();
        t.node(first).stop();
        if is_delivered {
            t.hold(|_, _, body| matches!(body, Body::Stored { .. }));
            t.node(second).start();
            assert!(t.until(|t| t.held(second, fallback).count() > 0));
        }
        assert_eq!(t.node(fallback).hints(), 1);
        [first, second, third].into_iter().for_each(|owner| t.world.destroy(owner - 1));
        t.world.note_survivors();
        t.world.has_survived(&t.row(KEY), &dots)
    };
    assert_eq!([false, true].map(must_survive), [true, false]);
}

#[test]
fn a_former_owner_may_lack_a_delivered_hint_only_if_all_its_successors_have_it() {
    let mut t = Cluster::of(4);
    let former = t.owners(KEY)[0];
    let successor = t.others(KEY)[0];
    t.node(former).put(KEY, "milk");
    t.settle();
    let id = t.world.machine(former - 1).me.node;
    let row = t.row(KEY);
    let record = t.record(former, KEY).clone();
    assert!(!t.world.has_handed_over(id, &row, &record));
    let leave = t.change(successor, vec![Change::Leave { node: name(&format!("n{former}")) }]).unwrap();
    assert!(t.await_operation(leave));
    assert!(t.world.has_handed_over(id, &row, &record));
    t.node(successor).erase_record(KEY);
    assert!(!t.world.has_handed_over(id, &row, &record));
}

#[test]
fn a_client_does_not_retry_on_nodes_that_are_cut_off() {
    let mut t = Cluster::of(3);
    let mut workload = workload();
    t.node(1).stop();
    t.node(2).stop();
    workload.unreachable = vec![0, 1];
    let retries = (0..20).map(|_| {
        let before = t.world.coverage.times("request retried");
        request(&mut t, &mut workload, ClientAction::Read { is_final: true }, 1);
        t.world.coverage.times("request retried") - before
    });
    assert_eq!(retries.max(), Some(1));
}

#[test]
fn a_pause_that_is_extended_keeps_the_order_of_inputs() {
    let mut t = Cluster::with_setup(Setup { quorum: Quorum::new(1, 1, 1).unwrap(), ..Setup::of(1) });
    let put = |t: &mut Cluster, value| t.node(1).begin_write(KEY, Some(value), RequestOptions::default());
    t.node(1).freeze(20);
    let first = put(&mut t, "milk");
    t.advance(10);
    t.node(1).freeze(20);
    let second = put(&mut t, "eggs");
    let siblings = [first, second].map(|call| match t.answer(call) {
        Ok(Answer::Written(written)) => written.siblings,
        other => panic!("{other:?}"),
    });
    assert_eq!(siblings, [1, 2]);
}

/// n2 learns a purge epoch as a joiner, and is dismissed. n3 then replaces the only member without learning that epoch.
#[test]
fn a_readmitted_joiner_with_a_forgotten_purge_epoch_excuses_a_quarantine() {
    let setup = Setup { quorum: Quorum::new(1, 1, 1).unwrap(), spares: 2, partitions: 8, ..Setup::of(1) };
    let t = &mut Cluster::with_setup(setup.with_purging());
    let keys: Vec<String> = (0..30).map(|key| format!("key-{key}")).collect();
    for key in &keys {
        t.node(1).write(key, None, RequestOptions::default()).unwrap();
    }
    assert!(t.until(|t| keys.iter().all(|key| t.record(1, key).is_empty())));
    t.puts(1, &keys);
    let join = |node| vec![Change::Join { node: name(node), weight: 4, zone: None }];
    t.hold(|_, _, body| matches!(body, Body::Transfer(Transfer::Progress(_))));
    let first = t.change(1, join("n2")).unwrap();
    t.advance(2_000);
    t.node(2).stop();
    t.advance(8_000);
    t.admin(1, Command::Cancel { operation: first }).unwrap();
    assert!(t.await_operation(first));

    t.hold(|_, to, body| to == 3 && matches!(body, Body::AntiEntropy(_) | Body::Purge(_)));
    t.change(1, join("n3")).unwrap();
    t.advance(1_000);
    t.world.destroy(0);
    t.lose_held();
    super::release_all(t);
    t.advance(8_000);
    let plan = t.plan_for(3, PlanQuery::overriding());
    let without_majority = Some(vec![Change::Remove { node: name("n1") }]);
    t.admin(3, Command::Commit(Commit { plan, insist: true, without_majority })).unwrap();
    assert!(t.until(|t| t.members() == [3]));
    t.puts(3, &keys);

    t.node(2).start();
    assert!(t.world.joiner_awaiting_readmission().is_some());
    t.advance(20_000);
    assert_eq!(t.world.joiner_awaiting_readmission(), None);
    assert!(!t.world.machine(2).disk.live.quarantined.is_empty());
    assert_eq!(t.world.pending_violations, []);
}
