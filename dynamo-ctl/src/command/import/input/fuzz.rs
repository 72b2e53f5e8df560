//! Entry points for `shared/fuzz`.

use std::io::{self, Read};

use clap::Parser;

use super::{Content, FormatArgs, kind};
use crate::dump::line::{self, Line};

/// A record's number, and the record or the reason why it is invalid.
pub type Numbered = (u64, Result<Line, String>);

/// The format options of `import`.
#[derive(Parser)]
#[command(no_binary_name = true)]
pub struct Options {
    #[command(flatten)]
    format: FormatArgs,
}

impl Options {
    pub fn new(flags: &str) -> Self {
        Self::parse_from(flags.split_whitespace())
    }

    /// Reads at most `limit` records.
    pub fn read(&self, source: Box<dyn Read + Send>, limit: usize) -> io::Result<Vec<Numbered>> {
        let mut records = kind::detect(source, &self.format)?.records;
        let parse = |content| match content {
            Content::Json(text) => line::read(&text),
            Content::Row(record) => record.map(Line::Record),
            Content::TooLong => Err("too long".to_owned()),
        };
        let all = std::iter::from_fn(|| records.next().transpose()).take(limit);
        all.map(|raw| raw.map(|raw| (raw.number, parse(raw.content)))).collect()
    }
}
