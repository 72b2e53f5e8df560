//! The tables of a run.

use std::time::{Duration, UNIX_EPOCH};

use super::cluster::INTERFACES;
use super::figures::{Figures, Sample};
use super::{DYNAMO, MIXES, NODES, Run, TABLE_LOAD};
use crate::load::OperationStats;
use crate::report::{BEFORE, begin_table, mib, ratio, rounded, row};
use crate::system::{CommitLog, ETCD};

const LOADING: [&str; 7] = [
    "",
    "writes",
    "seconds",
    "CPU each, us",
    "written per value byte and replica",
    "flushes per node",
    "compacted per node",
];
const COSTS: [&str; 7] = [
    "",
    "gets",
    "per second",
    "CPU each, us",
    "of that, flush and compaction",
    "written per value byte and replica",
    "writer CPU per write, us",
];
const LATENCIES: [&str; 10] =
    ["requests", "failed", "get p50, ms", "p99", "p99.9", "max", "put p50, ms", "p99", "p99.9", "max"];
const QUANTILES: [usize; 4] = [500, 990, 999, 1000];

fn costs(name: &str, gets: u8, figures: Figures) -> Vec<String> {
    let numbers =
        [figures.per_second, figures.cpu_us, figures.table_us, figures.amplification, figures.writer_us];
    [name.to_owned(), format!("{gets}%")].into_iter().chain(numbers.map(rounded)).collect()
}

fn latencies(done: &OperationStats) -> Vec<String> {
    let counts = [done.latencies.len(), done.failed].map(|count| count.to_string());
    let gets = QUANTILES.map(|per_mille| rounded(done.get_ms_at(per_mille)));
    let puts = QUANTILES.map(|per_mille| rounded(done.put_ms_at(per_mille)));
    [&counts[..], &gets, &puts].concat()
}

pub(super) fn begin_loading() {
    begin_table("Loading, until the servers have settled", &LOADING);
}

pub(super) fn begin_turns() {
    begin_table("Turns", &[&COSTS[..], &LATENCIES, &["load"]].concat());
}

pub(super) fn print_turn(name: &str, gets: u8, rate: Option<u32>, sample: &Sample) {
    let load = rate.map_or("saturated", |_| "fixed").to_owned();
    row(&[costs(name, gets, sample.figures()), latencies(&sample.turn.done), vec![load]].concat());
}

pub(super) fn print(run: &Run<'_>) {
    print_sustained(run);
    let fixed: Vec<_> = run
        .samples
        .iter()
        .filter_map(|((_, rate, name), sample)| Some((name.as_str(), (*rate)?, sample)))
        .collect();
    if !fixed.is_empty() {
        print_fixed_rates(&fixed);
        print_stalls(&fixed);
    }
    if !run.faults.is_empty() {
        let title = format!("With a failed replica, at {} requests/s", run.rate(TABLE_LOAD));
        begin_table(&title, &[&["", "replica"][..], &LATENCIES].concat());
        for ((fault, name), done) in &run.faults {
            row(&[vec![name.clone(), format!("{fault:?}").to_lowercase()], latencies(done)].concat());
        }
    }
    if run.names.len() > INTERFACES.len() {
        print_comparison(run);
    }
}

fn print_fixed_rates(samples: &[(&str, u32, &Sample)]) {
    let more = ["stalls", "that delayed the control", "flushes", "compacted"];
    begin_table(
        "Fixed rates with 50% gets, timed from when each request was due",
        &[&["", "per second"][..], &LATENCIES, &more].concat(),
    );
    for (name, rate, sample) in samples {
        let more = vec![
            sample.stalls.len().to_string(),
            sample.stalls.iter().filter(|stall| stall.is_shared()).count().to_string(),
            sample.threads.flushes.to_string(),
            mib(sample.threads.compacted_bytes),
        ];
        row(&[vec![(*name).to_owned(), rate.to_string()], latencies(&sample.turn.done), more].concat());
    }
}

fn print_stalls(samples: &[(&str, u32, &Sample)]) {
    begin_table(
        "Dynamo's stalls of over 50 ms",
        &[
            "",
            "per second",
            "Unix time",
            "get, ms",
            "put",
            "control's sync",
            "control's wake-up",
            "background work",
        ],
    );
    let ms = |delay: Duration| if delay.is_zero() { "-".to_owned() } else { delay.as_millis().to_string() };
    for (name, rate, sample) in samples.iter().filter(|(name, ..)| name.starts_with(DYNAMO)) {
        for stall in &sample.stalls {
            let began = stall.period.start.duration_since(UNIX_EPOCH).unwrap_or_default();
            let work: Vec<_> =
                stall.background.iter().map(|role| format!("{role:?}").to_lowercase()).collect();
            row(&[
                (*name).to_owned(),
                rate.to_string(),
                format!("{:.2}", began.as_secs_f64()),
                ms(stall.get),
                ms(stall.put),
                ms(stall.control_sync),
                ms(stall.control_wake),
                work.join(", "),
            ]);
        }
    }
}

fn sustained(run: &Run<'_>, gets: u8, name: &str) -> Option<Figures> {
    run.sample(gets, None, name).map(Sample::figures)
}

fn print_sustained(run: &Run<'_>) {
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
fn print_comparison(run: &Run<'_>) {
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
    let tail =
        |gets, name: &str| Some(run.sample(gets, Some(run.rate(TABLE_LOAD)), name)?.turn.done.put_ms_at(999));
    print("CPU per operation, to before", &|gets, via| {
        Some(now(gets, via)?.cpu_us / before(gets, via)?.cpu_us)
    });
    for other in [ETCD, "Redis", CommitLog::Batch.system_name(), CommitLog::Periodic.system_name()] {
        print(&format!("throughput, to {other}"), &|gets, via| {
            Some(now(gets, via)?.per_second / run.saturation(gets, other)?)
        });
    }
    print("throughput, to before", &|gets, via| {
        Some(now(gets, via)?.per_second / before(gets, via)?.per_second)
    });
    print("p99.9 of puts, to before", &|gets, via| {
        Some(tail(gets, &format!("{DYNAMO}, {via}"))? / tail(gets, &format!("{BEFORE}, {via}"))?)
    });
    print("written per value byte and replica", &|gets, via| Some(now(gets, via)?.amplification));
    print("the same before", &|gets, via| Some(before(gets, via)?.amplification));
    print("writer CPU per write, to before", &|gets, via| {
        Some(now(gets, via)?.writer_us / before(gets, via)?.writer_us)
    });
}
