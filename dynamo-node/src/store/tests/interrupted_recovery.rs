//! Crashes a recovery after each of its file operations, and the next recovery too.
//!
//! The store must then have everything that was still readable, and must not forget that it lost the rest.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use byteview::ByteView;
use dynamo_core::durable::Recovery;
use dynamo_core::record::row::Row;
use dynamo_core::store::{OpKind, RowOp, StoreOp};
use dynamo_types::level::Durability;

use super::crash_images::{Image, Stepper};
use super::script::Script;
use super::writing::persisted;
use super::{Fixture, arc_of, ends, fresh_dir, open, row, unlimited};
use crate::store::engine::manifest::{install, numbered, prune};
use crate::store::format::layout::Space;

/// Each has keys that no other has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    OldTable,
    NewTable,
    JournalStart,
    JournalEnd,
}

impl Part {
    const ALL: [Self; 4] = [Self::OldTable, Self::NewTable, Self::JournalStart, Self::JournalEnd];

    fn rows(self) -> impl Iterator<Item = Row> {
        (0..4).map(move |number| row(&format!("{self:?} {number}")))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Damage {
    /// A crash in a flush left the next manifest empty.
    EmptyNextManifest,
    /// A crash in a flush came before `current` named the next manifest.
    UnnamedNextManifest,
    /// An interrupted recovery of release 0.6 left `current` naming an empty manifest.
    NamedEmptyManifest,
    MissingPointer,
    TruncatedTable,
    TruncatedTableAndEmptyNextManifest,
    /// The other table differs from its checksum, as it does once a block was patched.
    TruncatedTableAndPatchedTable,
    OnlyManifestEmpty,
    MissingKeyspaceNames,
    UnreadableIndex,
    /// A later journal follows the corrupt one.
    CorruptJournal,
}

impl Damage {
    const ALL: [Self; 11] = [
        Self::EmptyNextManifest,
        Self::UnnamedNextManifest,
        Self::NamedEmptyManifest,
        Self::MissingPointer,
        Self::TruncatedTable,
        Self::TruncatedTableAndEmptyNextManifest,
        Self::TruncatedTableAndPatchedTable,
        Self::OnlyManifestEmpty,
        Self::MissingKeyspaceNames,
        Self::UnreadableIndex,
        Self::CorruptJournal,
    ];

    fn lost(self) -> &'static [Part] {
        match self {
            Self::TruncatedTable
            | Self::TruncatedTableAndEmptyNextManifest
            | Self::TruncatedTableAndPatchedTable => &[Part::OldTable],
            Self::OnlyManifestEmpty => &[Part::OldTable, Part::NewTable],
            Self::CorruptJournal => &[Part::JournalStart, Part::JournalEnd],
            _ => &[],
        }
    }

    /// A store that cannot be sure of its rows reports a loss too.
    fn recovery(self) -> Recovery {
        match self {
            Self::EmptyNextManifest | Self::UnnamedNextManifest | Self::MissingKeyspaceNames => {
                Recovery::Intact
            }
            _ => Recovery::LostData,
        }
    }

    /// A stopped store with this damage. Its first journal is gone, so a discarded table loses keys.
    fn image(self) -> Image {
        let dir = fresh_dir();
        let mut fixture = open(dir.path(), unlimited()).unwrap();
        let mut script = Script::new(1);
        write(&mut fixture, &mut script, Part::OldTable);
        fixture.flush();
        write(&mut fixture, &mut script, Part::NewTable);
        let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(2))));
        assert_eq!(fixture.synced(ticket), Durability::Synced);
        let engine = &fixture.store.state.engine;
        if self == Self::UnreadableIndex {
            let unknown = ((Space::Index, ByteView::from(*b"zzz")), Some(ByteView::from(*b"?")));
            engine.commit([unknown].into(), Durability::Synced).unwrap();
        }
        fixture.flush();
        let tables: Vec<PathBuf> = engine.tables(Space::Objects).into_iter().map(|(path, _)| path).collect();
        assert_eq!(tables.len(), 2);
        let old_table = tables.iter().min().unwrap();
        let db = dir.path().join("db");
        let flushed = batches(&db).len();
        write(&mut fixture, &mut script, Part::JournalStart);
        let second_half = batches(&db).len();
        write(&mut fixture, &mut script, Part::JournalEnd);
        fixture.store.close();

        let mut journal = batches(&db);
        fs::remove_file(db.join("0.jnl")).unwrap();
        if self == Self::CorruptJournal {
            fs::write(db.join("2.jnl"), journal.split_off(second_half).concat()).unwrap();
            journal[flushed].fill(0xff);
        }
        fs::write(db.join("1.jnl"), journal[flushed..].concat()).unwrap();

        let objects = db.join("keyspaces/1");
        let mut versions = numbered(&objects, "v", "").unwrap();
        let current = versions.pop_last().unwrap();
        let manifest = |version: u64| objects.join(format!("v{version}"));
        versions.into_iter().for_each(|version| fs::remove_file(manifest(version)).unwrap());
        match self {
            Self::EmptyNextManifest => fs::write(manifest(current + 1), "").unwrap(),
            Self::UnnamedNextManifest => _ = fs::copy(manifest(current), manifest(current + 1)).unwrap(),
            Self::NamedEmptyManifest => install(&objects, current + 1, b"").unwrap(),
            Self::MissingPointer => fs::remove_file(objects.join("current")).unwrap(),
            Self::TruncatedTable => fs::write(old_table, "torn").unwrap(),
            Self::TruncatedTableAndEmptyNextManifest => {
                fs::write(old_table, "torn").unwrap();
                fs::write(manifest(current + 1), "").unwrap();
            }
            Self::TruncatedTableAndPatchedTable => {
                fs::write(old_table, "torn").unwrap();
                let mut bytes = fs::read(manifest(current)).unwrap();
                let (_, checksum) = prune(&bytes, |_| true).unwrap().tables.pop_last().unwrap();
                let at = bytes.windows(16).position(|found| found == checksum.to_le_bytes()).unwrap();
                bytes[at] ^= 1;
                install(&objects, current, &bytes).unwrap();
            }
            Self::OnlyManifestEmpty => fs::write(manifest(current), "").unwrap(),
            Self::MissingKeyspaceNames => fs::remove_dir_all(db.join("keyspaces/0")).unwrap(),
            Self::UnreadableIndex | Self::CorruptJournal => {}
        }
        Image::of(dir.path())
    }

    /// Recovers without an interruption, and checks the result.
    fn check(self, image: &Image) {
        let what = format!("{self:?}, then a start from\n{}", image.listing());
        let dir = image.unpack();
        let fixture = open(dir.path(), unlimited()).unwrap_or_else(|error| panic!("{error}: {what}"));
        let found: BTreeSet<Row> = fixture.rows().objects.into_keys().collect();
        for part in Part::ALL {
            let expected = !self.lost().contains(&part);
            assert!(part.rows().all(|row| found.contains(&row) == expected), "{part:?} is wrong: {what}");
        }
        assert_eq!(fixture.durable.recovery, self.recovery(), "{what}");
        assert!(fixture.durable.persisted == Some(persisted(2)), "the node state is gone: {what}");
        fixture.check_derived();
    }
}

/// Writes a part's rows, each in a batch of its own.
fn write(fixture: &mut Fixture, script: &mut Script, part: Part) {
    for row in part.rows() {
        let (partition, arc) = arc_of(&row);
        let kind = OpKind::Merge { record: script.foreign(&row), purge_epoch: 0 };
        fixture.run_durably(RowOp { row, partition, arc, durability: Durability::Synced, kind });
    }
}

/// The batches of the first journal.
fn batches(db: &Path) -> Vec<Vec<u8>> {
    let mut journal = Vec::new();
    // The rest is preallocated.
    fs::File::open(db.join("0.jnl")).unwrap().take(64 * 1024).read_to_end(&mut journal).unwrap();
    let ends = ends(&journal);
    let starts = [0].into_iter().chain(ends.clone());
    starts.zip(ends).map(|(start, end)| journal[start..end].to_vec()).collect()
}

/// Checks every crash of the first recovery, and every crash of the recoveries that follow the chosen ones.
fn crash_twice(damage: Damage, is_chosen: impl Fn(usize, usize) -> bool) {
    let stepper = Stepper::new();
    let mut checked = BTreeSet::new();
    let mut check = |image: &Image| {
        if checked.insert(image.essence()) {
            damage.check(image);
        }
    };
    let crashes = stepper.crashes(&damage.image());
    for (number, image) in crashes.iter().enumerate() {
        check(image);
        if is_chosen(number, crashes.len()) {
            stepper.crashes(image).iter().for_each(&mut check);
        }
    }
    println!("{damage:?}: {} first crashes, {} images in all", crashes.len(), checked.len());
}

/// Generates a test for each kind of damage, so that they run in parallel.
macro_rules! survives_crashes {
    ($($name:ident: $damage:ident,)*) => {$(
        #[test]
        #[ignore = "slow"]
        fn $name() {
            // A third of the way in, files are being repaired.
            crash_twice(Damage::$damage, |number, count| number == count / 3);
        }
    )*};
}

survives_crashes! {
    an_empty_next_manifest_loses_nothing: EmptyNextManifest,
    an_unnamed_next_manifest_loses_nothing: UnnamedNextManifest,
    a_named_empty_manifest_yields_to_the_one_before: NamedEmptyManifest,
    a_missing_pointer_is_never_forgotten: MissingPointer,
    a_truncated_table_costs_no_other: TruncatedTable,
    a_truncated_table_beside_an_empty_manifest_costs_no_other: TruncatedTableAndEmptyNextManifest,
    a_truncated_table_does_not_cost_a_patched_one: TruncatedTableAndPatchedTable,
    a_keyspace_without_a_manifest_is_replaced: OnlyManifestEmpty,
    missing_keyspace_names_lose_nothing: MissingKeyspaceNames,
    an_unreadable_index_keeps_the_node_state: UnreadableIndex,
    nothing_after_a_corrupt_journal_is_replayed: CorruptJournal,
}

#[test]
fn damage_costs_only_the_rows_that_it_hit() {
    Damage::ALL.into_iter().for_each(|damage| damage.check(&damage.image()));
}

#[test]
#[ignore = "long suite"]
fn every_pair_of_crashes_for_many_seeds() {
    Damage::ALL.into_iter().for_each(|damage| crash_twice(damage, |_, _| true));
}
