//! Converts a merged record into a client's response.

use dynamo_types::error::Failure;
use dynamo_types::wire::client::{self, Got};
use dynamo_types::wire::types::DataType;

use crate::context::Context;
use crate::record::row::Row;
use crate::record::{Record, Sibling};
use crate::time::Timestamp;
use crate::version::{Dot, context};
use crate::view::View;

/// The reading client's time and capabilities.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reader {
    /// Values that have expired by this time are hidden.
    pub(crate) wall: Timestamp,
    /// Whether it can decode sets and maps.
    pub(crate) reads_collections: bool,
}

/// Builds a get's response. A collection is an error for a client that cannot decode it: "not found" would
/// make its backup silently incomplete.
pub(crate) fn get_response(
    cx: &Context<'_>,
    view: View<'_>,
    row: &Row,
    record: &Record,
    reader: Reader,
    replicas: u8,
) -> Result<Got, Failure> {
    let record = record.at(reader.wall);
    let siblings = siblings_of(view, &record, reader.wall);
    let data_type = siblings.first().and_then(DataType::of_sibling);
    if let Some(data_type) = data_type.filter(|held| held.is_collection() && !reader.reads_collections) {
        let reason = format!(
            "the key holds a {data_type}, which a plain get cannot return; read it with `dynamo-ctl \
             {data_type}` or the typed client API"
        );
        return Err(Failure::Refused { reason });
    }
    let clock = record.clock.entries().map(|(dot, at)| view.entry(dot, at)).collect();
    let context = context::seal(&view.metadata.secret, row.token(), record.past())
        .map_err(|error| Failure::StoreFailed { node: cx.name(), reason: error.to_string() })?;
    let ancestors = record.ancestors(&siblings, reader.wall);
    Ok(Got { context, siblings, clock, replicas, ancestors })
}

/// The unexpired siblings of a record, or the synthetic sibling of a typed key.
pub(super) fn siblings_of(view: View<'_>, record: &Record, wall: Timestamp) -> Vec<client::Sibling> {
    record.shown(wall, |dot, at| view.entry(dot, at))
}

pub(super) fn shown(view: View<'_>, dot: Dot, sibling: &Sibling) -> client::Sibling {
    sibling.shown(view.entry(dot, sibling.stamp.wall))
}
