//! Errors for people and scripts: message, cause, hint and exit status.

use std::borrow::Cow;
use std::path::Path;
use std::{fmt, io};

use dynamo_client::{ClientError, ProfileError};
use dynamo_transport::AuthorityError;
use serde::Serialize;
use shared::error::Outcome;

use crate::exit::Exit;

/// The version of the shape of machine output. It only grows; a field never changes its meaning.
pub const SCHEMA: u32 = 1;

/// Why a command did not do what was asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// How the program ends.
    pub exit: Exit,
    /// A stable name for scripts.
    pub code: &'static str,
    /// What.
    pub error: String,
    /// Why.
    pub cause: Option<String>,
    /// The node whose answer the error is, where nobody said anything else.
    pub said_by: Option<String>,
    /// What to try.
    pub hint: Option<String>,
    /// Whether something was changed all the same.
    pub outcome: StateAfter,
}

/// What a command that went wrong has left behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum StateAfter {
    /// All is as it was.
    Unchanged,
    /// Nobody can say.
    Unknown,
    /// What was asked for, or a part of it, is done.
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

/// The same, as JSON.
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
    /// A problem without cause and hint, that left nothing behind.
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

    /// The command line is wrong.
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

    /// The same problem, and why.
    #[must_use]
    pub fn because(mut self, cause: impl Into<String>) -> Self {
        self.cause = Some(cause.into());
        self
    }

    /// The same problem, and what to try.
    #[must_use]
    pub fn try_this(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// The same problem, after something was changed.
    #[must_use]
    pub fn after_a_change(mut self) -> Self {
        self.outcome = StateAfter::Changed;
        self
    }

    /// What is behind it, in one line: the cause, or the error itself where there is none.
    pub fn why(&self) -> &str {
        self.cause.as_ref().unwrap_or(&self.error)
    }

    /// What stands below the error.
    pub fn cause_in_words(&self) -> Option<Cow<'_, str>> {
        let said_by = || self.said_by.as_ref().map(|node| format!("reported by {node}").into());
        self.cause.as_deref().map(Cow::from).or_else(said_by)
    }

    /// The same as an error of writing; [`Stop`] finds it again there.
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
        // Numbers and strings are all there is in it.
        serde_json::to_string(&machine).unwrap_or_default()
    }
}

impl fmt::Display for Problem {
    /// Two or three lines.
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
        // What one node answered is the error; that it was this node is all that is left to be said.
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

/// A stream that cannot be written. A closed pipe is no problem and is told apart in [`crate::run`].
#[derive(Debug)]
pub enum Stop {
    /// Something to tell.
    Problem(Box<Problem>),
    /// Nobody reads any more.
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
