//! Captures the engine's last error. Its workers report the cause of a failure only through the `log` crate.

use std::sync::{Mutex, PoisonError};

use log::{Level, LevelFilter, Log, Metadata, Record};

static LAST: Mutex<Option<String>> = Mutex::new(None);

struct Capture;

impl Log for Capture {
    fn enabled(&self, of: &Metadata<'_>) -> bool {
        let is_engine = ["fjall", "lsm_tree"].iter().any(|name| of.target().starts_with(name));
        of.level() == Level::Error && is_engine
    }

    fn log(&self, record: &Record<'_>) {
        if self.enabled(record.metadata()) {
            *LAST.lock().unwrap_or_else(PoisonError::into_inner) = Some(record.args().to_string());
        }
    }

    fn flush(&self) {}
}

/// Installs the logger, unless there is one already.
pub(super) fn listen() {
    if log::set_logger(&Capture).is_ok() {
        log::set_max_level(LevelFilter::Error);
    }
}

pub(super) fn last() -> Option<String> {
    LAST.lock().unwrap_or_else(PoisonError::into_inner).clone()
}
