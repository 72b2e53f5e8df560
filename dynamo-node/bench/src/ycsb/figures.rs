//! Turns measurements into sustained figures.
//!
//! A compaction pays for minutes of writes, and falls into a turn by chance. So the flushes and compactions within a
//! turn are deducted from it, and each of its puts is charged the mean of the whole run instead.

use super::threads::ThreadUsage;
use super::{NODES, VALUE_BYTES};
use crate::load::Turn;

/// The sum of an interface's turns at one mix and rate.
#[derive(Debug, Default)]
pub(super) struct Sample {
    pub(super) turn: Turn,
    pub(super) threads: ThreadUsage,
}

/// The flushes and compactions of a cluster since its load, and the puts that caused them.
#[derive(Debug, Clone, Copy)]
pub(super) struct TableWork {
    pub(super) puts: u64,
    /// All that was written, except by the journal writer.
    pub(super) bytes: u64,
    pub(super) threads: ThreadUsage,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Figures {
    pub(super) per_second: f64,
    /// Of all servers, per operation.
    pub(super) cpu_us: f64,
    /// The part of that for flushes and compactions.
    pub(super) table_us: f64,
    /// Bytes written per value byte and replica.
    pub(super) amplification: f64,
    /// The journal writer's CPU per put and replica.
    pub(super) writer_us: f64,
}

impl Sample {
    pub(super) fn add(&mut self, Self { turn, threads }: Self) {
        self.threads.add(threads);
        self.turn.done.add(turn.done);
        self.turn.took += turn.took;
        self.turn.used.cpu += turn.used.cpu;
        self.turn.used.written_bytes += turn.used.written_bytes;
        self.turn.used.memory_bytes = turn.used.memory_bytes;
    }

    /// Without `tables`, the figures are as measured. With them, the rate assumes that all processors are busy.
    #[expect(clippy::cast_precision_loss, reason = "the results are rounded")]
    pub(super) fn figures(&self, tables: Option<TableWork>) -> Figures {
        let Self { turn: Turn { done, took, used, .. }, threads } = self;
        let (operations, puts) = (done.operations as f64, done.puts as f64);
        let (table_s, bytes) = match tables {
            None => (threads.table_cpu.as_secs_f64(), used.written_bytes as f64),
            Some(all) => {
                let share = puts / all.puts.max(1) as f64;
                (
                    all.threads.table_cpu.as_secs_f64() * share,
                    threads.writer_bytes as f64 + all.bytes as f64 * share,
                )
            }
        };
        let correction_s = (table_s - threads.table_cpu.as_secs_f64()) / operations;
        let processors = std::thread::available_parallelism().map_or(1, usize::from) as f64;
        Figures {
            per_second: (took.as_secs_f64() / done.successes() as f64 + correction_s / processors).recip(),
            cpu_us: (used.cpu.as_secs_f64() / operations + correction_s) * 1e6,
            table_us: table_s / operations * 1e6,
            amplification: bytes / puts / f64::from(NODES) / f64::from(VALUE_BYTES),
            writer_us: threads.writer_cpu.as_secs_f64() * 1e6 / puts / f64::from(NODES),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::report::rounded;

    #[test]
    fn a_compaction_costs_the_same_inside_and_outside_a_turn() {
        let threads = ThreadUsage { table_cpu: Duration::from_secs(1), ..ThreadUsage::default() };
        let tables = TableWork { puts: 10_000, bytes: 10_000 * 3 * 4096, threads };
        for compactions in [0, 1] {
            let mut sample = Sample::default();
            (sample.turn.done.operations, sample.turn.done.puts) = (2000, 1000);
            sample.threads.table_cpu = Duration::from_secs(compactions);
            sample.threads.writer_bytes = 1000 * 3 * 1024;
            sample.turn.used.cpu = Duration::from_millis(600) + sample.threads.table_cpu;
            sample.turn.used.written_bytes = sample.threads.writer_bytes + compactions * tables.bytes;
            let figures = sample.figures(Some(tables));
            assert_eq!([figures.cpu_us, figures.amplification].map(rounded), ["350", "5.00"]);
        }
    }
}
