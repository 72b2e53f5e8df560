//! Sets up logging to standard error. Logging never blocks: see [`crate::stderr`].
//!
//! `error` needs attention now and `warn` soon. `info` reports state changes, `debug` connections and
//! refusals, and `trace` every request.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, IsTerminal};
use std::panic::{self, PanicHookInfo};
use std::sync::OnceLock;

use dynamo_handouts::environment::has_colour;
use tracing_subscriber::prelude::*;
use tracing_subscriber::{EnvFilter, Registry, reload};

use crate::config::{Log, LogFormat};
use crate::stderr::{self, StandardError};

/// The environment variable for the log level. It overrides the configuration.
pub const VARIABLE: &str = "DYNAMO_LOG";

/// The valid level names.
const LEVELS: [&str; 6] = ["error", "warn", "info", "debug", "trace", "off"];

/// The level at startup, and the handle that changes it.
static STARTED: OnceLock<(String, reload::Handle<EnvFilter, Registry>)> = OnceLock::new();

/// An invalid log filter.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid log level `{text}`: {reason}")]
pub struct InvalidLevel {
    pub text: String,
    pub reason: String,
}

/// Initialises logging, unless that is already done. The level comes from `wanted`, or else [`VARIABLE`], or
/// else `configured`.
pub fn start(wanted: Option<&str>, configured: &Log) -> Result<(), InvalidLevel> {
    let from_environment = std::env::var(VARIABLE).ok().filter(|text| !text.is_empty());
    let text = wanted.or(from_environment.as_deref()).unwrap_or(&configured.level);
    let (filter, handle) = reload::Layer::new(filter(text)?);
    let in_colour = has_colour(io::stderr().is_terminal(), |name| std::env::var(name).ok());
    let filtered = tracing_subscriber::registry().with(filter);
    let lines = tracing_subscriber::fmt::layer().with_writer(|| StandardError);
    let begun = match configured.format {
        LogFormat::Text => filtered.with(lines.compact().with_ansi(in_colour)).try_init(),
        LogFormat::Json => {
            filtered.with(lines.json().flatten_event(true)).try_init().map(|()| stderr::JSON.call_once(|| ()))
        }
    };
    // Otherwise a test or an embedding program has already installed a subscriber.
    if begun.is_ok() {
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
    let mut text = format!("{}: thread {name} {panic}", module_path!());
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        text = format!("{text}\n{backtrace}");
    }
    stderr::stamped("ERROR", &text)
}

/// Parses a level or a list of directives.
pub(crate) fn filter(text: &str) -> Result<EnvFilter, InvalidLevel> {
    let wrong = |reason: String| InvalidLevel { text: text.to_owned(), reason };
    // `EnvFilter` would treat an unknown bare word as a target name, and silence everything else.
    let is_lone_word = |directive: &&str| !directive.contains(['=', '[']);
    for word in text.split(',').map(str::trim).filter(is_lone_word) {
        if !LEVELS.iter().any(|level| level.eq_ignore_ascii_case(word)) {
            return Err(wrong(format!("`{word}` is not one of {}", LEVELS.join(", "))));
        }
    }
    EnvFilter::try_new(text).map_err(|error| wrong(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_and_directives_are_taken_and_lone_words_are_not() {
        for good in ["info", "WARN", "off", "info,dynamo_node=debug", "warn,dynamo_node::peers=trace"] {
            assert!(filter(good).is_ok(), "{good}");
        }
        for bad in ["", "loud", "info,dynamo_node", "dynamo_node=loud"] {
            assert!(filter(bad).is_err(), "{bad}");
        }
    }
}
