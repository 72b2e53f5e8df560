//! Error replies. Logic uses their prefix and code, so messages can change freely.

use std::fmt::Display;

use dynamo_types::error::{ErrorCode, Failure, Outcome};

use crate::gateway::memory::Exhausted;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}{message}", prefix.text())]
pub(super) struct Error {
    pub(super) prefix: Prefix,
    /// `None` if the error is part of normal use, or repeats an earlier one.
    pub(super) code: Option<ErrorCode>,
    pub(super) message: String,
    /// The command was refused because its key has a later write.
    pub(super) is_overtaken: bool,
}

macro_rules! prefixes {
    ($($variant:ident = $text:literal, $code:expr;)*) => {
        /// The first word of an error reply, which client libraries act on.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(super) enum Prefix { $($variant),* }

        impl Prefix {
            const ALL: &[Self] = &[$(Self::$variant),*];

            fn text(self) -> &'static str {
                match self { $(Self::$variant => $text),* }
            }

            /// An error with this prefix and its default code.
            pub(super) fn error(self, message: impl Display) -> Error {
                let code = match self { $(Self::$variant => $code),* };
                Error { prefix: self, code, message: message.to_string(), is_overtaken: false }
            }
        }
    };
}

prefixes! {
    Err = "ERR ", Some(ErrorCode::Malformed);
    ExecAbort = "EXECABORT ", None;
    Loading = "LOADING ", None;
    NoAuth = "NOAUTH ", Some(ErrorCode::Unauthenticated);
    NoPerm = "NOPERM ", Some(ErrorCode::NotAuthorised);
    NoProto = "NOPROTO ", None;
    NoScript = "NOSCRIPT ", None;
    NotBusy = "NOTBUSY ", Some(ErrorCode::Malformed);
    Oom = "OOM ", Some(ErrorCode::OverQuota);
    Siblings = "SIBLINGS ", Some(ErrorCode::Siblings);
    TryAgain = "TRYAGAIN ", Some(ErrorCode::Busy);
    WrongPass = "WRONGPASS ", Some(ErrorCode::Unauthenticated);
    WrongType = "WRONGTYPE ", Some(ErrorCode::WrongType);
    // A script's own prefix, which stays in the message. It is last because it matches any line.
    Custom = "", Some(ErrorCode::Malformed);
}

impl Error {
    pub(super) fn new(message: impl Display) -> Self {
        Prefix::Err.error(message)
    }

    /// Decodes an error reply that a script built.
    pub(super) fn decode(line: &str) -> Self {
        let known =
            Prefix::ALL.iter().find_map(|prefix| Some(prefix.error(line.strip_prefix(prefix.text())?)));
        known.unwrap_or_else(|| Prefix::Custom.error(line))
    }

    pub(super) fn syntax() -> Self {
        Self::new("syntax error")
    }

    pub(super) fn arity(command: &str) -> Self {
        Self::new(format_args!("wrong number of arguments for '{command}' command"))
    }

    pub(super) fn unsupported(message: impl Display) -> Self {
        Self::new(message).with_code(ErrorCode::RefusedCommand)
    }

    pub(super) fn busy(message: impl Display) -> Self {
        Prefix::TryAgain.error(message).tagged(ErrorCode::Busy)
    }

    pub(super) fn wrong_type() -> Self {
        Prefix::WrongType.error("Operation against a key holding the wrong kind of value")
    }

    /// Sets the code without showing it, as in replies that have to match those of Redis.
    pub(super) fn with_code(self, code: ErrorCode) -> Self {
        Self { code: Some(code), ..self }
    }

    /// Sets the code, and shows it in brackets.
    pub(super) fn tagged(self, code: ErrorCode) -> Self {
        Self { code: Some(code), message: format!("{} [{code}]", self.message), ..self }
    }

    pub(super) fn with_note(self, note: &str) -> Self {
        Self { message: format!("{}; {note}", self.message), ..self }
    }

    /// An `ERR` that has this error as its cause.
    pub(super) fn causing(&self, effect: &str) -> Self {
        Self { prefix: Prefix::Err, message: format!("{effect}: {}", self.message), ..*self }
    }

    /// Whether a valid command hit a limit that Redis does not have.
    pub(super) fn is_limit(&self) -> bool {
        use ErrorCode::{BucketKeepsSiblings, CollectionTooLarge, ScriptLimit, ValueTooLong};
        matches!(self.code, Some(BucketKeepsSiblings | CollectionTooLarge | ScriptLimit | ValueTooLong))
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        let is_overtaken = matches!(failure, Failure::Overtaken { .. });
        let prefix = match failure.kind() {
            ErrorCode::Busy => Prefix::TryAgain,
            ErrorCode::NotAuthorised => Prefix::NoPerm,
            ErrorCode::OverQuota => Prefix::Oom,
            _ if failure.outcome() == Outcome::Unchanged && failure.is_worth_retrying() => Prefix::TryAgain,
            _ => Prefix::Err,
        };
        Self { is_overtaken, ..prefix.error(&failure).tagged(failure.kind()) }
    }
}

impl From<Exhausted> for Error {
    fn from(exhausted: Exhausted) -> Self {
        match exhausted {
            Exhausted::Busy => Self::busy(exhausted),
            Exhausted::TooLarge => Self::new(exhausted).with_code(ErrorCode::ValueTooLong),
        }
    }
}
