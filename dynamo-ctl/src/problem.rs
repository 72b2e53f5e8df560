//! Errors for people and scripts: message, cause, hint and exit status.

use std::borrow::Cow;
use std::path::Path;
use std::{fmt, io};

use dynamo_client::{ClientError, ProfileError};
use dynamo_transport::AuthorityError;
use serde::Serialize;
use shared::error::Outcome;

use crate::exit::Exit;

/// The schema version of machine output. Fields may be added, but never change their meaning.
pub const SCHEMA: u32 = 1;

/// A command's error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub exit: Exit,
    /// A stable name for scripts.
    pub code: &'static str,
    /// The error message.
    pub error: String,
    pub cause: Option<String>,
    /// The node that returned the error, if no other node responded differently.
    pub said_by: Option<String>,
    /// A suggested fix.
    pub hint: Option<String>,
    pub outcome: StateAfter,
}

/// Whether a failed command changed anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum StateAfter {
    Unchanged,
    Unknown,
    /// The change was applied, fully or in part.
    Changed,
}

impl From<Outcome> for StateAfter {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Unchanged => Self::Unchanged,
            Outcome::Unknown => Self::Unknown,
        }
    }
}

/// The JSON representation of a [`Problem`].
#[derive(Serialize)]
struct Machine<'a> {
    schema: u32,
    kind: &'static str,
    code: &'static str,
    exit: u8,
    error: &'a str,
    cause: Option<Cow<'a, str>>,
    hint: Option<&'a str>,
    outcome: StateAfter,
}

impl Problem {
    /// An error that changed nothing, without a cause or hint.
    pub fn new(exit: Exit, code: &'static str, error: impl Into<String>) -> Self {
        Self {
            exit,
            code,
            error: error.into(),
            cause: None,
            said_by: None,
            hint: None,
            outcome: StateAfter::Unchanged,
        }
    }

    /// An invalid command line.
    pub fn usage(error: impl Into<String>) -> Self {
        Self::new(Exit::Usage, "usage", error)
    }

    /// A file cannot be read or written.
    pub fn file(verb: &str, path: &Path, error: &io::Error) -> Self {
        let exit = if verb == "read" { Exit::Usage } else { Exit::Other };
        let problem =
            Self::new(exit, "file", format!("cannot {verb} {}", path.display())).because(error.to_string());
        let is_full = matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        if is_full { problem.try_this("free some disk space, then run the command again") } else { problem }
    }

    #[must_use]
    pub fn because(mut self, cause: impl Into<String>) -> Self {
        self.cause = Some(cause.into());
        self
    }

    #[must_use]
    pub fn try_this(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Records that something was changed before the failure.
    #[must_use]
    pub fn after_a_change(mut self) -> Self {
        self.outcome = StateAfter::Changed;
        self
    }

    /// The cause, or the error message if there is none.
    pub fn why(&self) -> &str {
        self.cause.as_ref().unwrap_or(&self.error)
    }

    /// The text of the `cause:` line.
    pub fn cause_in_words(&self) -> Option<Cow<'_, str>> {
        let said_by = || self.said_by.as_ref().map(|node| format!("reported by {node}").into());
        self.cause.as_deref().map(Cow::from).or_else(said_by)
    }

    /// Wraps the problem in an I/O error. Converting that to [`Stop`] unwraps it.
    pub fn into_io(self) -> io::Error {
        io::Error::other(self)
    }

    /// One JSON object on one line.
    pub fn to_json(&self) -> String {
        let machine = Machine {
            schema: SCHEMA,
            kind: "error",
            code: self.code,
            exit: self.exit.code(),
            error: &self.error,
            cause: self.cause_in_words(),
            hint: self.hint.as_deref(),
            outcome: self.outcome,
        };
        // Serializing numbers and strings cannot fail.
        serde_json::to_string(&machine).unwrap_or_default()
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "error: {}", self.error)?;
        if let Some(cause) = self.cause_in_words() {
            writeln!(f, "cause: {cause}")?;
        }
        if let Some(hint) = &self.hint {
            writeln!(f, "hint: {hint}")?;
        }
        Ok(())
    }
}

impl std::error::Error for Problem {}

impl From<ClientError> for Problem {
    fn from(error: ClientError) -> Self {
        // If a single node responded, the cause would repeat the error, so only name the node.
        let said_by = error.answered_by().map(ToString::to_string);
        Self {
            exit: Exit::of(&error),
            code: error.code(),
            cause: if said_by.is_some() { None } else { error.cause() },
            said_by,
            hint: error.hint(),
            outcome: error.outcome().into(),
            error: error.to_string(),
        }
    }
}

impl From<ProfileError> for Problem {
    fn from(error: ProfileError) -> Self {
        ClientError::from(error).into()
    }
}

impl From<AuthorityError> for Problem {
    fn from(error: AuthorityError) -> Self {
        let exit = if matches!(&error, AuthorityError::Signing(_)) { Exit::Other } else { Exit::Usage };
        Self::new(exit, "authority", error.to_string())
    }
}

/// Why a command ended early.
#[derive(Debug)]
pub enum Stop {
    Problem(Box<Problem>),
    /// The reader closed standard output. [`crate::run`] treats this as success.
    ClosedPipe,
}

impl<T: Into<Problem>> From<T> for Stop {
    fn from(problem: T) -> Self {
        Self::Problem(Box::new(problem.into()))
    }
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::BrokenPipe {
            return Self::ClosedPipe;
        }
        let error = match error.downcast::<Problem>() {
            Ok(problem) => return Self::Problem(Box::new(problem)),
            Err(error) => error,
        };
        Problem::new(Exit::Other, "output", "cannot write the output").because(error.to_string()).into()
    }
}

#[cfg(test)]
mod tests {
    use dynamo_client::{Attempt, Attempts, Trouble};
    use shared::error::Failure;

    use super::*;

    #[test]
    fn what_one_node_answered_is_told_once() {
        let failure = Failure::Refused { reason: "no such zone".into() };
        let said = |node: &str| Attempt { node: node.into(), trouble: Trouble::Failure(failure.clone()) };
        let told = |attempts| {
            let error = ClientError::Failed { failure: failure.clone(), attempts: Attempts(attempts) };
            Problem::from(error).to_string()
        };
        for attempts in [vec![said("n1")], vec![said("n1"), said("n1")]] {
            assert_eq!(told(attempts), "error: no such zone\ncause: reported by n1\n");
        }
        let attempts = Attempts(vec![said("n1")]);
        let alone = Problem::from(ClientError::Failed { failure: failure.clone(), attempts });
        assert_eq!(alone.why(), "no such zone", "who said it is no reason");
        let several = "error: no such zone\ncause: n1: no such zone; n2: no such zone\n";
        assert_eq!(told(vec![said("n1"), said("n2")]), several);
    }

    #[test]
    fn people_get_three_lines_and_scripts_one_object() {
        let problem = Problem::new(Exit::NotFound, "not-found", "there is no key `cart`")
            .because("it was deleted")
            .try_this("look elsewhere");
        assert_eq!(
            problem.to_string(),
            "error: there is no key `cart`\ncause: it was deleted\nhint: look elsewhere\n"
        );
        let json: serde_json::Value = serde_json::from_str(&problem.to_json()).unwrap();
        assert_eq!(
            json,
            serde_json::json!({
                "schema": 1, "kind": "error", "code": "not-found", "exit": 4, "error": "there is no key `cart`",
                "cause": "it was deleted", "hint": "look elsewhere", "outcome": "unchanged",
            })
        );
    }
}
