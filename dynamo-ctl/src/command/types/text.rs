//! A member, field or value in a row of output.

use dynamo_types::key::Value;
use serde::Serializer;

use crate::output::Format;
use crate::prelude::*;
use crate::text::KeyEncoding;

/// JSON has the bytes. Tables and CSV have them in the chosen encoding, as for `keys`.
#[derive(Debug)]
pub(super) struct Text {
    bytes: Value,
    encoding: KeyEncoding,
    is_csv: bool,
}

impl Text {
    pub(super) fn new(bytes: &Value, encoding: KeyEncoding, output: &Output) -> Self {
        Self { bytes: bytes.clone(), encoding, is_csv: output.format() == Format::Csv }
    }

    pub(super) fn cell(&self) -> Cell {
        cell(preview(&self.encoding.encode(self.bytes.as_bytes()), usize::MAX))
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let bytes = self.bytes.as_bytes();
        match self.is_csv.then(|| String::from_utf8(self.encoding.encode(bytes))) {
            Some(Ok(text)) => text.serialize(serializer),
            _ => JsonBytes::from(bytes).serialize(serializer),
        }
    }
}
