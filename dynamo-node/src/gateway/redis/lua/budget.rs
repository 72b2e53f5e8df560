//! Limits the work of one script, in Lua and in native functions together.

use std::cell::{Cell, OnceCell};
use std::time::{Duration, Instant};

use super::{Error, exceeded};

const STEPS_MAX: usize = 10_000_000;

/// For scripts whose instructions are few but slow, such as copies of long strings.
const TIME_MAX: Duration = Duration::from_secs(2);

pub(super) struct Budget {
    steps: Cell<usize>,
    started: Cell<Instant>,
    stopped: OnceCell<Error>,
}

impl Budget {
    pub(super) fn new() -> Self {
        Self { steps: Cell::new(0), started: Instant::now().into(), stopped: OnceCell::new() }
    }

    /// Starts counting for the next script. A budget that was stopped stays stopped.
    pub(super) fn restart(&self) {
        self.steps.set(0);
        self.started.set(Instant::now());
    }

    /// A step is about the work of one instruction.
    pub(super) fn spend(&self, steps: usize) -> mlua::Result<()> {
        self.steps.set(self.steps.get().saturating_add(steps));
        if self.steps.get() > STEPS_MAX {
            return Err(self.stop(exceeded(&format!("limit of {STEPS_MAX} instructions"))));
        }
        Ok(())
    }

    /// Fails if the script was stopped or is out of time.
    pub(super) fn check(&self) -> mlua::Result<()> {
        self.interruption().map_or(Ok(()), |reason| Err(self.stop(reason)))
    }

    /// Why the script may not continue.
    pub(super) fn interruption(&self) -> Option<Error> {
        let is_late = self.started.get().elapsed() > TIME_MAX;
        self.stopped().or_else(|| is_late.then(|| exceeded(&format!("time limit of {TIME_MAX:?}"))))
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
