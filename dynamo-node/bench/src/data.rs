//! Deterministic test data.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

use bytes::Bytes;

use crate::BoxError;

/// These two set the size of documents and how well they compress.
const DISTINCT_ITEMS: usize = 20_000;
const ITEMS_PER_DOCUMENT: usize = 13;

/// Marsaglia's xorshift, with a fixed seed.
fn generator() -> impl FnMut() -> u64 {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    move || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state
    }
}

/// An incompressible value.
pub(crate) fn value(bytes: usize) -> Bytes {
    std::iter::repeat_with(generator()).flat_map(u64::to_le_bytes).take(bytes).collect()
}

/// Incompressible values of one size. Each starts at another offset of a random buffer: equal values would compress to nothing
/// in a table.
#[derive(Debug, Clone)]
pub(crate) struct Values(Bytes);

impl Values {
    const OFFSETS: usize = 1 << 20;

    pub(crate) fn new(bytes: usize) -> Self {
        Self(value(bytes + Self::OFFSETS))
    }

    pub(crate) fn get(&self, number: usize) -> Bytes {
        let offset = number.wrapping_mul(7_919) % Self::OFFSETS;
        self.0.slice(offset..offset + self.0.len() - Self::OFFSETS)
    }
}

/// Keys and values of shopping carts, as JSON of about 1 KiB.
pub(crate) fn documents(count: u32) -> impl Iterator<Item = (String, String)> {
    let mut random = generator();
    let item = |_| {
        let sku = random() % 1_000_000;
        let quantity = 1 + random() % 4;
        let price = random() % 9999;
        format!(
            r#"{{"sku": "SKU-{sku:06}", "quantity": {quantity}, "price_cents": {price}, "currency": "EUR"}}"#
        )
    };
    let items: Vec<String> = (0..DISTINCT_ITEMS).map(item).collect();
    (0..count).map(move |user| {
        let choose = |_| items.get((random() >> 32) as usize % DISTINCT_ITEMS).map(String::as_str);
        let chosen: Vec<&str> = (0..ITEMS_PER_DOCUMENT).filter_map(choose).collect();
        (format!("cart:{user}"), format!(r#"{{"user": {user}, "items": [{}]}}"#, chosen.join(", ")))
    })
}

/// Writes documents for `dynamo-ctl import`, and syncs them so that writeback does not disturb a measurement.
pub(crate) fn write_documents(path: &Path, prefix: &str, count: u32) -> Result<(), BoxError> {
    let mut file = BufWriter::new(File::create(path)?);
    for (key, value) in documents(count) {
        writeln!(file, "{}", serde_json::json!({ "key": format!("{prefix}{key}"), "value": value }))?;
    }
    Ok(file.into_inner()?.sync_all()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_json_of_about_1_kib() {
        for (_, value) in documents(100) {
            assert!((1000..1060).contains(&value.len()), "{value}");
            serde_json::from_str::<serde_json::Value>(&value).unwrap();
        }
    }
}
