//! Converts a pane to rows and columns for table and CSV output. CSV uses base units (bytes, microseconds,
//! fractions) and leaves unknown values empty.

use std::fmt::Write as _;

use jiff::tz::TimeZone;

use crate::model::maintenance::rate_label;
use crate::model::nodes::NodeRow;
use crate::model::{FindingRow, Model};
use crate::text;
use crate::tui::pane::Pane;
use crate::view::findings::sign;
use crate::view::listing::Listing;
use crate::view::value::Value;

/// A pane in tabular form.
#[derive(Debug, Clone, PartialEq)]
pub struct Sheet {
    columns: Vec<&'static str>,
    rows: Vec<Vec<Value>>,
}

pub fn of(model: &Model, pane: Pane) -> Sheet {
    match pane {
        Pane::Overview => overview(model),
        Pane::Ring => ring(model),
        Pane::Nodes => nodes(model),
        Pane::Latency => latency(model),
        Pane::Matrix => matrix(model),
        Pane::Moves => moves(model),
        Pane::Maintenance => maintenance(model),
        Pane::Events => events(model),
        Pane::Findings => findings(model),
        _ => {
            let listing = Listing::of(model, pane, &TimeZone::UTC);
            Sheet {
                columns: listing.columns.iter().map(|(name, _)| *name).collect(),
                rows: listing.rows.into_iter().map(|row| row.values).collect(),
            }
        }
    }
}

/// The one-line cluster summary.
pub fn headline(model: &Model) -> String {
    let head = &model.head;
    let name = head.cluster.as_deref().unwrap_or(&head.profile);
    let ring = head.ring_version.map_or_else(|| "?".to_owned(), |version| version.to_string());
    let time = if head.at_ms == 0 { "-".to_owned() } else { text::stamp(head.at_ms) };
    let demo = if head.is_demo { "  DEMO" } else { "" };
    let state = if head.is_replay { "REPLAY" } else { head.freshness.word() };
    format!(
        "{name}{demo}  {state}  {time}  ring {ring}  {} of {} nodes up  {} get/s  {} put/s\n",
        head.up,
        head.nodes,
        text::amount(head.gets_per_s),
        text::amount(head.puts_per_s),
    )
}

/// Formats a finding as one line.
pub fn finding(finding: &FindingRow) -> String {
    let steps: String = finding.steps.iter().flat_map(|step| ["   ", step]).collect();
    format!("{}{} {}{steps}\n", if finding.symptom { "  " } else { "" }, sign(finding.severity), finding.text)
}

fn text_cell(text: impl Into<String>) -> Value {
    Value::Text(text.into())
}

fn number(number: u32) -> Value {
    Value::Text(number.to_string())
}

fn overview(model: &Model) -> Sheet {
    let head = &model.head;
    let size = |count: usize| Value::Count(Some(count as u64));
    let cells = [
        ("freshness", text_cell(head.freshness.word())),
        ("nodes", size(head.nodes)),
        ("up", size(head.up)),
        ("stale", size(head.stale)),
        ("down", size(head.down)),
        ("ring", Value::Count(head.ring_version)),
        ("get_per_s", Value::Rate(head.gets_per_s)),
        ("put_per_s", Value::Rate(head.puts_per_s)),
        ("fail_per_s", Value::Rate(head.failures_per_s)),
        ("read_p50_us", Value::Us(model.reads.p50_us)),
        ("read_p99_us", Value::Us(model.reads.p99_us)),
        ("write_p50_us", Value::Us(model.writes.p50_us)),
        ("write_p99_us", Value::Us(model.writes.p99_us)),
        ("skew", Value::Rate(model.nodes.skew)),
        ("findings", size(model.findings.len())),
    ];
    let (columns, row) = cells.into_iter().unzip();
    Sheet { columns, rows: vec![row] }
}

fn ring(model: &Model) -> Sheet {
    let rows = model.ring.ranges.iter().zip(0_u32..).map(|(range, position)| {
        vec![
            number(position),
            Value::Rate(range.ops_per_s),
            Value::Rate(range.puts_per_s),
            Value::Rate(range.bytes_per_s),
            Value::Count(range.stored_bytes),
            text_cell(range.owners.join(" ")),
            text_cell(range.mark.map_or_default(|mark| format!("{mark:?}").to_lowercase())),
        ]
    });
    Sheet {
        columns: vec!["range", "op_per_s", "put_per_s", "bytes_per_s", "stored_bytes", "owners", "mark"],
        rows: rows.collect(),
    }
}

fn nodes(model: &Model) -> Sheet {
    let columns = node(&NodeRow::default()).map(|(name, _)| name).into();
    let mut rows: Vec<&NodeRow> = model.nodes.rows.iter().collect();
    rows.sort_by_key(|row| &row.zone);
    Sheet { columns, rows: rows.into_iter().map(|row| node(row).map(|(_, value)| value).into()).collect() }
}

fn node(row: &NodeRow) -> [(&'static str, Value); 24] {
    [
        ("node", text_cell(row.name.clone())),
        ("st", text_cell(row.state.clone())),
        ("own", Value::Share(row.owned_share)),
        ("load", Value::Share(row.load_share)),
        ("target", Value::Share(row.target_share)),
        ("stored_bytes", Value::Count(row.stored_bytes)),
        ("get_per_s", Value::Rate(row.gets_per_s)),
        ("put_per_s", Value::Rate(row.puts_per_s)),
        ("fail_per_s", Value::Rate(row.failures_per_s)),
        ("read_p99_us", Value::Us(row.read_p99_us)),
        ("write_p99_us", Value::Us(row.write_p99_us)),
        ("decides", Value::Share(row.decides_share)),
        ("hints", Value::Count(row.hints)),
        ("conflicts", Value::Count(row.conflicts)),
        ("disk_used_bytes", Value::Count(row.disk_used_bytes)),
        ("disk_free_bytes", Value::Count(row.disk_free_bytes)),
        ("zone", text_cell(row.zone.clone().unwrap_or_default())),
        ("address", text_cell(row.address.clone())),
        ("memory_bytes", Value::Count(row.resident_bytes)),
        ("uptime_ms", Value::Ms(row.uptime_ms)),
        ("cpu", Value::Share(row.cpu_share)),
        ("disk_read_bytes_per_s", Value::Count(row.disk_read_bytes_per_s)),
        ("disk_write_bytes_per_s", Value::Count(row.disk_write_bytes_per_s)),
        ("served_per_s", Value::Rate(row.served_per_s)),
    ]
}

/// A total row, then one row per rank and one per replica.
fn latency(model: &Model) -> Sheet {
    let mut rows = Vec::new();
    for latency in [&model.reads, &model.writes] {
        let kind = || text_cell(text::variant_name(&latency.kind));
        let all = [Value::Rate(latency.done_per_s), Value::Us(latency.p50_us), Value::Us(latency.p99_us)];
        rows.push([vec![kind(), text_cell("all")], all.to_vec(), vec![Value::Share(None)]].concat());
        for rank in &latency.ranks {
            let times = [Value::Us(rank.p50_us), Value::Us(rank.p99_us), Value::Share(None)];
            let of = [kind(), text_cell(format!("rank {}", rank.rank)), Value::Rate(None)];
            rows.push([of, times].concat());
        }
        for replica in &latency.replicas {
            let of = [kind(), text_cell(replica.name.clone()), Value::Rate(Some(replica.answers_per_s))];
            let decides = Value::Share(Some(replica.decides_share));
            rows.push([of, [Value::Us(replica.p50_us), Value::Us(replica.p99_us), decides]].concat());
        }
    }
    if let Some(stats) = &model.conditional {
        let of = [text_cell("conditional"), text_cell("all"), Value::Rate(Some(stats.requests_per_s))];
        rows.push([of, [Value::Us(stats.p50_us), Value::Us(stats.p99_us), Value::Share(None)]].concat());
    }
    Sheet { columns: vec!["kind", "of", "per_s", "p50_us", "p99_us", "decides"], rows }
}

fn matrix(model: &Model) -> Sheet {
    let matrix = &model.matrix;
    let mut rows = Vec::new();
    for (kind, cells) in [("reads", &matrix.reads), ("writes", &matrix.writes)] {
        for (coordinator, row) in matrix.names.iter().zip(cells) {
            for (replica, cell) in matrix.names.iter().zip(row) {
                let Some(cell) = cell else { continue };
                rows.push(vec![
                    text_cell(kind),
                    text_cell(coordinator.clone()),
                    text_cell(replica.clone()),
                    Value::Rate(Some(cell.answers_per_s)),
                    Value::Us(cell.p50_us),
                    Value::Us(cell.p99_us),
                    Value::Share(Some(cell.decides_share)),
                ]);
            }
        }
    }
    Sheet { columns: vec!["kind", "coordinator", "replica", "per_s", "p50_us", "p99_us", "decides"], rows }
}

fn moves(model: &Model) -> Sheet {
    let staged = model.moves.staged.iter().map(|change| {
        vec![
            text_cell("staged"),
            text_cell(change.clone()),
            text_cell(""),
            Value::Share(None),
            Value::Count(None),
            text_cell(""),
        ]
    });
    let operations = model.moves.operations.iter().map(|operation| {
        vec![
            text_cell("operation"),
            text_cell(operation.what.clone()),
            text_cell(operation.state),
            Value::Share(Some(operation.done_share)),
            Value::Count(None),
            text_cell(operation.stalled.clone().unwrap_or_default()),
        ]
    });
    let transfers = model.moves.transfers.iter().map(|transfer| {
        let source = transfer.source.as_deref().unwrap_or("?");
        vec![
            text_cell("transfer"),
            text_cell(format!("{} {source} to {}", transfer.partition, transfer.target)),
            Value::Labelled(transfer.stage, transfer.stage_label()),
            Value::Share(None),
            Value::Count(Some(transfer.bytes)),
            text_cell(transfer.reason.clone().unwrap_or_default()),
        ]
    });
    let background = model.moves.background.iter().map(|activity| {
        let [what, _] = activity.lines();
        vec![
            text_cell("background"),
            text_cell(what),
            text_cell(activity.limit.clone()),
            Value::Share(None),
            Value::Count(None),
            text_cell(activity.reason.clone()),
        ]
    });
    Sheet {
        columns: vec!["kind", "what", "state", "done", "bytes", "why"],
        rows: staged.chain(operations).chain(background).chain(transfers).collect(),
    }
}

fn maintenance(model: &Model) -> Sheet {
    let maintenance = &model.maintenance;
    let hints = maintenance.hints.iter().map(|hint| {
        vec![
            text_cell(format!("hints at {} for {}", hint.keeper, hint.owner)),
            Value::Count(Some(hint.hints)),
            Value::Rate(None),
            Value::Ms(Some(hint.age_ms)),
        ]
    });
    let counts = [
        (text_cell("keys with siblings"), maintenance.conflicts, None),
        (Value::Labelled("set aside", "quarantined"), maintenance.quarantined, None),
        (
            Value::Labelled("waits to be reaped", "awaiting purge"),
            maintenance.reaping_waiting,
            Some(maintenance.reaping_waiting_ms),
        ),
    ];
    let counts = counts
        .map(|(what, count, age_ms)| vec![what, Value::Count(count), Value::Rate(None), Value::Ms(age_ms)]);
    let rates = maintenance.rates.iter().map(|(id, rate)| {
        vec![Value::Labelled(id, rate_label(id)), Value::Count(None), Value::Rate(*rate), Value::Ms(None)]
    });
    Sheet {
        columns: vec!["what", "count", "per_s", "age_ms"],
        rows: hints.chain(counts).chain(rates).collect(),
    }
}

fn events(model: &Model) -> Sheet {
    let row = |event: &crate::model::EventRow| {
        vec![
            text_cell(text::stamp(event.at_ms)),
            text_cell(text::variant_name(&event.kind)),
            text_cell(event.node.clone().unwrap_or_default()),
            text_cell(event.text.clone()),
        ]
    };
    Sheet { columns: vec!["when", "what", "node", "text"], rows: model.events.iter().map(row).collect() }
}

fn findings(model: &Model) -> Sheet {
    let row = |finding: &FindingRow| {
        vec![
            text_cell(format!("{:?}", finding.severity).to_lowercase()),
            text_cell(finding.code),
            text_cell(finding.node.clone().unwrap_or_default()),
            text_cell(finding.text.clone()),
            text_cell(finding.command.clone()),
        ]
    };
    let columns = vec!["severity", "code", "node", "text", "command"];
    Sheet { columns, rows: model.findings.iter().map(row).collect() }
}

impl Sheet {
    /// Formats a table with headings, fitted column widths and right-aligned numbers.
    pub fn table(&self) -> String {
        let rows: Vec<Vec<String>> =
            self.rows.iter().map(|row| row.iter().map(Value::human).collect()).collect();
        let headings: Vec<String> = self.columns.iter().map(|name| heading(name)).collect();
        let width = |position: usize| {
            let cells = rows.iter().filter_map(|row| row.get(position)).chain(headings.get(position));
            cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
        };
        let widths: Vec<usize> = (0..headings.len()).map(width).collect();
        let is_text = |position: usize| {
            self.rows
                .first()
                .and_then(|row| row.get(position))
                .is_some_and(|value| matches!(value, Value::Text(_) | Value::Labelled(..) | Value::Time(_)))
        };
        let mut text = String::new();
        for row in std::iter::once(&headings).chain(&rows) {
            let mut line = String::new();
            for (position, (cell, width)) in row.iter().zip(&widths).enumerate() {
                // Writing to a string does not fail.
                let _ = if is_text(position) {
                    write!(line, "{cell:<width$}  ")
                } else {
                    write!(line, "{cell:>width$}  ")
                };
            }
            text += line.trim_end();
            text.push('\n');
        }
        text
    }

    /// Keeps the first rows, and returns how many it dropped.
    pub fn truncate(&mut self, rows: usize) -> usize {
        self.rows.drain(rows.min(self.rows.len())..).count()
    }

    pub fn csv_header(&self) -> String {
        format!("at_ms,{}\n", self.columns.join(","))
    }

    /// Formats the rows as CSV, each prefixed with the Unix time `at_ms`.
    pub fn csv(&self, at_ms: u64) -> String {
        let mut writer = csv::WriterBuilder::new().flexible(true).from_writer(Vec::new());
        for row in &self.rows {
            // Writing to memory does not fail.
            let _ =
                writer.write_record([at_ms.to_string()].into_iter().chain(row.iter().map(Value::machine)));
        }
        String::from_utf8_lossy(&writer.into_inner().unwrap_or_default()).into_owned()
    }
}

/// The heading of a column: `write_p99_us` is `W P99`.
fn heading(name: &str) -> String {
    let name = name.replace("_per_s", "/s").replace("read_p", "r_p").replace("write_p", "w_p");
    let name = name.trim_end_matches("_us").trim_end_matches("_ms").trim_end_matches("_bytes");
    name.replace('_', " ").to_uppercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sheet() -> Sheet {
        Sheet {
            columns: vec!["node", "write_p99_us", "get_per_s"],
            rows: vec![
                vec![text_cell("a,\"b\""), Value::Us(Some(2_500)), Value::Rate(None)],
                vec![text_cell("node-2"), Value::Us(None), Value::Rate(Some(1_500.0))],
            ],
        }
    }

    #[test]
    fn formats_table_and_csv() {
        assert_eq!(sheet().table(), "NODE    W P99  GET/S\na,\"b\"     2.5    ...\nnode-2    ...   1.5k\n");
        assert_eq!(sheet().csv_header(), "at_ms,node,write_p99_us,get_per_s\n");
        assert_eq!(sheet().csv(7), "7,\"a,\"\"b\"\"\",2500,\n7,node-2,,1500\n");
    }
}
