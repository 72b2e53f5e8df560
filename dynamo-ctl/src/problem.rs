//! Errors for people and scripts: message, cause, hint and exit status.

use std::borrow::Cow;
use std::path::Path;
use std::{fmt, io};

use dynamo_client::{ClientError, ProfileError};
use dynamo_transport::AuthorityError;
use dynamo_types::error::{Failure, Outcome};
use serde::Serialize;

use crate::exit::Exit;

/// The schema version of machine output. Fields may be added, but never change their meaning.
pub const SCHEMA: u32 = 1;

/// The message for a node's certificate that this host rejects as outside its validity period.
pub(crate) const NODE_CERTIFICATE_EXPIRED: &str =
    "a node's certificate has expired, or this machine's clock is wrong";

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
    pub reported_by: Option<String>,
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
struct ProblemJson<'a> {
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
            reported_by: None,
            hint: None,
            outcome: StateAfter::Unchanged,
        }
    }

    /// An invalid command line.
    pub fn usage(error: impl Into<String>) -> Self {
        Self::new(Exit::Usage, "usage", error)
    }

    /// A precondition or safety check failed.
    pub fn refused(error: impl Into<String>) -> Self {
        Self::new(Exit::Refused, "refused", error)
    }

    /// An input file cannot be read.
    pub fn unreadable(path: &Path, error: &io::Error) -> Self {
        Self { exit: Exit::Usage, ..Self::file("read", path, error) }
    }

    /// A file cannot be written, created or removed.
    pub fn file(verb: &str, path: &Path, error: &io::Error) -> Self {
        let problem = Self::new(Exit::Other, "file", format!("cannot {verb} {}", path.display()))
            .because(error.to_string());
        if let Some(remedy) = dynamo_cli::sandbox::remedy("dynamo-backup", path, error) {
            return problem.with_hint(remedy);
        }
        let is_full = matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        if is_full { problem.with_hint("free some disk space, then run the command again") } else { problem }
    }

    #[must_use]
    pub fn because(mut self, cause: impl Into<String>) -> Self {
        self.cause = Some(cause.into());
        self
    }

    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Records that something was changed before the failure.
    #[must_use]
    pub fn after_change(mut self) -> Self {
        self.outcome = StateAfter::Changed;
        self
    }

    /// The cause, or the error message if there is none.
    pub fn why(&self) -> &str {
        self.cause.as_ref().unwrap_or(&self.error)
    }

    /// The text of the `cause:` line.
    pub fn cause_text(&self) -> Option<Cow<'_, str>> {
        let reported_by = || self.reported_by.as_ref().map(|node| format!("reported by {node}").into());
        self.cause.as_deref().map(Cow::from).or_else(reported_by)
    }

    /// Wraps the problem in an I/O error. Converting that to [`Stop`] unwraps it.
    pub fn into_io(self) -> io::Error {
        io::Error::other(self)
    }

    /// One JSON object on one line.
    pub fn to_json(&self) -> String {
        let machine = ProblemJson {
            schema: SCHEMA,
            kind: "error",
            code: self.code,
            exit: self.exit.code(),
            error: &self.error,
            cause: self.cause_text(),
            hint: self.hint.as_deref(),
            outcome: self.outcome,
        };
        // Serializing numbers and strings cannot fail.
        serde_json::to_string(&machine).unwrap_or_default()
    }
}

/// The alternate form includes the code.
impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let code = if f.alternate() { format!("[{}]", self.code) } else { String::new() };
        writeln!(f, "error{code}: {}", self.error)?;
        if let Some(cause) = self.cause_text() {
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
        let reported_by = error.answered_by().map(ToString::to_string);
        let (message, hint) = match error.failure() {
            Some(Failure::NotStaged { reason, hint, .. }) => {
                (format!("{reason}: nothing was staged"), Some(hint.clone()))
            }
            _ if error.is_their_certificate_out_of_date() => {
                (NODE_CERTIFICATE_EXPIRED.to_owned(), error.hint())
            }
            _ => (error.to_string(), error.hint()),
        };
        Self {
            exit: Exit::of(&error),
            code: error.code(),
            cause: if reported_by.is_some() { None } else { error.cause() },
            reported_by,
            hint,
            outcome: error.outcome().into(),
            error: message,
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
    use dynamo_client::Attempts;
    use dynamo_client::internal::{Attempt, AttemptError};

    use super::*;

    #[test]
    fn single_node_error_is_not_repeated_in_the_cause() {
        let failure = Failure::Refused { reason: "no such zone".into() };
        let attempt =
            |node: &str| Attempt { node: node.into(), cause: AttemptError::Failure(failure.clone()) };
        let render = |attempts| {
            let error = ClientError::Failed { failure: failure.clone(), attempts: Attempts::new(attempts) };
            Problem::from(error).to_string()
        };
        for attempts in [vec![attempt("n1")], vec![attempt("n1"), attempt("n1")]] {
            assert_eq!(render(attempts), "error: no such zone\ncause: reported by n1\n");
        }
        let attempts = Attempts::new(vec![attempt("n1")]);
        let alone = Problem::from(ClientError::Failed { failure: failure.clone(), attempts });
        assert_eq!(alone.why(), "no such zone", "who said it is no reason");
        let several = "error: no such zone\ncause: n1: no such zone; n2: no such zone\n";
        assert_eq!(render(vec![attempt("n1"), attempt("n2")]), several);
    }

    #[test]
    fn renders_as_three_lines_or_one_json_object() {
        let problem = Problem::new(Exit::NotFound, "not-found", "there is no key `cart`")
            .because("it was deleted")
            .with_hint("look elsewhere");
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
