//! Records and disk space under a stream of short-lived keys.

use std::time::{Duration, Instant};

use dynamo_testkit::machine::Machine;

use super::disk_usage;
use super::rig::Rig;
use super::traffic::Traffic;
use crate::BoxError;
use crate::data::Values;
use crate::report::{begin_table, machine, mib, row};
use crate::system::redis::command;

/// Fits several rounds of tombstone collection into a few minutes.
const GRACE_PERIOD_MS: u64 = 20_000;
const SAMPLE_INTERVAL_S: u64 = 60;

/// Restarts the nodes with a short grace period, writes new keys of 1 KiB that expire, and reports on the first node.
pub(super) async fn write_sessions(
    rig: &mut Rig,
    rate: u32,
    ttl: Duration,
    duration: Duration,
) -> Result<(), BoxError> {
    rig.reap_after(GRACE_PERIOD_MS);
    rig.start_all(Machine::default()).await?;
    begin_table(
        &format!("{rate} sessions/s with a TTL of {ttl:?}; {}", machine()),
        &["time", "records of one node", "its disk", "written", "read", "memory", "SETs/s", "p99", "errors"],
    );
    let values = Values::new(1024);
    let ttl = ttl.as_millis().to_string();
    let began = Instant::now();
    let mut before = rig.cost()?;
    for sample in 0..duration.as_secs().div_ceil(SAMPLE_INTERVAL_S) {
        let duration =
            Duration::from_secs(SAMPLE_INTERVAL_S.min(duration.as_secs() - sample * SAMPLE_INTERVAL_S));
        let session = |number| {
            let key = format!("session:{sample}:{number}");
            command(&[b"SET", key.as_bytes(), &values.get(number), b"PX", ttl.as_bytes()])
        };
        let done =
            Traffic { address: rig.redis, clients: 64, rate: Some(rate), duration }.run(session).await?;
        let records = rig.cluster.ctl_number("status", ".items[0].records").await;
        let records = records.map_or_else(|error| error.to_string(), |records| records.to_string());
        let now = rig.cost()?;
        let used = now.since(std::mem::replace(&mut before, now));
        let [written, read, memory] = [used.written_bytes, used.read_bytes, used.memory_bytes].map(mib);
        let time = format!("{} s", began.elapsed().as_secs());
        let disk = disk_usage(&rig.cluster)?;
        row(&[time, records, disk, written, read, memory, done.rate(), done.p99(), done.errors.to_string()]);
    }
    Ok(())
}
