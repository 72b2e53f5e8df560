//! A text heat map of request counts: time across, latency up.

use dynamo_types::wire::telemetry::{Histogram, OperationSample, Sample};
use serde::Serialize;

use super::History;
use crate::units::{format_duration, format_timestamp, micros_short};

const COLUMNS_MAX: usize = 100;

/// Shades from the lowest count to the highest.
const SHADES: [char; 5] = ['░', '▒', '▓', '█', '█'];

/// Marks a column without samples.
const GAP: char = '╳';

/// Request counts by time and latency.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(super) struct HeatMap {
    /// The start time of the first column.
    from: String,
    /// The time span of each column.
    column_ms: u64,
    /// The upper latency bound of each row, ascending. A row starts where the previous one ends.
    rows_upper_us: Vec<u32>,
    /// The request count of each row, by column; null for a column without samples.
    columns: Vec<Option<Vec<u64>>>,
}

/// Builds the heat map of one operation, at most `width` columns wide.
pub(super) fn heat(history: &History, of: impl Fn(&Sample) -> &OperationSample, width: usize) -> HeatMap {
    let columns_max = u64::try_from(width.clamp(1, COLUMNS_MAX)).unwrap_or(1);
    let step_ms = history.resolution.seconds() * 1000;
    let length_ms = history.to_ms.saturating_sub(history.from_ms).max(step_ms);
    let column_ms = length_ms.div_ceil(columns_max).next_multiple_of(step_ms);
    let count = usize::try_from(length_ms.div_ceil(column_ms)).unwrap_or(1);
    let mut columns: Vec<Option<Histogram>> = vec![None; count];
    for sample in history.nodes.iter().flat_map(|(_, samples)| samples) {
        let index = sample.wall_ms.saturating_sub(history.from_ms) / column_ms;
        let column = usize::try_from(index).ok().and_then(|index| columns.get_mut(index));
        let Some(column) = column else { continue };
        column.get_or_insert_default().absorb(&of(sample).latencies);
    }
    let all = || columns.iter().flatten().flat_map(Histogram::buckets);
    let rows_upper_us = rows(all().map(|(us, _)| *us));
    let counts = |column: &Histogram| {
        let mut counts = vec![0_u64; rows_upper_us.len()];
        for (us, count) in column.buckets() {
            let row = rows_upper_us.iter().position(|upper| us <= upper);
            if let Some(cell) = row.and_then(|row| counts.get_mut(row)) {
                *cell = cell.saturating_add(*count);
            }
        }
        counts
    };
    let columns = columns.iter().map(|column| column.as_ref().map(counts)).collect();
    HeatMap { from: format_timestamp(history.from_ms), column_ms, rows_upper_us, columns }
}

/// Power-of-two row bounds that cover all latencies. The nodes' histogram buckets are finer, and never
/// noticeably straddle two rows.
fn rows(times: impl Iterator<Item = u32>) -> Vec<u32> {
    let mut shortest = u32::MAX;
    let mut longest = 0;
    for us in times {
        shortest = shortest.min(us);
        longest = longest.max(us);
    }
    if longest == 0 {
        return Vec::new();
    }
    let mut rows = vec![shortest.max(1).next_power_of_two()];
    while let Some(last) = rows.last().copied()
        && last < longest
    {
        rows.push(last.saturating_mul(2));
    }
    rows
}

impl HeatMap {
    /// Renders the map under a title, with the highest latency on top. Empty if there were no requests.
    pub(super) fn lines(&self, title: &str) -> Vec<String> {
        let most = self.columns.iter().flatten().flatten().max().copied().unwrap_or(0);
        if most == 0 {
            return Vec::new();
        }
        let mut lines = vec![String::new(), title.to_owned()];
        for (row, upper_us) in self.rows_upper_us.iter().enumerate().rev() {
            let cell = |column: &Option<Vec<u64>>| {
                column.as_ref().map_or(GAP, |counts| shade(counts.get(row).copied().unwrap_or(0), most))
            };
            let cells: String = self.columns.iter().map(cell).collect();
            lines.push(format!("{:>7} │{}", micros_short(*upper_us), cells.trim_end()));
        }
        let width = self.columns.len();
        let ago = format_duration(self.column_ms * width as u64);
        let axis = format!("{ago} ago");
        let gap = width.saturating_sub(axis.chars().count() + 3).max(1);
        lines.push(format!(
            "        └{axis}{}now   1 column = {}",
            " ".repeat(gap),
            format_duration(self.column_ms)
        ));
        lines
    }
}

/// Uses a logarithmic scale, so that small counts stay visible next to large ones.
fn shade(count: u64, most: u64) -> char {
    if count == 0 {
        return ' ';
    }
    let bits = |number: u64| u64::from(number.bit_width());
    let index = (bits(count) * 4).checked_div(bits(most)).unwrap_or(0).saturating_sub(1);
    SHADES.get(usize::try_from(index).unwrap_or(0)).copied().unwrap_or(' ')
}

#[cfg(test)]
mod tests {
    use super::super::report::tests::{history, sample};
    use super::*;

    #[test]
    fn time_goes_from_left_to_right_and_long_times_are_on_top() {
        let mut history = history();
        history.nodes.truncate(1);
        history.nodes[0].1 = vec![sample(0, &[(300, 90), (900, 9), (20_000, 1)]), sample(2, &[(310, 4)])];
        let heat = heat(&history, |sample| &sample.gets, 4);
        assert_eq!((heat.column_ms, heat.rows_upper_us.first()), (1_000, Some(&512)));
        assert_eq!(heat.columns[1], None, "nobody remembers it");
        assert_eq!(heat.columns[0].as_ref().unwrap().iter().sum::<u64>(), 100);
        insta::assert_snapshot!(heat.lines("gets").join("\n"));
    }

    #[test]
    fn no_requests_give_no_heat_map() {
        let mut history = history();
        history.nodes[0].1 = vec![sample(0, &[])];
        history.nodes.truncate(1);
        assert_eq!(heat(&history, |sample| &sample.gets, 10).lines("gets"), [] as [String; 0]);
    }
}
