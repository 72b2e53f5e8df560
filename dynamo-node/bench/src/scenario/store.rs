//! `dynamo-bench store`: the store with many processors, with a slow disk, and after a few deletes.

use std::time::Duration;

use clap::{Args, ValueEnum};
use dynamo_testkit::machine::{Machine, set_disk_slow};
use dynamo_types::quantity;
use futures_util::future::try_join_all;

use super::rig::{CACHE_BYTES, Rig};
use super::traffic::{Traffic, get, key, send_all, set};
use crate::BoxError;
use crate::data::{Values, documents};
use crate::options::Locations;
use crate::report::{begin_table, machine, mib, print_line, ratio, row};
use crate::system::redis::command;

const PARTITIONS: u32 = 16;
const LARGE_VALUE_BYTES: usize = 100 * 1024;

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Part {
    /// Bytes read per uncached GET with 2, 16 and 64 processors.
    Processors,
    /// Cold GETs and overwrites with 5 ms per read, and other requests beside them.
    SlowReads,
    /// Bytes written after 100 small deletes.
    Deletes,
    /// The slowest requests through three nodes, while the table syncs of one take 50 ms.
    SlowSyncs,
}

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// What to measure.
    #[arg(
        value_name = "PART",
        value_delimiter = ',',
        default_value = "processors,slow-reads,deletes,slow-syncs"
    )]
    parts: Vec<Part>,
    /// Number of JSON values of 3 KiB. `deletes` stores twice their size, in values of 100 KiB.
    #[arg(long, value_name = "COUNT", default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1000..))]
    keys: u32,
    /// The length of each measurement with a slow disk.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = quantity::duration)]
    duration: Duration,
    /// How long the node idles after the deletes. It reclaims space after a minute, and release 0.4 after ten.
    #[arg(long, value_name = "DURATION", default_value = "80s", value_parser = quantity::duration)]
    idle: Duration,
    #[command(flatten)]
    locations: Locations,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    print_line(&machine());
    let keys = options.keys as usize;
    for part in &options.parts {
        let nodes = if matches!(part, Part::SlowSyncs) { 3 } else { 1 };
        let rig = &mut Rig::new(&options.locations, nodes, PARTITIONS).await?;
        rig.start_all(Machine::default()).await?;
        match part {
            Part::Processors => processors(rig, keys).await?,
            Part::SlowReads => slow_reads(rig, keys, options.duration).await?,
            Part::Deletes => deletes(rig, keys * 6 * 1024 / LARGE_VALUE_BYTES, options.idle).await?,
            Part::SlowSyncs => slow_syncs(rig, keys / 10, options.duration).await?,
        }
    }
    Ok(())
}

/// Values that compress well put many blocks into a table, which makes its index large.
async fn load_carts(rig: &Rig, keys: usize) -> Result<(), BoxError> {
    let documents: Vec<String> = documents(5002).map(|(_, value)| value).collect();
    let cart = |number: usize| documents.windows(3).nth(number % 5000).unwrap_or_default().join(", ");
    send_all(rig.redis, 0..keys, |number| set(number, format!("[{}]", cart(number)).as_bytes())).await?;
    rig.settle().await
}

async fn processors(rig: &mut Rig, keys: usize) -> Result<(), BoxError> {
    load_carts(rig, keys).await?;
    begin_table("Uncached GETs, with a cache of 128 MiB", &["processors", "tables", "bytes read per GET"]);
    let gets = keys / 50;
    for processors in [2, 16, 64] {
        rig.start(1, Machine { processors, ..Machine::default() }).await?;
        rig.settle().await?;
        send_all(rig.redis, 0..gets, |number| get(number * 50)).await?;
        let before = rig.cost()?;
        send_all(rig.redis, 0..gets, |number| get(number * 50 + 1)).await?;
        let bytes = ratio(rig.cost()?.since(before).read_bytes, gets as u64);
        row(&[processors.to_string(), mib(rig.table_bytes()), bytes]);
    }
    Ok(())
}

async fn slow_reads(rig: &mut Rig, keys: usize, duration: Duration) -> Result<(), BoxError> {
    load_carts(rig, keys).await?;
    rig.settings.push((CACHE_BYTES, 32 << 20));
    begin_table(
        "64 clients, 5 ms per read, a cache of 32 MiB",
        &["cold requests", "per second", "reads/s", "p99", "p99 of cached GETs", "of new keys", "errors"],
    );
    let cold = Traffic { address: rig.redis, clients: 64, rate: None, duration };
    let beside = Traffic { clients: 16, rate: Some(100), ..cold };
    let values = Values::new(1024);
    for (name, first_new) in [("GET", keys), ("SET", usize::MAX / 2)] {
        rig.start(1, Machine { read_latency: Duration::from_millis(5), ..Machine::default() }).await?;
        rig.settle().await?;
        // Warms the indexes and filters, and then the cached keys.
        send_all(rig.redis, 0..keys / 20, |number| get(number * 20)).await?;
        let cached = |number| get(keys - 1 - number % 4);
        send_all(rig.redis, 0..100, cached).await?;
        set_disk_slow(&rig.cluster.home, true)?;
        let before = rig.cost()?;
        let request = |number| if name == "GET" { get(number) } else { set(number, &values.get(number)) };
        let (cold, cached, new) = tokio::try_join!(
            cold.run(|number| request(number % (keys - 4))),
            beside.run(cached),
            beside.run(|number| set(first_new + number, &values.get(number))),
        )?;
        let reads = ratio(rig.cost()?.since(before).reads * 1000, duration.as_millis().try_into()?);
        set_disk_slow(&rig.cluster.home, false)?;
        let errors = (cold.errors + cached.errors + new.errors).to_string();
        row(&[name.to_owned(), cold.rate(), reads, cold.p99(), cached.p99(), new.p99(), errors]);
    }
    Ok(())
}

async fn deletes(rig: &mut Rig, keys: usize, idle: Duration) -> Result<(), BoxError> {
    let values = Values::new(LARGE_VALUE_BYTES);
    let small = keys..keys + 100;
    send_all(rig.redis, small.clone(), |number| set(number, b"small")).await?;
    send_all(rig.redis, 0..keys, |number| set(number, &values.get(number))).await?;
    rig.reap_after(5001);
    rig.settings.push(("DYNAMO_NODE_CORE_REAP_INTERVAL_MS", 500));
    rig.start(1, Machine::default()).await?;
    rig.settle().await?;
    begin_table(
        "Written after 100 small deletes",
        &["tables", "until purged", "flush and idle time", "share", "restart, not counted"],
    );
    let stored = rig.table_bytes();
    let before = rig.cost()?;
    send_all(rig.redis, small, |number| command(&[b"DEL", &key(number)])).await?;
    rig.cluster.await_status(Duration::from_secs(1), &format!(".items[0].records == {keys}")).await?;
    let purging = rig.cost()?.since(before).written_bytes;
    // The restart may cause a flush. Before that, startup rewrites the journal, whatever it holds.
    rig.start(1, Machine::default()).await?;
    let started = rig.cost()?;
    tokio::time::sleep(idle).await;
    rig.settle().await?;
    let later = rig.cost()?.since(started).written_bytes;
    let share = ratio((purging + later) * 100, stored) + "%";
    row(&[mib(stored), mib(purging), mib(later), share, mib(started.written_bytes)]);
    Ok(())
}

async fn slow_syncs(rig: &mut Rig, keys: usize, duration: Duration) -> Result<(), BoxError> {
    send_all(rig.redis, 0..keys, |number| set(number, b"small")).await?;
    rig.settings.push(("DYNAMO_NODE_STORE_MEMTABLE_BYTES", 4 << 20));
    begin_table(
        "Three nodes with memtables of 4 MiB, under 30 SETs/s of 100 KiB",
        &["added to syncs of node 1", "through node", "slowest GETs", "slowest PINGs", "SETs/s", "errors"],
    );
    let values = Values::new(LARGE_VALUE_BYTES);
    for (added_ms, first_new) in [(0, keys), (50, usize::MAX / 2)] {
        rig.start_all(Machine { sync_latency: Duration::from_millis(added_ms), ..Machine::default() })
            .await?;
        rig.settle().await?;
        set_disk_slow(&rig.cluster.home, true)?;
        let through = async |node: usize| {
            let [_, address] = rig.cluster.gateways(node)?;
            let probe = Traffic { address, clients: 1, rate: Some(100), duration };
            let writer = Traffic { clients: 4, rate: Some(10), ..probe };
            tokio::try_join!(
                probe.run(|number| get((3 * number + node) % keys)),
                probe.run(|_| command(&[b"PING"])),
                writer.run(|number| set(first_new + 3 * number + node, &values.get(number))),
            )
        };
        for ((gets, pings, sets), node) in try_join_all((1..=3).map(through)).await?.iter().zip(1..) {
            let errors = (gets.errors + pings.errors + sets.errors).to_string();
            row(&[
                format!("{added_ms} ms"),
                node.to_string(),
                gets.slowest(),
                pings.slowest(),
                sets.rate(),
                errors,
            ]);
        }
        set_disk_slow(&rig.cluster.home, false)?;
    }
    Ok(())
}
