//! The figures of a turn, and their median and range over several.

use super::stalls::Stall;
use super::threads::ThreadUsage;
use super::{NODES, VALUE_BYTES};
use crate::load::Turn;

/// The sum of an interface's turns at one mix and rate.
#[derive(Debug, Default)]
pub(super) struct Sample {
    pub(super) turn: Turn,
    pub(super) threads: ThreadUsage,
    pub(super) turns: Vec<Figures>,
    /// Only at a fixed rate.
    pub(super) stalls: Vec<Stall>,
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
    pub(super) fn add(&mut self, other: Self) {
        self.turns.push(other.figures());
        let Self { turn, threads, stalls, .. } = other;
        self.stalls.extend(stalls);
        self.threads.add(threads);
        self.turn.done.add(turn.done);
        self.turn.took += turn.took;
        self.turn.used.cpu += turn.used.cpu;
        self.turn.used.written_bytes += turn.used.written_bytes;
        self.turn.used.memory_bytes = turn.used.memory_bytes;
    }

    /// The lowest, the median and the highest of the turns.
    pub(super) fn spread(&self, figure: impl Fn(&Figures) -> f64) -> [f64; 3] {
        let mut values: Vec<_> = self.turns.iter().map(figure).collect();
        values.sort_by(f64::total_cmp);
        let last = values.len().saturating_sub(1);
        let at = |at| values.get(at).copied().unwrap_or(f64::NAN);
        [at(0), f64::midpoint(at(last / 2), at(last.div_ceil(2))), at(last)]
    }

    #[expect(clippy::cast_precision_loss, reason = "the results are rounded")]
    pub(super) fn figures(&self) -> Figures {
        let Self { turn: Turn { done, took, used, .. }, threads, .. } = self;
        let operations = done.operations as f64;
        let puts = done.puts as f64;
        Figures {
            per_second: done.successes() as f64 / took.as_secs_f64(),
            cpu_us: used.cpu.as_secs_f64() * 1e6 / operations,
            table_us: threads.table_cpu.as_secs_f64() * 1e6 / operations,
            amplification: used.written_bytes as f64 / puts / f64::from(NODES) / f64::from(VALUE_BYTES),
            writer_us: threads.writer_cpu.as_secs_f64() * 1e6 / puts / f64::from(NODES),
        }
    }
}
