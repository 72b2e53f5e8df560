//! Locking, ownership and format of the data directory.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;

use dynamo_core::durable::{PersistentState, Recovery};
use dynamo_core::metadata::{ClusterMetadata, ClusterState};
use dynamo_core::store::StoreOp;
use dynamo_types::id::{Boot, ClusterId, NodeId};
use dynamo_types::wire::Protocol;

use super::writing::persisted;
use super::{CLUSTER, Fixture, NODE, copy_dir, fresh_dir, open, unlimited};
use crate::store::{OpenError, Store};

fn refusal(dir: &std::path::Path, cluster: ClusterId, node: NodeId) -> OpenError {
    match Store::open(dir, cluster, node, unlimited(), Box::new(|_| {})) {
        Err(error) => error,
        Ok(opened) => panic!("{opened:?} was opened"),
    }
}

#[test]
fn a_new_directory_is_private() {
    let dir = fresh_dir();
    let path = dir.path().join("deep/data");
    drop(open(&path, unlimited()).unwrap());
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o700);
}

#[test]
fn a_directory_in_use_is_refused_and_the_process_named() {
    let dir = fresh_dir();
    let first = open(dir.path(), unlimited()).unwrap();
    let refused = refusal(dir.path(), CLUSTER, NODE);
    assert!(
        matches!(&refused, OpenError::InUse { pid, .. } if *pid == std::process::id().to_string()),
        "{refused}"
    );
    first.store.close();
    open(dir.path(), unlimited()).unwrap();
}

#[test]
fn a_stopped_node_is_not_running_even_if_its_process_id_is_in_use() {
    let dir = fresh_dir();
    assert_eq!(crate::store::holder(dir.path()), None);
    let fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(crate::store::holder(dir.path()), Some(std::process::id()));
    fixture.store.close();
    // A node in a container is process 1, which always exists.
    fs::write(dir.path().join("LOCK"), "1\n").unwrap();
    assert_eq!(crate::store::holder(dir.path()), None);
}

#[test]
fn a_directory_of_another_cluster_node_or_format_is_refused_and_left_alone() {
    let dir = fresh_dir();
    drop(open(dir.path(), unlimited()).unwrap());
    let other = refusal(dir.path(), ClusterId(5), NODE);
    assert!(matches!(other, OpenError::Foreign { what: "cluster", .. }), "{other}");
    let other = refusal(dir.path(), CLUSTER, NodeId(5));
    assert!(matches!(other, OpenError::Foreign { what: "node", .. }), "{other}");
    let Fixture { durable, store, .. } = open(dir.path(), unlimited()).unwrap();
    assert_eq!((durable.boot, durable.recovery), (Boot(2), Recovery::Intact), "the refused did not count");
    store.close();

    let format = dir.path().join("FORMAT");
    let ours = fs::read_to_string(&format).unwrap();
    for other in ["dynamo-store 1", "dynamo-store 3", "dynamo-store 99"] {
        fs::write(&format, ours.replace("dynamo-store 10", other)).unwrap();
        let refused = refusal(dir.path(), CLUSTER, NODE);
        assert!(matches!(&refused, OpenError::OtherFormat { found, .. } if found == other), "{refused}");
        let words = refused.to_string();
        assert!(words.contains(other) && words.contains("`dynamo-store 4`"), "{words}");
        assert!(words.contains("run the release that wrote it"), "{words}");
    }
}

/// An older release must detect the newer format from the first line of `FORMAT`, before it reads any row.
#[test]
fn the_first_incompatible_row_raises_the_format() {
    let dir = fresh_dir();
    let format = || fs::read_to_string(dir.path().join("FORMAT")).unwrap();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let mut persisted = PersistentState { lacks_data: false, ..persisted(3) };
    let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted.clone())));
    fixture.synced(ticket);
    assert!(format().starts_with("dynamo-store 10\n"), "{}", format());
    drop(fixture);

    let mut fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.persisted.as_ref(), Some(&persisted));
    let metadata = ClusterMetadata {
        state: ClusterState { protocol: Protocol::NEWEST, ..persisted.metadata.state.clone() },
        ..ClusterMetadata::clone(&persisted.metadata)
    };
    persisted.metadata = Arc::new(metadata);
    let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted.clone())));
    fixture.synced(ticket);
    assert!(format().starts_with("dynamo-store 11\n"), "{}", format());
    drop(fixture);

    // `FORMAT` may disagree with the rows after a crash between the two writes, or after a manual edit.
    for line in [
        "dynamo-store 4",
        "dynamo-store 5",
        "dynamo-store 6",
        "dynamo-store 7",
        "dynamo-store 8",
        "dynamo-store 9",
        "dynamo-store 10",
        "dynamo-\u{0}",
    ] {
        let rest = format().split_once('\n').unwrap().1.to_owned();
        fs::write(dir.path().join("FORMAT"), format!("{line}\n{rest}")).unwrap();
        let fixture = open(dir.path(), unlimited()).unwrap();
        assert_eq!(
            (fixture.durable.recovery, fixture.durable.persisted.as_ref()),
            (Recovery::Intact, Some(&persisted)),
            "{line}"
        );
        assert!(format().starts_with("dynamo-store 11\n"), "{}", format());
    }
}

#[test]
fn a_directory_with_unrelated_files_is_refused() {
    let dir = fresh_dir();
    fs::write(dir.path().join("thesis.tex"), "precious").unwrap();
    let refused = refusal(dir.path(), CLUSTER, NODE);
    assert!(matches!(refused, OpenError::NotAStore { .. }), "{refused}");
}

/// Simulates a crash before the last initialisation step of both the engine and the store.
#[test]
fn an_interrupted_first_start_is_retried() {
    for version in [None, Some(""), Some("FJ")] {
        let dir = fresh_dir();
        drop(open(dir.path(), unlimited()).unwrap());
        for name in ["BOOT", "WITNESS", "db/version", "db/keyspaces/3/current"] {
            fs::remove_file(dir.path().join(name)).unwrap();
        }
        fs::write(dir.path().join("db/0.jnl"), [0; 4096]).unwrap();
        version.inspect(|text| fs::write(dir.path().join("db/version"), text).unwrap());
        let fixture = open(dir.path(), unlimited()).unwrap();
        assert_eq!(
            (fixture.durable.boot, fixture.durable.recovery),
            (Boot(1), Recovery::Fresh),
            "{version:?}"
        );
    }
}

#[test]
fn a_corrupt_format_file_is_restored_or_explained() {
    let dir = fresh_dir();
    drop(open(dir.path(), unlimited()).unwrap());
    let format = dir.path().join("FORMAT");
    let watermark = dir.path().join("WITNESS");
    let ours = fs::read_to_string(&format).unwrap();
    let damaged = [String::new(), ours.replace("node a", "node b"), ours.replace("dynamo", "dynam\u{0}")];
    for text in damaged.iter().map(Some).chain([None]) {
        match text {
            Some(text) => fs::write(&format, text).unwrap(),
            None => fs::remove_file(&format).unwrap(),
        }
        assert_eq!(open(dir.path(), unlimited()).unwrap().durable.recovery, Recovery::Intact, "{text:?}");
        assert_eq!(fs::read_to_string(&format).unwrap(), ours);
    }

    fs::remove_file(&format).unwrap();
    fs::remove_file(&watermark).unwrap();
    let words = refusal(dir.path(), CLUSTER, NODE).to_string();
    let lines: Vec<&str> = words.split('`').skip(1).step_by(2).collect();
    fs::write(&format, lines.join("\n")).unwrap();
    assert_eq!(
        open(dir.path(), unlimited()).unwrap().durable.recovery,
        Recovery::Intact,
        "it did what {words}"
    );
}

#[test]
fn only_a_copy_of_a_running_store_reports_data_loss() {
    let dir = fresh_dir();
    let other = fresh_dir();
    let [live, dead, moved] = ["live", "dead", "moved"].map(|name| other.path().join(name));
    let running = open(dir.path(), unlimited()).unwrap();
    copy_dir(dir.path(), &live);
    running.store.close();
    copy_dir(dir.path(), &dead);
    let found = |path: &std::path::Path| open(path, unlimited()).unwrap().durable.recovery;
    assert_eq!(found(&dead), Recovery::Intact);
    assert_eq!(found(dir.path()), Recovery::Intact, "the store itself");

    // Every start reports the loss until the node state is saved. A renamed directory is not a copy.
    assert_eq!((found(&live), found(&live)), (Recovery::LostData, Recovery::LostData));
    fs::rename(&dead, &moved).unwrap();
    assert_eq!(found(&moved), Recovery::Intact);
}
