//! Fatal errors and exit statuses. Each module's error converts to a [`FatalError`].

use std::fmt;
use std::process::ExitCode;

use crate::config::ConfigError;
use crate::telemetry::{InvalidLevel, VARIABLE};

/// The exit statuses of `dynamo-node`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// Success.
    Done,
    /// Any other failure.
    Failed,
    /// The configuration, a certificate or a key is invalid. Correcting the clock may make a certificate
    /// valid.
    Configuration,
    /// The data directory cannot be used, or is another node's.
    DataDirectory,
    /// The address is taken or cannot be bound.
    Address,
    /// The store failed at run time.
    Poisoned,
}

impl Exit {
    /// The numeric exit status.
    pub fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Failed => 1,
            Self::Configuration => 2,
            Self::DataDirectory => 3,
            Self::Address => 4,
            Self::Poisoned => 5,
        }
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

impl fmt::Display for FatalError {
    /// Always three lines, even if a field contains line breaks.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "error: {}", one_line(&self.error))?;
        writeln!(f, "cause: {}", one_line(&self.cause))?;
        write!(f, "hint: {}", one_line(&self.hint))
    }
}

fn one_line(words: &str) -> String {
    words.split_whitespace().collect::<Vec<_>>().join(" ")
}

impl From<ConfigError> for FatalError {
    fn from(error: ConfigError) -> Self {
        Self {
            exit: Exit::Configuration,
            error: "cannot load the configuration".into(),
            cause: error.to_string(),
            hint: error.hint(),
        }
    }
}

impl From<InvalidLevel> for FatalError {
    fn from(error: InvalidLevel) -> Self {
        Self {
            exit: Exit::Configuration,
            error: "cannot set up logging".into(),
            cause: error.to_string(),
            hint: format!("set --log-level, {VARIABLE} or [log] level to error, warn, info, debug or trace"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trouble_has_three_lines_whatever_its_words() {
        let fatal = FatalError {
            exit: Exit::Failed,
            error: "it\nbroke".into(),
            cause: "a\r\n  b".into(),
            hint: "c".into(),
        };
        assert_eq!(fatal.to_string(), "error: it broke\ncause: a b\nhint: c");
    }
}
