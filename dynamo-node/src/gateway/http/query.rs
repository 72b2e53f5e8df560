//! Query parameters. Unknown ones are rejected, so that a misspelled `ttl` cannot store a value that never
//! expires.

use std::time::Duration;

use dynamo_types::key::Key;
use dynamo_types::quantity;
use percent_encoding::percent_decode_str;

use super::render::{self, Problem};

const WAIT_MAX: Duration = Duration::from_mins(10);

#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent flags")]
pub(super) struct Query {
    pub(super) r: Option<u8>,
    pub(super) w: Option<u8>,
    pub(super) ttl_ms: Option<u64>,
    pub(super) keeps_ttl: bool,
    pub(super) wait: Option<Duration>,
    pub(super) all: bool,
    pub(super) values: bool,
    pub(super) collections: bool,
    pub(super) prefix: Vec<u8>,
    pub(super) after: Option<Key>,
    pub(super) limit: Option<usize>,
}

impl Query {
    pub(super) fn parse(text: &str, known: &[&str]) -> Result<Self, Problem> {
        let mut query = Self::default();
        for pair in text.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            if !known.contains(&name) {
                return Err(Problem::malformed(format!(
                    "unknown parameter `{name}`; valid parameters: {}",
                    known.join(", ")
                )));
            }
            let bytes: Vec<u8> = percent_decode_str(&value.replace('+', " ")).collect();
            query.set(name, bytes).map_err(|why| Problem::malformed(format!("`{pair}`: {why}")))?;
        }
        Ok(query)
    }

    fn set(&mut self, name: &str, bytes: Vec<u8>) -> Result<(), Box<dyn std::error::Error>> {
        let text = String::from_utf8_lossy(&bytes);
        let flag = || match text.to_ascii_lowercase().as_str() {
            "" | "true" | "1" => Ok(true),
            "false" | "0" => Ok(false),
            _ => Err("expected true or false"),
        };
        match name {
            "r" => self.r = Some(text.parse()?),
            "w" => self.w = Some(text.parse()?),
            "limit" => self.limit = Some(text.parse()?),
            "ttl" => self.ttl_ms = Some(time_to_live_ms(&text)?),
            "wait" => {
                self.wait = Some(
                    Some(quantity::duration(&text)?)
                        .filter(|wait| *wait <= WAIT_MAX)
                        .ok_or("the maximum is 10m")?,
                );
            }
            "keep_ttl" => self.keeps_ttl = flag()?,
            "all" => self.all = flag()?,
            "values" => self.values = flag()?,
            "collections" => self.collections = flag()?,
            "after" => self.after = Some(render::key(bytes).map_err(|problem| problem.detail)?),
            _ => self.prefix = bytes,
        }
        Ok(())
    }
}

/// Parses a duration, or `never`, which the core represents as 0.
pub(super) fn time_to_live_ms(text: &str) -> Result<u64, String> {
    match quantity::milliseconds(text) {
        _ if text == "never" => Ok(0),
        Ok(0) => Err("the TTL must be at least 1ms, or `never`".to_owned()),
        read => read.map_err(|error| error.to_string()),
    }
}
