//! Formats one audit log entry.

use dynamo_types::wire::audit::{AuditEntry, AuditLine};
use serde::Serialize;
use serde_json::Value;

use crate::output::{Cell, Column, Item, cell, or_dash};
use crate::text::{preview, variant_name};
use crate::units::format_timestamp;

/// Maximum length of the preview of a corrupt line.
const CORRUPT_PREVIEW_MAX: usize = 60;

/// One audit entry. All fields are always serialized.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub(super) struct AuditRow {
    pub(super) node: String,
    pub(super) sequence: u64,
    pub(super) at: Option<String>,
    pub(super) at_ms: Option<u64>,
    /// `asked`, `answered`, `refused`, `note`, or `corrupt`.
    pub(super) event: String,
    pub(super) who: Option<String>,
    pub(super) serial: Option<String>,
    pub(super) from: Option<String>,
    pub(super) what: String,
    pub(super) request: Option<Value>,
    pub(super) of: Option<u64>,
    pub(super) state_before: Option<u64>,
    pub(super) state_after: Option<u64>,
    pub(super) outcome: Option<String>,
    pub(super) detail: Option<String>,
    pub(super) times: Option<u64>,
}

impl AuditRow {
    pub(super) fn new(node: &str, line: &AuditLine, entry: Option<AuditEntry<Value>>) -> Self {
        let Some(AuditEntry { sequence, at, at_ms, event, .. }) = entry else {
            return Self::corrupt(node, line);
        };
        Self {
            node: node.to_owned(),
            sequence,
            at: Some(at),
            at_ms: Some(at_ms),
            event: variant_name(&event.kind),
            who: event.who,
            serial: event.serial,
            from: event.from,
            what: event.what,
            request: event.request,
            of: event.of,
            state_before: event.state_before,
            state_after: event.state_after,
            outcome: event.outcome,
            detail: event.detail,
            times: event.times,
        }
    }

    fn corrupt(node: &str, line: &AuditLine) -> Self {
        Self {
            node: node.to_owned(),
            sequence: line.sequence,
            event: "damaged".to_owned(),
            what: preview(line.text.as_bytes(), CORRUPT_PREVIEW_MAX),
            ..Self::default()
        }
    }

    fn outcome_cell(&self) -> Cell {
        match (self.event.as_str(), self.outcome.as_deref()) {
            (_, Some("done")) => cell("done").good(),
            (_, Some(failure)) => cell(failure).warning(),
            ("asked", None) => cell("no response").warning(),
            ("damaged", None) => cell("corrupt").bad(),
            (_, None) => cell("-"),
        }
    }

    fn description(&self) -> String {
        match self.times {
            Some(times) => format!("{} ({times} more times)", self.what),
            None => self.what.clone(),
        }
    }
}

impl Item for AuditRow {
    const KIND: &str = "audit-line";
    const OPTIONAL: &[&str] = &["FROM"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("WHEN", |row| or_dash(row.at_ms.map(format_timestamp))),
        Column::new("NODE", |row| cell(&row.node)),
        Column::new("WHO", |row| or_dash(row.who.as_ref())),
        Column::new("FROM", |row| or_dash(row.from.as_ref())),
        Column::new("WHAT", |row| cell(row.description())),
        Column::new("OUTCOME", Self::outcome_cell),
        Column::wide("DETAIL", |row| or_dash(row.detail.as_ref())),
        Column::wide("METADATA", |row: &Self| {
            cell(format!("{} > {}", or_dash(row.state_before).text, or_dash(row.state_after).text))
        }),
        Column::wide("SERIAL", |row| or_dash(row.serial.as_ref())),
        Column::wide("LINE", |row| cell(row.sequence)),
    ];

    fn name(&self) -> String {
        format!("{}/{}", self.node, self.sequence)
    }
}
