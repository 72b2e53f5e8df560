//! The warning about a counter that has grown with the restarts of nodes.

use dynamo_client::DataType;
use dynamo_types::shell::quoted;
use dynamo_types::wire::client::Got;
use dynamo_types::wire::inspect::COUNTER_TOTALS_WARNING;

use crate::prelude::*;
use crate::text::KeyEncoding;

/// A read does not return the totals, but each of them has an entry in the clock.
pub(crate) fn warn_of_read(output: &mut Output, bucket: &Name, key: &Key, got: &Got) {
    if DataType::of(got) == Some(DataType::Counter) {
        warn(output, bucket, key, got.clock.len());
    }
}

pub(crate) fn warn(output: &mut Output, bucket: &Name, key: &Key, totals: usize) {
    if totals < COUNTER_TOTALS_WARNING {
        return;
    }
    let hex = KeyEncoding::Hex.encode(key.as_bytes());
    let argument = match str::from_utf8(key.as_bytes()) {
        Ok(text) if !text.contains(char::is_control) && !text.starts_with('-') => quoted(text),
        _ => format!("--key-encoding hex {}", String::from_utf8_lossy(&hex)),
    };
    output.note(&format!(
        "the counter has up to {totals} per-node totals, and every update copies them all; fold them with \
         `dynamo-ctl counter compact -b {bucket} {argument}`"
    ));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::tests::captured;

    #[test]
    fn a_counter_with_many_totals_gets_the_command_that_compacts_it() {
        let warning = |key: &'static str, totals| {
            let (mut output, _, err) = captured(None, false);
            warn(&mut output, &"shop".parse().unwrap(), &Key::new(key).unwrap(), totals);
            err.text()
        };
        assert_eq!(warning("views", COUNTER_TOTALS_WARNING - 1), "");
        for (key, argument) in [("page views", "'page views'"), ("a\n", "--key-encoding hex 610a")] {
            let message = warning(key, COUNTER_TOTALS_WARNING);
            assert!(
                message.ends_with(&format!("`dynamo-ctl counter compact -b shop {argument}`\n")),
                "{message}"
            );
        }
    }
}
