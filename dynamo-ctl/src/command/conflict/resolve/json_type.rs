//! Keeps an editor or a merge command from replacing JSON objects or arrays with something else.

use std::collections::BTreeSet;

use dynamo_types::wire::client::Sibling;

use crate::command::conflict::json::Json;
use crate::text::preview;

/// The types that a result may have: those of the siblings.
#[derive(Debug)]
pub(super) struct JsonTypes(BTreeSet<&'static str>);

impl JsonTypes {
    /// `None` unless every sibling with a value is an object or an array.
    pub(super) fn of(siblings: &[Sibling]) -> Option<Self> {
        let values = siblings.iter().flat_map(|sibling| &sibling.value);
        let types = values.map(|value| name(&Json::parse(value.as_bytes()).ok()?));
        let types: BTreeSet<_> = types.collect::<Option<_>>()?;
        (!types.is_empty()).then_some(Self(types))
    }

    /// The error says what the result is, as in "null, not a JSON object".
    pub(super) fn check(&self, result: &[u8]) -> Result<(), String> {
        let json = Json::parse(result).map_err(|error| format!("invalid JSON ({error})"))?;
        let found = match name(&json) {
            Some(name) if self.0.contains(name) => return Ok(()),
            Some(name) => format!("an {name}"),
            None => preview(result.trim_ascii(), 30),
        };
        Err(format!("{found}, not a JSON {}", Vec::from_iter(self.0.iter().copied()).join(" or ")))
    }
}

fn name(json: &Json<'_>) -> Option<&'static str> {
    match json {
        Json::Object(_) => Some("object"),
        Json::Array(_) => Some("array"),
        Json::Scalar(_) => None,
    }
}
