//! Sets up logging to standard error. Logging never blocks: see [`crate::diagnostics::stderr`].
//!
//! `error` needs attention now and `warn` soon. `info` reports state changes, `debug` connections and
//! refusals, and `trace` every request.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, IsTerminal};
use std::panic::{self, PanicHookInfo};
use std::sync::OnceLock;

use dynamo_cli::environment::has_colour;
use tracing::Level;
use tracing_subscriber::prelude::*;
use tracing_subscriber::{EnvFilter, Registry, reload};

use crate::config::log_level::{InvalidLevel, filter};
use crate::config::{Log, LogFormat};
use crate::diagnostics::stderr::{self, StandardError};
use crate::diagnostics::warnings;

/// The environment variable for the log level. It overrides the configuration.
pub(crate) const VARIABLE: &str = "DYNAMO_LOG";

/// The level at startup, and the handle that changes it.
static STARTED: OnceLock<(String, reload::Handle<EnvFilter, Registry>)> = OnceLock::new();

/// Initialises logging, unless that is already done. The level comes from `requested`, or else [`VARIABLE`],
/// or else `configured`.
pub(crate) fn start(requested: Option<&str>, configured: &Log) -> Result<(), InvalidLevel> {
    let from_environment = std::env::var(VARIABLE).ok().filter(|text| !text.is_empty());
    let text = requested.or(from_environment.as_deref()).unwrap_or(&configured.level);
    let (filter, handle) = reload::Layer::new(filter(text)?);
    let in_colour = has_colour(io::stderr().is_terminal(), |name| std::env::var(name).ok());
    let filtered = tracing_subscriber::registry().with(filter).with(warnings::LOGGED.clone());
    let lines = tracing_subscriber::fmt::layer().with_writer(StandardError(Level::INFO));
    let installed = match configured.format {
        LogFormat::Text => filtered.with(lines.compact().with_ansi(in_colour)).try_init(),
        LogFormat::Json => {
            filtered.with(lines.json().flatten_event(true)).try_init().map(|()| stderr::JSON.call_once(|| ()))
        }
    };
    // Otherwise a test or an embedding program has already installed a subscriber.
    if installed.is_ok() {
        _ = STARTED.set((text.to_owned(), handle));
        panic::set_hook(Box::new(|panic| stderr::write(&panic_message(panic))));
    }
    Ok(())
}

/// The level that [`start`] chose.
pub(crate) fn initial_level() -> Option<&'static str> {
    STARTED.get().map(|(level, _)| level.as_str())
}

/// Changes to a level that has been validated. Does nothing without [`start`].
pub(crate) fn set_level(level: &str) {
    if let (Some((_, handle)), Ok(filter)) = (STARTED.get(), filter(level)) {
        // It fails only if the subscriber is gone, and the global one never is.
        _ = handle.reload(filter);
    }
}

/// Formats a panic. The default hook would block on standard error.
fn panic_message(panic: &PanicHookInfo<'_>) -> String {
    let thread = std::thread::current();
    let name = thread.name().unwrap_or("<unnamed>");
    let mut text = format!("thread {name} {panic}");
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        text = format!("{text}\n{backtrace}");
    }
    stderr::stamped(Level::ERROR, &text)
}
