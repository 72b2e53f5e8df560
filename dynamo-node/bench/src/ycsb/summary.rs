//! The tables of a run.

use super::cluster::INTERFACES;
use super::figures::{Figures, Sample};
use super::{DYNAMO, MIXES, NODES, Run};
use crate::report::{BEFORE, begin_table, mib, ratio, rounded, row};
use crate::system::ETCD;

const COSTS: [&str; 7] = [
    "",
    "gets",
    "per second",
    "CPU each, us",
    "of that, flush and compaction",
    "written per value byte and replica",
    "writer CPU per write, us",
];
const LATENCIES: [&str; 5] = ["requests", "failed", "p50, ms", "p99", "p99.9"];

fn costs(name: &str, gets: u8, figures: Figures) -> Vec<String> {
    let numbers =
        [figures.per_second, figures.cpu_us, figures.table_us, figures.amplification, figures.writer_us];
    [name.to_owned(), format!("{gets}%")].into_iter().chain(numbers.map(rounded)).collect()
}

fn latencies(sample: &Sample) -> Vec<String> {
    let done = &sample.turn.done;
    let counts = [done.latencies.len(), done.failed].map(|count| count.to_string());
    counts.into_iter().chain([500, 990, 999].map(|per_mille| rounded(done.ms_at(per_mille)))).collect()
}

pub(super) fn begin_turns() {
    begin_table("Turns", &[&COSTS[..], &LATENCIES, &["load"]].concat());
}

pub(super) fn print_turn(name: &str, gets: u8, rate: Option<u32>, sample: &Sample) {
    let load = rate.map_or("saturated", |_| "fixed").to_owned();
    row(&[costs(name, gets, sample.figures()), latencies(sample), vec![load]].concat());
}

pub(super) fn print(run: &Run) {
    print_sustained(run);
    let mut fixed = run
        .samples
        .iter()
        .filter_map(|((gets, rate, name), sample)| {
            Some([vec![name.clone(), format!("{gets}%"), (*rate)?.to_string()], latencies(sample)].concat())
        })
        .peekable();
    if fixed.peek().is_some() {
        begin_table("Fixed rates, timed from when each request was due", &[&COSTS[..3], &LATENCIES].concat());
    }
    fixed.for_each(|cells| row(&cells));
    if run.clusters.len() > 1 {
        print_comparison(run);
    }
}

fn sustained(run: &Run, gets: u8, name: &str) -> Option<Figures> {
    run.sample(gets, None, name).map(Sample::figures)
}

fn print_sustained(run: &Run) {
    let more = [
        "per second, median (range)",
        "CPU, median (range)",
        "flushes per node",
        "compacted per node",
        "memory",
    ];
    begin_table("All turns at saturation", &[&COSTS[..], &more].concat());
    for ((gets, _, name), sample) in run.samples.iter().filter(|((_, rate, _), _)| rate.is_none()) {
        let spread = |figure: fn(&Figures) -> f64| {
            let [lowest, median, highest] = sample.spread(figure).map(rounded);
            format!("{median} ({lowest} to {highest})")
        };
        let more = vec![
            spread(|turn| turn.per_second),
            spread(|turn| turn.cpu_us),
            ratio(sample.threads.flushes, NODES.into()),
            mib(sample.threads.compacted_bytes / u64::from(NODES)),
            mib(sample.turn.used.memory_bytes),
        ];
        row(&[costs(name, *gets, sample.figures()), more].concat());
    }
}

/// Prints a row for each figure whose systems took part.
fn print_comparison(run: &Run) {
    let columns = MIXES.map(|gets| INTERFACES.map(|(interface, _)| (gets, interface))).concat();
    let headings: Vec<_> =
        columns.iter().map(|(gets, interface)| format!("{gets}% gets, {interface}")).collect();
    begin_table(
        "Comparison",
        &[""].into_iter().chain(headings.iter().map(String::as_str)).collect::<Vec<_>>(),
    );
    let print = |title: &str, figure: &dyn Fn(u8, &str) -> Option<f64>| {
        let figures: Vec<_> = columns.iter().map(|&(gets, interface)| figure(gets, interface)).collect();
        if figures.iter().any(Option::is_some) {
            let cells = figures.iter().map(|figure| rounded(figure.unwrap_or(f64::NAN)));
            row(&[title.to_owned()].into_iter().chain(cells).collect::<Vec<_>>());
        }
    };
    let now = |gets, via: &str| sustained(run, gets, &format!("{DYNAMO}, {via}"));
    let before = |gets, via: &str| sustained(run, gets, &format!("{BEFORE}, {via}"));
    let tail = |gets, name: &str| {
        run.saturation(gets, ETCD)?;
        Some(run.sample(gets, Some(run.rate(gets, 0.5)), name)?.turn.done.ms_at(999))
    };
    print("CPU per operation, to before", &|gets, via| {
        Some(now(gets, via)?.cpu_us / before(gets, via)?.cpu_us)
    });
    print("throughput, to etcd", &|gets, via| Some(now(gets, via)?.per_second / run.saturation(gets, ETCD)?));
    print("p99.9 at half of etcd's rate, ms", &|gets, via| tail(gets, &format!("{DYNAMO}, {via}")));
    print("the same for etcd", &|gets, _| tail(gets, ETCD));
    print("written per value byte and replica", &|gets, via| Some(now(gets, via)?.amplification));
    print("the same before", &|gets, via| Some(before(gets, via)?.amplification));
    print("writer CPU per write, to before", &|gets, via| {
        Some(now(gets, via)?.writer_us / before(gets, via)?.writer_us)
    });
}
