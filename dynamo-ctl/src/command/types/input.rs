//! Members and fields from arguments, a file or standard input.

use std::os::unix::ffi::OsStrExt;

use dynamo_types::key::Value;

use crate::data::types::lines::{Lines, pairs};
use crate::prelude::*;
use crate::stdio;

/// Room for the largest collection in hexadecimal, even one that has grown by merging.
const INPUT_BYTES_MAX: usize = 8 << 20;

// Where the members or fields come from.
#[derive(Debug, Args)]
pub(super) struct Input {
    /// Read them from this file instead; `-` for standard input.
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,
    /// Treat all arguments as literals, even `-`, or a map's value that starts with @.
    #[arg(long)]
    literal: bool,
    #[command(flatten)]
    pub(super) lines: Lines,
}

impl Input {
    /// Members, or the names of fields, without repetitions.
    pub(super) async fn names(&self, arguments: &[OsString]) -> Result<Vec<Value>, Problem> {
        let names = match self.file(arguments) {
            Some(path) => self.lines.parse_names(&stdio::bytes(path, INPUT_BYTES_MAX).await?),
            None if !self.literal && arguments.iter().any(|argument| argument == "-") => {
                return Err(Problem::usage(
                    "`-` reads standard input, and must be the only argument after the key",
                )
                .with_hint("pass --literal to use `-` as it is"));
            }
            None => arguments.iter().map(|argument| self.lines.decode(argument.as_bytes())).collect(),
        };
        let mut names = names.map_err(invalid)?;
        let mut seen = std::collections::BTreeSet::new();
        names.retain(|name| seen.insert(name.clone()));
        Ok(names)
    }

    /// Fields with their values. A value in an argument may be `-` or @FILE, as for `put`.
    pub(super) async fn pairs(&self, arguments: &[OsString]) -> Result<Vec<(Value, Value)>, Problem> {
        if let Some(path) = self.file(arguments) {
            return self.lines.parse_pairs(&stdio::bytes(path, INPUT_BYTES_MAX).await?).map_err(invalid);
        }
        if !self.literal && arguments.iter().skip(1).step_by(2).filter(|value| *value == "-").count() > 1 {
            return Err(Problem::usage("only one value can come from standard input"));
        }
        let mut items = Vec::new();
        for (index, argument) in arguments.iter().enumerate() {
            let is_value = index % 2 == 1;
            let is_source = argument == "-" || argument.as_bytes().starts_with(b"@");
            items.push(if is_value && is_source && !self.literal {
                stdio::value(argument, false).await?
            } else {
                self.lines.decode(argument.as_bytes()).map_err(invalid)?
            });
        }
        pairs(items).map_err(invalid)
    }

    fn file(&self, arguments: &[OsString]) -> Option<&Path> {
        let is_stdin = !self.literal && arguments == ["-"];
        self.from.as_deref().or_else(|| is_stdin.then_some(Path::new("-")))
    }
}

fn invalid(cause: String) -> Problem {
    Problem::usage("invalid members or fields; nothing was sent").because(cause)
}
