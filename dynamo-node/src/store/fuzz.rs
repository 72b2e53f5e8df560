//! Entry points for `shared/fuzz`.

use std::collections::BTreeMap;
use std::path::Path;

use dynamo_types::id::{ClusterId, NodeId};
use dynamo_types::level::Durability;

use super::StoreConfig;
use super::datadir::DataDir;
use super::datadir::watermark::Watermark;
use super::engine::Engine;
use super::engine::journal::BatchId;
use super::format::encoding;
use super::format::layout::{self, Space};
use super::recovery::data_loss::{DataLoss, Extent};
use super::recovery::journals;

/// Validates the journals of a data directory, and returns whether that reported a loss.
pub fn validate(dir: &Path) -> bool {
    let directory = DataDir::take(dir, ClusterId(1), NodeId(1)).expect("the directory is ours");
    directory.make_database().expect("the directory is writable");
    let mut losses = DataLoss::begin(&directory).expect("the directory is readable");
    journals::validate(&directory.database(), &directory.salvage(), Some(BatchId::default()), &mut losses)
        .expect("any journal can be recovered");
    directory.clear_loss().expect("the directory is writable");
    losses.extent() != Extent::Nothing
}

/// Opens the engine, writes an empty object under `key`, and returns all objects.
pub fn replay(dir: &Path, key: &[u8]) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let engine =
        Engine::open_with_workers(&dir.join("db"), &StoreConfig::default(), 0).expect("the engine opens");
    let row = ((Space::Objects, key.into()), Some("".into()));
    engine.commit([row].into(), Durability::Buffered).expect("the engine accepts writes");
    let rows = engine.range(Space::Objects, ..).map(|row| row.expect("every row is readable"));
    rows.map(|(key, value)| (key.to_vec(), value.to_vec())).collect()
}

/// Passes bytes to the decoders of rows and keys, with a valid hash where one is checked.
pub fn decode_row(bytes: &[u8]) {
    let hashed = encoding::encode_hashed(bytes);
    _ = encoding::decode_hint(&hashed);
    if let Ok(entry) = encoding::decode_quarantined(&hashed) {
        assert_eq!(encoding::decode_quarantined(&encoding::encode_quarantined(&entry)), Ok(entry));
    }
    _ = (encoding::decode_hint(bytes), encoding::decode_state(bytes), encoding::decode_summary(bytes));
    _ = (encoding::decode_epoch(bytes), encoding::decode_actor(bytes), encoding::decode_ranges(&[0], bytes));
    _ = (layout::parse_row_key(bytes), layout::split_owner(bytes));
    _ = Watermark::parse(&String::from_utf8_lossy(bytes));
}
