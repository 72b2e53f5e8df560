//! Shrinks a recording so that it can be built in. It rounds histograms, keeps only the hottest keys, samples
//! cluster views every few seconds, and keeps stored sizes once per node. Events and their times are
//! unchanged.
//!
//! ```console
//! $ cargo run -p dynamo-top --example trim_recording -- in.jsonl out.jsonl 60   # INPUT OUTPUT SECONDS
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use dynamo_top::input::poller::Response;
use dynamo_top::input::recorder::Recorder;
use dynamo_top::input::replay::Replay;
use dynamo_types::id::NodeId;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::telemetry::{Packed, Page};

type Failure = Box<dyn std::error::Error>;

/// Hot keys kept per sample.
const KEYS: usize = 2;

/// Bits of a latency kept after the leading one.
const BITS: u32 = 2;

fn main() -> Result<(), Failure> {
    let mut args = std::env::args().skip(1);
    let from = args.next().ok_or("missing argument INPUT")?;
    let to = args.next().ok_or("missing argument OUTPUT")?;
    let seconds: u64 = args.next().ok_or("missing argument SECONDS")?.parse()?;
    let mut replay = Replay::open(Path::new(&from))?;
    let mut recorder = Recorder::create(Path::new(&to), replay.header())?;
    let end_ms = replay.header().began_ms.saturating_add(seconds.saturating_mul(1_000));
    let mut all: Vec<Response> = std::iter::from_fn(|| replay.take_until(end_ms)).collect();
    let mut last_ms = BTreeMap::new();
    let mut has_stored = BTreeSet::new();
    // Iterate in reverse, so that the latest value of each kind is kept.
    for report in all.iter_mut().rev().flat_map(|response| &mut response.answer).flatten() {
        match report {
            Report::Telemetry(page) => trim(page, &mut has_stored)?,
            // The dashboard does not use ring history.
            Report::Cluster(view) => view.history.clear(),
            _ => {}
        }
    }
    all.reverse();
    all.retain(|response| match response.reports().first().and_then(min_interval_ms) {
        Some((what, min_interval_ms)) => {
            is_due(last_ms.entry(what).or_insert(u64::MAX), response.at_ms, min_interval_ms)
        }
        None => true,
    });
    for response in all.iter().rev() {
        recorder.write(response)?;
    }
    Ok(recorder.flush()?)
}

/// The kind and minimum interval of a response that is thinned out across all nodes.
fn min_interval_ms(report: &Report) -> Option<(&'static str, u64)> {
    Some(match report {
        Report::Cluster(_) => ("cluster", 1_500),
        Report::Repair(_) => ("repair", 6_000),
        _ => return None,
    })
}

fn trim(page: &mut Page, has_stored: &mut BTreeSet<NodeId>) -> Result<(), Failure> {
    for packed in page.samples.iter_mut().rev() {
        let mut sample = packed.unpack()?;
        for operation in [&mut sample.gets, &mut sample.puts] {
            operation.latencies.coarsen(BITS + 1);
            operation.in_vain.coarsen(BITS);
            operation.ranks.iter_mut().for_each(|rank| rank.coarsen(BITS));
        }
        for peer in &mut sample.peers {
            peer.gets.latencies.coarsen(BITS);
            peer.puts.latencies.coarsen(BITS);
        }
        sample.hottest.truncate(KEYS);
        if !sample.stored.is_empty() && !has_stored.insert(page.node) {
            sample.stored.clear();
        }
        *packed = Packed::new(&sample);
    }
    Ok(())
}

/// Whether the interval has elapsed. Callers iterate from newest to oldest.
fn is_due(last_ms: &mut u64, at_ms: u64, min_interval_ms: u64) -> bool {
    let is_due = at_ms.saturating_add(min_interval_ms) <= *last_ms;
    if is_due {
        *last_ms = at_ms;
    }
    is_due
}
