//! Tests the simulated disk alone, with a power cut while an old copy is being deleted.

use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_core::record::row::Row;
use dynamo_core::record::{Bounds, Content, Record, Write};
use dynamo_core::store::TokenRange;
use dynamo_core::store::{OpKind, Outcome, RowOp, Sweep, Swept, Ticket};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_core::version::context::CausalContext;
use dynamo_sim::disk::{Disk, Stop, Task};
use dynamo_sim::rng::Rng;
use dynamo_types::id::{BucketId, RequestId};
use dynamo_types::key::Key;
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::{PartitionId, Partitions};
use dynamo_types::wire::client::Ancestry;
use dynamo_types::wire::conflict::Circumstances;

const SWEPT: PartitionId = PartitionId(2);
const ROWS: usize = 12;
const STEP: usize = 5;

fn partitions() -> Partitions {
    Partitions::new(8).expect("a power of two")
}

fn arc(partition: PartitionId) -> TokenRange {
    TokenRange { first: partitions().first_token(partition), last: partitions().last_token(partition) }
}

fn record() -> Arc<Record> {
    let write = Write {
        request: RequestId(1),
        past: CausalContext::default(),
        never_retried: Vec::new(),
        is_resent: false,
        ancestry: Ancestry::Context,
        stamp: None,
        content: Content::Value(b"milk".to_vec().into()),
        policy: ConflictPolicy::Siblings,
        expires: None,
        wall: Timestamp(1),
        circumstances: Circumstances::default(),
    };
    let mut record = Record::default();
    record.mint(write, &mut Minter::new(Actor(1)), Actor(2), &Bounds::NONE).expect("nothing bounds it");
    Arc::new(record)
}

/// Submits and executes a task.
fn run(disk: &mut Disk, rng: &mut Rng, ticket: u64, task: Task) -> Outcome {
    let (lane, _) = disk.submit(Ticket(ticket), task, 0, rng);
    disk.execute(lane).expect("it waits").result.expect("nothing is damaged or full").expect("an outcome")
}

fn sync(disk: &mut Disk) {
    assert!(disk.begin_commit());
    disk.written();
    disk.synced();
}

fn step(disk: &mut Disk, rng: &mut Rng, ticket: u64, after: Option<Row>) -> Swept {
    let sweep = Sweep { partition: SWEPT, arc: arc(SWEPT), after, rows_max: STEP };
    match run(disk, rng, ticket, Task::Sweep(sweep)) {
        Outcome::Swept(swept) => swept,
        other => panic!("{other:?} is no step of a sweep"),
    }
}

#[test]
fn sweep_steps_are_atomic_and_resume_after_power_loss() {
    let mut found = BTreeSet::new();
    for seed in 0..64 {
        let mut disk = Disk::new(4, None);
        let mut rng = Rng::new(seed);
        let rows = (0..).map(|n: u32| Row::new(BucketId(1), Key::new(format!("key {n}")).unwrap()));
        let mut given_up = 0;
        let mut kept = 0;
        for (ticket, row) in (0..).zip(rows) {
            let partition = partitions().of(row.token());
            *(if partition == SWEPT { &mut given_up } else { &mut kept }) += 1;
            let kind = OpKind::Merge { record: record(), purge_epoch: 0 };
            let op = RowOp { row, partition, arc: arc(partition), durability: Durability::Synced, kind };
            run(&mut disk, &mut rng, ticket, Task::Run(op));
            if given_up == ROWS {
                break;
            }
        }
        sync(&mut disk);

        let mut after = None;
        for ticket in 10_000.. {
            let swept = step(&mut disk, &mut rng, ticket, after);
            after = swept.next;
            if !swept.more {
                break;
            }
        }
        assert_eq!(disk.live.objects.len(), kept, "seed {seed}");
        disk.stop(Stop::PowerLost, &mut rng);
        let left = disk.live.objects.len() - kept;
        assert!([0, 2, 7, 12].contains(&left), "seed {seed} kept {left} of {ROWS} rows: half a step");
        assert_eq!(disk.live.leaves(), disk.live.leaves_by_objects(), "seed {seed}");
        found.insert(left);

        let mut swept = step(&mut disk, &mut rng, 20_000, None);
        while swept.more {
            swept = step(&mut disk, &mut rng, 20_001, swept.next);
        }
        assert_eq!(disk.live.objects.len(), kept, "seed {seed}");
        assert_eq!(disk.live.leaves(), disk.live.leaves_by_objects(), "seed {seed}");
    }
    assert_eq!(found, BTreeSet::from([0, 2, 7, 12]), "every place to be cut off at was tried");
}
