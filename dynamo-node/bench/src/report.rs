//! Prints results as aligned Markdown tables.

use std::time::Duration;

use crate::load::{OperationStats, Turn};
use crate::options::Options;
use crate::system::System;

/// The row label of the build given by `--before`.
pub(crate) const BEFORE: &str = "before";

/// The row label of the build under test.
pub(crate) const STORE: &str = "this store";

const HEADINGS: [&str; 8] = ["", "CPU each", "per second", "p50", "p99", "p99.9", "memory", "disk per put"];
const WIDTHS: [usize; 8] = [19, 16, 10, 8, 8, 8, 8, 13];

pub(crate) struct Report {
    names: Vec<String>,
}

/// All turns of one system in one cell.
struct Summary {
    done: OperationStats,
    took: Duration,
    cpu: Duration,
    written_bytes: u64,
    memory_bytes: u64,
    /// CPU time per operation in each round, in microseconds.
    cpu_us: Vec<f64>,
}

impl Report {
    /// Prints the hardware, and the number and length of rounds.
    pub(crate) fn begin(options: &Options, systems: &[System]) -> Self {
        let rounds = options.rounds;
        let duration = options.duration;
        print_line(&format!("{}; {rounds} rounds of {duration:?} for each system", machine()));
        Self { names: systems.iter().map(|system| system.name.clone()).collect() }
    }

    /// Prints one cell's table, with a row per system.
    pub(crate) fn print_table(&self, cell: impl std::fmt::Display, turns: &[Vec<Turn>]) {
        let measured = self.names.iter().zip(turns).filter(|(_, turns)| !turns.is_empty());
        let sums: Vec<_> = measured.map(|(name, turns)| (name.as_str(), Summary::of(turns))).collect();
        print_line(&format!("\n**{cell}**\n\n{}", table(&sums)));
        sums.iter().for_each(|(name, sum)| warn_of_failures(name, &sum.done));
    }

    /// Where clients competed for a key, prints how evenly they succeeded.
    pub(crate) fn print_contention(&self, turns: &[Vec<Turn>]) {
        for (name, turns) in self.names.iter().zip(turns) {
            if let Some(contention) = contention(turns) {
                print_line(&format!("\n{name}: {contention}"));
            }
        }
    }
}

impl Summary {
    fn of(turns: &[Turn]) -> Self {
        let mut done = OperationStats::default();
        turns.iter().for_each(|turn| done.add(turn.done.clone()));
        let cpu_us = turns.iter().map(|turn| micros_per_operation(turn.used.cpu, turn.done.operations));
        Self {
            done,
            took: turns.iter().map(|turn| turn.took).sum(),
            cpu: turns.iter().map(|turn| turn.used.cpu).sum(),
            written_bytes: turns.iter().map(|turn| turn.used.written_bytes).sum(),
            memory_bytes: turns.last().map_or(0, |turn| turn.used.memory_bytes),
            cpu_us: cpu_us.collect(),
        }
    }

    fn cpu_us(&self) -> f64 {
        micros_per_operation(self.cpu, self.done.operations)
    }

    #[expect(clippy::cast_precision_loss, reason = "a rate is not exact")]
    fn per_second(&self) -> f64 {
        self.done.successes() as f64 / self.took.as_secs_f64().max(f64::MIN_POSITIVE)
    }

    fn row(&self, name: &str) -> [String; 8] {
        let ms = |per_mille| format!("{} ms", rounded(self.done.ms_at(per_mille)));
        let written = match self.done.puts {
            0 => String::new(),
            puts => format!("{} KiB", rounded(kib(self.written_bytes / puts))),
        };
        [
            name.to_owned(),
            format!("{} us", rounded(self.cpu_us())),
            format!("{:.0}", self.per_second()),
            ms(500),
            ms(990),
            ms(999),
            format!("{:.0} MiB", kib(self.memory_bytes) / 1024.0),
            written,
        ]
    }

    /// A row of ratios to `before`. For CPU it shows the median and interquartile range over the rounds.
    fn ratio_row(&self, before: &Self) -> [String; 8] {
        let ratio = |now: f64, then: f64| rounded(now / then);
        let ms = |per_mille| ratio(self.done.ms_at(per_mille), before.done.ms_at(per_mille));
        let mut rounds: Vec<f64> =
            self.cpu_us.iter().zip(&before.cpu_us).map(|(now, then)| now / then).collect();
        rounds.sort_by(f64::total_cmp);
        let quarter = |quarters: usize| rounds.get(rounds.len() * quarters / 4).copied().unwrap_or(f64::NAN);
        let written = |sum: &Self| kib(sum.written_bytes) / kib(sum.done.puts);
        [
            format!("{STORE}/{BEFORE}"),
            // The median is robust against a round that other processes disturbed.
            format!("{} ({:.2}-{:.2})", rounded(quarter(2)), quarter(1), quarter(3)),
            ratio(self.per_second(), before.per_second()),
            ms(500),
            ms(990),
            ms(999),
            ratio(kib(self.memory_bytes), kib(before.memory_bytes)),
            if self.done.puts == 0 { String::new() } else { ratio(written(self), written(before)) },
        ]
    }
}

pub(crate) fn warn_of_failures(name: &str, done: &OperationStats) {
    if let Some(first_error) = &done.first_error {
        let failed = done.failed;
        let all = done.latencies.len();
        print_error(&format!("{name}: {failed} of {all} operations failed, for example: {first_error}"));
    }
}

/// Prints a title and the head of a Markdown table. Rows follow as they are measured.
pub(crate) fn begin_table(title: &str, headings: &[&str]) {
    print_line(&format!("\n**{title}**\n"));
    row(headings);
    print_line(&format!("|{}", "---|".repeat(headings.len())));
}

pub(crate) fn row(cells: &[impl AsRef<str>]) {
    let cells: Vec<&str> = cells.iter().map(AsRef::as_ref).collect();
    print_line(&format!("| {} |", cells.join(" | ")));
}

/// Reads the CPU ratio of two builds back from a printed table.
pub(crate) fn cpu_ratio(table: &str) -> Option<f64> {
    let (_, cells) = table.split_once(&format!("{STORE}/{BEFORE}"))?;
    cells.split('|').nth(1)?.split_whitespace().next()?.parse().ok().filter(|ratio| *ratio > 0.0)
}

/// The number and model of the processors.
pub(crate) fn machine() -> String {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let about = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model =
        about.lines().find(|line| line.starts_with("model name")).and_then(|line| line.split_once(": "));
    format!("{processors} processors ({})", model.map_or("unknown", |(_, model)| model))
}

fn contention(turns: &[Turn]) -> Option<String> {
    let conflicts: u64 = turns.iter().map(|turn| turn.done.conflicts).sum();
    let of_client = |client| turns.iter().filter_map(|turn| turn.successes.get(client)).sum();
    let mut successes: Vec<usize> = (0..turns.first()?.successes.len()).map(of_client).collect();
    successes.sort_unstable();
    let min = successes.first()?;
    let median = successes.get(successes.len() / 2)?;
    let max = successes.last()?;
    (conflicts > 0).then(|| {
        format!("{conflicts} conflicts; successes per client: min {min}, median {median}, max {max}")
    })
}

fn table(sums: &[(&str, Summary)]) -> String {
    let named = |wanted: &str| sums.iter().find(|(name, _)| *name == wanted).map(|(_, sum)| sum);
    let mut rows = vec![HEADINGS.map(str::to_owned), WIDTHS.map(|width| "-".repeat(width))];
    rows.extend(sums.iter().map(|(name, sum)| sum.row(name)));
    rows.extend(named(STORE).zip(named(BEFORE)).map(|(now, before)| now.ratio_row(before)));
    let line = |row: [String; 8]| {
        let cells = row.iter().zip(WIDTHS).map(|(cell, width)| format!("{cell:<width$}"));
        format!("| {} |", cells.collect::<Vec<_>>().join(" | "))
    };
    rows.into_iter().map(line).collect::<Vec<_>>().join("\n")
}

#[expect(clippy::cast_precision_loss, reason = "a mean is not exact")]
fn micros_per_operation(whole: Duration, operations: usize) -> f64 {
    whole.as_secs_f64() * 1e6 / operations as f64
}

#[expect(clippy::cast_precision_loss, reason = "the result is rounded")]
fn kib(bytes: u64) -> f64 {
    bytes as f64 / 1024.0
}

#[expect(clippy::cast_precision_loss, reason = "the result is rounded")]
pub(crate) fn ratio(dividend: u64, divisor: u64) -> String {
    rounded(dividend as f64 / divisor as f64)
}

pub(crate) fn mib(bytes: u64) -> String {
    ratio(bytes, 1 << 20) + " MiB"
}

/// The median and one higher percentile, in milliseconds.
pub(crate) fn percentiles(mut latencies: Vec<Duration>, higher: usize) -> String {
    latencies.sort_unstable();
    let at = |percent: usize| {
        let latency = latencies.get(latencies.len() * percent / 100).copied().unwrap_or_default();
        rounded(latency.as_secs_f64() * 1000.0)
    };
    format!("{} / {}", at(50), at(higher))
}

/// Rounds to about three significant digits, but keeps the whole integer part.
pub(crate) fn rounded(number: f64) -> String {
    match number {
        _ if !number.is_finite() => "-".to_owned(),
        _ if number >= 100.0 => format!("{number:.0}"),
        _ if number >= 10.0 => format!("{number:.1}"),
        _ => format!("{number:.2}"),
    }
}

#[expect(clippy::print_stdout, reason = "this is the output module of the program")]
pub(crate) fn print_line(text: &str) {
    println!("{text}");
}

#[expect(clippy::print_stderr, reason = "this is the output module of the program")]
pub(crate) fn print_error(text: &str) {
    eprintln!("{text}");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cost::Cost;

    /// A hundred puts in a second, of 1 ms to 100 ms.
    fn sum(cpu_ms: u64) -> Summary {
        let latencies = (1..=100).map(Duration::from_millis).collect();
        let done = OperationStats { latencies, operations: 100, puts: 100, ..OperationStats::default() };
        let cpu = Duration::from_millis(cpu_ms);
        let used = Cost { cpu, written_bytes: 200 * 1024, memory_bytes: 3 << 20, ..Cost::default() };
        Summary::of(&[Turn { done, successes: vec![100], took: Duration::from_secs(1), used }])
    }

    #[test]
    fn row_shows_cost_per_operation() {
        let row = sum(50).row(STORE);
        let expected = [STORE, "500 us", "100", "51.0 ms", "100 ms", "100 ms", "3 MiB", "2.00 KiB"];
        assert_eq!(row, expected.map(str::to_owned));
    }

    #[test]
    fn the_successes_of_each_client_are_summed_over_its_turns() {
        let done = OperationStats { conflicts: 10, ..OperationStats::default() };
        let turn = |successes| Turn { done: done.clone(), successes, ..Turn::default() };
        let text = contention(&[turn(vec![5, 0, 1]), turn(vec![4, 2, 0])]).unwrap();
        assert_eq!(text, "20 conflicts; successes per client: min 1, median 2, max 9");
    }

    #[test]
    fn table_compares_two_builds() {
        let table = table(&[(STORE, sum(10)), (BEFORE, sum(20))]);
        let last = table.lines().last().unwrap();
        assert!(
            last.contains("this store/before") && last.contains("| 0.50") && last.contains("(0.50-0.50)"),
            "{last}"
        );
        assert_eq!(cpu_ratio(&table), Some(0.5));
        let widths: Vec<usize> = table.lines().map(str::len).collect();
        assert!(widths.iter().all(|width| *width == widths[0]), "{table}");
    }
}
