//! Anti-entropy makes replicas converge without any reads (Dynamo §4.7).

use std::collections::BTreeSet;
use std::fs;

use shared::id::NodeId;
use shared::key::Key;
use shared::token::Token;
use shared::wire::look::Liveness;

use crate::fixture::Fixture;
use crate::ledger::Ledger;

const KEYS: usize = 60;

/// Configurations in which scheduled anti-entropy never runs, and runs constantly.
const SELDOM: &str = "[core]\ndown_after_ms = 2500\nrepair_interval_ms = 86400000\n";
const OFTEN: &str = "[core]\ndown_after_ms = 2500\nrepair_interval_ms = 500\n";

/// An owner is paused during writes, and the only node with its hints is wiped. Without any reads, a manual
/// repair and then a scheduled one bring the owner up to date. It finally serves all keys alone.
#[test]
fn an_owner_that_missed_writes_without_a_hint_is_brought_level_and_nobody_has_to_read() {
    let mut fixture = Fixture::tuned(&["--nodes", "5", "--partitions", "64"], SELDOM);
    let trio = Trio::of_the_first_partition(&fixture);
    let by_hand = fixture.keys_of(&trio, "by hand");
    trio.miss(&mut fixture, &by_hand);
    fixture.do_with_ctl(&["repair", "start", "--wait"]);
    fixture.await_copies(by_hand.len());
    assert_eq!(fixture.copies(&[trio.absent]), by_hand.len() as u64);

    for n in 1..=5 {
        let file = fixture.cluster.node(n).join("node.toml");
        let text = fs::read_to_string(&file).unwrap();
        fs::write(&file, text.replace(SELDOM, OFTEN)).unwrap();
        fixture.stop(n);
        fixture.cluster.restart(n);
        fixture.await_calm();
    }
    let by_itself = fixture.keys_of(&trio, "by itself");
    trio.miss(&mut fixture, &by_itself);
    let all = by_hand.and(by_itself);
    fixture.await_copies(all.len());
    // The store holds a record a moment before the node counts it.
    fixture.await_status(trio.absent, "it has what it missed, and counts that", |status| {
        status.store.records == all.len() as u64 && status.counters.repaired_records >= KEYS as u64
    });

    for n in trio.present {
        fixture.cluster.kill9(n);
    }
    fixture.read_back_at(trio.absent, &all, 1, true);
}

/// The roles of five nodes: three owners of the same partitions, of which one misses writes, and two others.
struct Trio {
    absent: usize,
    present: [usize; 2],
    keeper: usize,
    bystander: usize,
}

impl Trio {
    fn of_the_first_partition(fixture: &Fixture) -> Self {
        let map = fixture.client.map();
        let owners: BTreeSet<NodeId> = map.replicas[0].iter().copied().collect();
        let (owners, others): (Vec<usize>, Vec<usize>) =
            (1..=5).partition(|n| owners.contains(&fixture.id_of(*n)));
        let ([absent, one, other], [keeper, bystander]) =
            (owners[..].try_into().unwrap(), others[..].try_into().unwrap());
        Self { absent, present: [one, other], keeper, bystander }
    }

    /// Makes `absent` miss these writes and their hints. All five nodes are up afterwards.
    fn miss(&self, fixture: &mut Fixture, ledger: &Ledger) {
        // With one fallback left, it gets all hints. No writes are sent to a node that all peers see as down.
        fixture.cluster.kill9(self.bystander);
        fixture.cluster.freeze(self.absent);
        let [one, other] = self.present;
        for missed in [self.bystander, self.absent] {
            fixture.await_seen_by(&[one, other, self.keeper], missed, |seen| seen == Liveness::Down);
        }
        fixture.runtime.block_on(ledger.write(&fixture.client, &fixture.bucket));
        fixture.await_status(self.keeper, "it keeps all hints", |status| {
            status.store.hints == ledger.len() as u64
        });
        fixture.wipe(self.keeper);
        let before = fixture.copies(&[one, other]);
        fixture.cluster.restart(self.keeper);
        fixture.cluster.restart(self.bystander);
        fixture.cluster.thaw(self.absent);
        assert_eq!(before % 2, 0, "both have all of it");
        fixture.await_calm();
    }
}

impl Fixture {
    /// Some keys that these three own, with values.
    fn keys_of(&self, trio: &Trio, prefix: &str) -> Ledger {
        let map = self.client.map();
        let bucket = map.bucket_named(&self.bucket).unwrap().0;
        let wanted: BTreeSet<NodeId> =
            [trio.absent, trio.present[0], trio.present[1]].map(|n| self.id_of(n)).into();
        let mut ledger = Ledger::default();
        let keys = (0..).map(|n| format!("{prefix}-{n}")).filter(|key| {
            let token = Token::of(bucket, &Key::new(key.clone()).unwrap());
            map.owners_of(token).iter().copied().collect::<BTreeSet<_>>() == wanted
        });
        for key in keys.take(KEYS) {
            let value = format!("what was put under {key}");
            ledger.enter(key, value);
        }
        ledger
    }
}
