//! Fatal errors and exit statuses. Each module's error converts to a [`FatalError`].

use std::fmt;
use std::process::ExitCode;

use crate::config::ConfigError;
use crate::config::log_level::InvalidLevel;
use crate::daemon::logging::VARIABLE;

/// The exit statuses of `dynamo-node`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// Success.
    Done = 0,
    /// Any other failure.
    Failed = 1,
    /// The configuration, a certificate or a key is invalid. Correcting the clock may make a certificate
    /// valid.
    Configuration = 2,
    /// The data directory cannot be used, or is another node's.
    DataDirectory = 3,
    /// The address is taken or cannot be bound.
    Address = 4,
    /// The store failed at run time.
    Poisoned = 5,
}

impl Exit {
    /// The numeric exit status.
    pub fn code(self) -> u8 {
        self as u8
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

/// An error that ends the process, printed as `error`, `cause` and `hint` lines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FatalError {
    /// The exit status.
    pub exit: Exit,
    /// What could not be done.
    pub error: String,
    /// Why it failed.
    pub cause: String,
    /// What to try.
    pub hint: String,
}

impl FatalError {
    pub(crate) fn new(exit: Exit, error: &str, cause: &impl ToString, hint: &str) -> Self {
        Self { exit, error: error.to_owned(), cause: cause.to_string(), hint: hint.to_owned() }
    }
}

impl fmt::Display for FatalError {
    /// Always three lines, even if a field contains line breaks.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "error: {}", one_line(&self.error))?;
        writeln!(f, "cause: {}", one_line(&self.cause))?;
        write!(f, "hint: {}", one_line(&self.hint))
    }
}

fn one_line(text: &str) -> String {
    dynamo_types::shell::printable(&text.split_whitespace().collect::<Vec<_>>().join(" "))
}

impl From<ConfigError> for FatalError {
    fn from(error: ConfigError) -> Self {
        Self::new(Exit::Configuration, "cannot load the configuration", &error, &error.hint())
    }
}

impl From<InvalidLevel> for FatalError {
    fn from(error: InvalidLevel) -> Self {
        let hint = format!("set --log-level, {VARIABLE} or [log] level to error, warn, info, debug or trace");
        Self::new(Exit::Configuration, "cannot set up logging", &error, &hint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fatal_error_always_prints_three_lines() {
        let fatal = FatalError {
            exit: Exit::Failed,
            error: "it\nbroke".into(),
            cause: "a\r\n  b".into(),
            hint: "c".into(),
        };
        assert_eq!(fatal.to_string(), "error: it broke\ncause: a b\nhint: c");
    }
}
