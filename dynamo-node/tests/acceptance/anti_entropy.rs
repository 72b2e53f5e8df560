//! Anti-entropy makes replicas converge without any reads (Dynamo §4.7).

use std::collections::BTreeSet;
use std::fs;

use dynamo_types::id::NodeId;
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use dynamo_types::wire::status::Liveness;

use crate::dataset::Dataset;
use crate::fixture::Fixture;

const KEYS: usize = 60;

/// Configurations in which scheduled anti-entropy never runs, and runs constantly.
const RARE_REPAIR: &str = "[core]\ndown_after_ms = 2500\nrepair_interval_ms = 86400000\n";
const FREQUENT_REPAIR: &str = "[core]\ndown_after_ms = 2500\nrepair_interval_ms = 500\n";

/// An owner is paused during writes, and the only node with its hints is wiped. Without any reads, a manual
/// repair and then a scheduled one bring the owner up to date. It finally serves all keys alone.
#[test]
fn anti_entropy_repairs_an_owner_without_hints_or_reads() {
    let mut fixture = Fixture::with_config(&["--nodes", "5", "--partitions", "64"], RARE_REPAIR);
    let roles = Roles::of_the_first_partition(&fixture);
    let manual = fixture.keys_of(&roles, "by hand");
    roles.miss(&mut fixture, &manual);
    fixture.ctl_ok(&["repair", "start", "--wait"]);
    fixture.await_copies(manual.len());
    assert_eq!(fixture.copies(&[roles.absent]), manual.len() as u64);

    for n in 1..=5 {
        let file = fixture.cluster.node(n).join("node.toml");
        let text = fs::read_to_string(&file).unwrap();
        fs::write(&file, text.replace(RARE_REPAIR, FREQUENT_REPAIR)).unwrap();
        fixture.stop(n);
        fixture.cluster.restart(n);
        fixture.await_healthy();
    }
    let scheduled = fixture.keys_of(&roles, "by itself");
    roles.miss(&mut fixture, &scheduled);
    let all = manual.and(scheduled);
    fixture.await_copies(all.len());
    // The store holds a record a moment before the node counts it.
    fixture.await_status(roles.absent, "it has what it missed, and counts that", |status| {
        status.store.records == all.len() as u64 && status.counters.repaired_records >= KEYS as u64
    });

    for n in roles.present {
        fixture.cluster.kill9(n);
    }
    fixture.read_back_at(roles.absent, &all, 1, true);
}

/// The roles of five nodes: three owners of the same partitions, of which one misses writes, and two others.
struct Roles {
    absent: usize,
    present: [usize; 2],
    hint_holder: usize,
    bystander: usize,
}

impl Roles {
    fn of_the_first_partition(fixture: &Fixture) -> Self {
        let map = fixture.client.map();
        let owners: BTreeSet<NodeId> = map.replicas[0].iter().copied().collect();
        let (owners, others): (Vec<usize>, Vec<usize>) =
            (1..=5).partition(|n| owners.contains(&fixture.id_of(*n)));
        let [absent, one, other] = owners[..].try_into().unwrap();
        let [hint_holder, bystander] = others[..].try_into().unwrap();
        Self { absent, present: [one, other], hint_holder, bystander }
    }

    /// Makes `absent` miss these writes and their hints. All five nodes are up afterwards.
    fn miss(&self, fixture: &mut Fixture, dataset: &Dataset) {
        // With one fallback left, it gets all hints. No writes are sent to a node that all peers see as down.
        fixture.cluster.kill9(self.bystander);
        fixture.cluster.freeze(self.absent);
        let [one, other] = self.present;
        for missed in [self.bystander, self.absent] {
            fixture.await_seen_by(&[one, other, self.hint_holder], missed, |seen| seen == Liveness::Down);
        }
        fixture.runtime.block_on(dataset.write(&fixture.client, &fixture.bucket));
        fixture.await_status(self.hint_holder, "it keeps all hints", |status| {
            status.store.hints == dataset.len() as u64
        });
        fixture.wipe(self.hint_holder);
        let before = fixture.copies(&[one, other]);
        fixture.cluster.restart(self.hint_holder);
        fixture.cluster.restart(self.bystander);
        fixture.cluster.thaw(self.absent);
        assert_eq!(before % 2, 0, "both have all of it");
        fixture.await_healthy();
    }
}

impl Fixture {
    /// Some keys that these three own, with values.
    fn keys_of(&self, roles: &Roles, prefix: &str) -> Dataset {
        let map = self.client.map();
        let bucket = map.bucket_named(&self.bucket).unwrap().0;
        let wanted: BTreeSet<NodeId> =
            [roles.absent, roles.present[0], roles.present[1]].map(|n| self.id_of(n)).into();
        let mut dataset = Dataset::default();
        let keys = (0..).map(|n| format!("{prefix}-{n}")).filter(|key| {
            let token = Token::of(bucket, &Key::new(key.clone()).unwrap());
            map.owners_of(token).iter().copied().collect::<BTreeSet<_>>() == wanted
        });
        for key in keys.take(KEYS) {
            let value = format!("what was put under {key}");
            dataset.insert(key, value);
        }
        dataset
    }
}
