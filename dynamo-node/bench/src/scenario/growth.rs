//! `dynamo-bench growth`: crash recovery, reads and memory with cold files, as one node is filled in steps.

use std::fs::File;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::{Duration, Instant};

use clap::Args;
use dynamo_testkit::machine::Machine;
use dynamo_types::quantity;

use super::rig::{CACHE_BYTES, Rig};
use super::sessions::write_sessions;
use super::traffic::{get, send_all, set};
use crate::BoxError;
use crate::data::Values;
use crate::options::{Locations, count};
use crate::report::{begin_table, machine, mib, ratio, row};

/// About this much is written between two looks at the files, and to a new journal before the crash.
const BATCH_BYTES: usize = 8 << 20;
const RECORD_OVERHEAD_BYTES: usize = 200;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The size of the tables at each step, such as 1GiB,10GiB.
    #[arg(long, value_name = "SIZE", required = true, value_delimiter = ',', value_parser = quantity::size)]
    sizes: Vec<u64>,
    /// The size of each value, which is incompressible.
    #[arg(long, value_name = "SIZE", default_value = "1KiB", value_parser = quantity::size)]
    value_size: u64,
    /// The node's cache size.
    #[arg(long, value_name = "SIZE", default_value = "256MiB", value_parser = quantity::size)]
    cache: u64,
    /// Number of random GETs at each step. Their first and last tenth are reported; the rest should fill the cache.
    #[arg(long, value_name = "COUNT", default_value_t = 200_000, value_parser = count())]
    gets: u32,
    /// Number of ring partitions.
    #[arg(long, value_name = "COUNT", default_value_t = 1024)]
    partitions: u32,
    /// After the last step, write sessions of 1 KiB with a TTL of a minute for this long.
    #[arg(long, value_name = "DURATION", value_parser = quantity::duration)]
    sessions: Option<Duration>,
    /// Sessions per second.
    #[arg(long, value_name = "RATE", default_value_t = 1000, value_parser = count())]
    load: u32,
    #[command(flatten)]
    locations: Locations,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let rig = &mut Rig::new(&options.locations, 1, options.partitions).await?;
    rig.settings.push((CACHE_BYTES, options.cache));
    let mut keys = 0;
    for &size in &options.sizes {
        rig.start(1, Machine::default()).await?;
        let began = Instant::now();
        keys = fill(rig, keys, size, options.value_size.try_into()?).await?;
        let title = format!("{keys} keys in {} of tables; {}", mib(rig.table_bytes()), machine());
        begin_table(&title, &["figure", "value"]);
        row(&[
            "loading",
            &format!("{} s, {} written", began.elapsed().as_secs(), mib(rig.cost()?.written_bytes)),
        ]);
        crash(rig).await?;
        read(rig, keys, options.gets as usize).await?;
    }
    match options.sessions {
        Some(duration) => write_sessions(rig, options.load, Duration::from_mins(1), duration).await,
        None => Ok(()),
    }
}

/// Returns the new number of keys. Ends a batch after a journal was begun, so that each crash has about as much to replay.
async fn fill(rig: &Rig, mut keys: usize, size: u64, value_bytes: usize) -> Result<usize, BoxError> {
    let values = Values::new(value_bytes);
    let batch = BATCH_BYTES.div_ceil(value_bytes + RECORD_OVERHEAD_BYTES);
    let mut add = async |count: usize| {
        keys += count;
        send_all(rig.redis, keys - count..keys, |number| set(number, &values.get(number))).await
    };
    rig.cluster.ctl("cluster set --durability buffered").await?;
    // A running compaction makes the tables look larger.
    while rig.table_bytes() < size {
        while rig.table_bytes() < size {
            add(batch).await?;
        }
        rig.settle().await?;
    }
    rig.cluster.ctl("cluster set --durability synced").await?;
    let newest = || journals(rig).map(|(number, _)| number).max();
    let old = newest();
    while newest() == old {
        add(batch.div_ceil(8)).await?;
    }
    rig.settle().await?;
    add(batch).await?;
    Ok(keys)
}

/// The number and size of each journal.
fn journals(rig: &Rig) -> impl Iterator<Item = (u64, u64)> {
    let files = rig.files("data/db").into_iter();
    files.filter_map(|(path, bytes)| {
        Some((path.file_name()?.to_str()?.strip_suffix(".jnl")?.parse().ok()?, bytes))
    })
}

async fn crash(rig: &mut Rig) -> Result<(), BoxError> {
    rig.cluster.kill_node(1)?;
    row(&["journals at kill -9", &mib(journals(rig).map(|(_, bytes)| bytes).sum())]);
    for (path, _) in rig.files("data") {
        let file = File::open(path)?;
        // Dirty pages cannot be evicted.
        file.sync_all()?;
        #[cfg(target_os = "linux")]
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed)?;
    }
    let began = Instant::now();
    // The latency stays switched off. It hides the page cache, so that each miss of the block cache is one read.
    rig.start(1, Machine { read_latency: Duration::from_millis(1), ..Machine::default() }).await?;
    send_all(rig.redis, 0..1, get).await?;
    let took = began.elapsed().as_millis();
    let started = rig.cost()?;
    row(&[
        "start to first answer",
        &format!("{took} ms, {} in {} reads", mib(started.read_bytes), started.reads),
    ]);
    tokio::time::sleep(Duration::from_secs(10)).await;
    let idle = rig.cost()?.since(started);
    row(&["the next 10 s", &format!("{} read, {} written", mib(idle.read_bytes), mib(idle.written_bytes))]);
    row(&["memory before the GETs", &mib(idle.memory_bytes)]);
    rig.settle().await
}

async fn read(rig: &Rig, keys: usize, gets: usize) -> Result<(), BoxError> {
    let random =
        |number| get((BuildHasherDefault::<DefaultHasher>::new().hash_one(number) >> 32) as usize % keys);
    let count = gets.div_ceil(10);
    for tenth in 0..10 {
        let before = rig.cost()?;
        send_all(rig.redis, tenth * count..(tenth + 1) * count, random).await?;
        let used = rig.cost()?.since(before);
        let [reads, bytes, cpu] = [used.reads, used.read_bytes, used.cpu.as_micros().try_into()?]
            .map(|sum| ratio(sum, count as u64));
        if matches!(tenth, 0 | 9) {
            row(&[
                format!("per GET, after {} GETs", tenth * count),
                format!("{reads} reads, {bytes} bytes, {cpu} us of CPU"),
            ]);
        }
    }
    row(&["memory after the GETs", &mib(rig.cost()?.memory_bytes)]);
    Ok(())
}
