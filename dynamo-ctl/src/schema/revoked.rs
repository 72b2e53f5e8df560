//! A revoked certificate.

use crate::prelude::*;

/// A revoked certificate.
#[derive(Debug, Serialize)]
pub(crate) struct RevokedRow {
    serial: String,
    holder: Option<String>,
    revoked: String,
    by: String,
}

impl RevokedRow {
    pub(crate) fn new(revoked: &dynamo_types::wire::cluster::Revoked) -> Self {
        Self {
            serial: revoked.serial.clone(),
            holder: revoked.holder.clone(),
            revoked: format_timestamp(revoked.at_ms),
            by: revoked.by.clone(),
        }
    }
}

impl Item for RevokedRow {
    const KIND: &str = "certificate";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("SERIAL", |row| cell(&row.serial)),
        Column::new("HOLDER", |row| or_dash(row.holder.as_ref())),
        Column::new("REVOKED", |row| cell(&row.revoked)),
        Column::new("BY", |row| cell(&row.by)),
    ];
}
