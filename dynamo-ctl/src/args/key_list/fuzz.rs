//! Entry points for `shared/fuzz`.

use clap::ValueEnum;
use dynamo_types::key::Key;

use super::parse::{ListFormat, Parser};
use crate::text::KeyEncoding;

/// The keys that a list selects, without a last one that may be truncated.
pub fn keys(input: &[u8], format: Option<&str>, encoding: KeyEncoding) -> Result<Vec<Key>, String> {
    let format = format.map(|name| ListFormat::from_str(name, false).expect("a known format"));
    let parser = Parser { encoding, skips_summaries: false };
    let (mut list, _) = parser.parse(input, format)?;
    list.keys.pop_if(|_| list.unterminated.is_some());
    Ok(list.keys.into_iter().map(|listed| listed.key).collect())
}
