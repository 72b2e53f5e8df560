//! Limits the work of one script, in Lua and in native functions together.

use std::cell::{Cell, OnceCell};
use std::time::{Duration, Instant};

use super::{Error, MEMORY_BYTES_MAX, exceeded};

#[derive(Clone, Copy)]
pub(super) struct Limits {
    steps: usize,
    /// For scripts whose instructions are few but slow, such as copies of long strings.
    time: Duration,
    pub(super) memory_bytes: usize,
}

impl Limits {
    pub(super) const SCRIPT: Self =
        Self { steps: 10_000_000, time: Duration::from_secs(2), memory_bytes: MEMORY_BYTES_MAX };

    /// A probe runs on a thread that serves connections.
    pub(super) const PROBE: Self =
        Self { steps: 10_000, time: Duration::from_millis(5), memory_bytes: 512 << 10 };
}

pub(super) struct Budget {
    limits: Cell<Limits>,
    steps: Cell<usize>,
    started: Cell<Instant>,
    stopped: OnceCell<Error>,
}

impl Budget {
    pub(super) fn new() -> Self {
        Self {
            limits: Limits::SCRIPT.into(),
            steps: Cell::new(0),
            started: Instant::now().into(),
            stopped: OnceCell::new(),
        }
    }

    /// Starts counting for the next script. A budget that was stopped stays stopped.
    pub(super) fn restart(&self, limits: Limits) {
        self.limits.set(limits);
        self.steps.set(0);
        self.started.set(Instant::now());
    }

    /// A step is about the work of one instruction.
    pub(super) fn spend(&self, steps: usize) -> mlua::Result<()> {
        self.steps.set(self.steps.get().saturating_add(steps));
        let limit = self.limits.get().steps;
        if self.steps.get() > limit {
            return Err(self.stop(exceeded(&format!("limit of {limit} instructions"))));
        }
        Ok(())
    }

    /// Fails if the script was stopped or is out of time.
    pub(super) fn check(&self) -> mlua::Result<()> {
        self.interruption().map_or(Ok(()), |reason| Err(self.stop(reason)))
    }

    /// Why the script may not continue.
    pub(super) fn interruption(&self) -> Option<Error> {
        let limit = self.limits.get().time;
        let is_late = self.started.get().elapsed() > limit;
        self.stopped().or_else(|| is_late.then(|| exceeded(&format!("time limit of {limit:?}"))))
    }

    /// Ends the script. The first reason is its reply.
    pub(super) fn stop(&self, reason: Error) -> mlua::Error {
        self.stopped.get_or_init(|| reason);
        mlua::Error::runtime("the script was stopped")
    }

    pub(super) fn stopped(&self) -> Option<Error> {
        self.stopped.get().cloned()
    }
}
