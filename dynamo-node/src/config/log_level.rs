//! Parses log levels.

use tracing_subscriber::EnvFilter;

/// The valid level names.
const LEVELS: [&str; 6] = ["error", "warn", "info", "debug", "trace", "off"];

/// An invalid log filter.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid log level `{text}`: {reason}")]
pub struct InvalidLevel {
    pub text: String,
    pub reason: String,
}

/// Parses a level or a list of directives.
pub(crate) fn filter(text: &str) -> Result<EnvFilter, InvalidLevel> {
    let invalid = |reason: String| InvalidLevel { text: text.to_owned(), reason };
    // `EnvFilter` would treat an unknown bare word as a target name, and silence everything else.
    let is_bare_word = |directive: &&str| !directive.contains(['=', '[']);
    for word in text.split(',').map(str::trim).filter(is_bare_word) {
        if !LEVELS.iter().any(|level| level.eq_ignore_ascii_case(word)) {
            return Err(invalid(format!("`{word}` is not one of {}", LEVELS.join(", "))));
        }
    }
    EnvFilter::try_new(text).map_err(|error| invalid(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_rejects_unknown_bare_words() {
        for good in ["info", "WARN", "off", "info,dynamo_node=debug", "warn,dynamo_node::peers=trace"] {
            assert!(filter(good).is_ok(), "{good}");
        }
        for bad in ["", "loud", "info,dynamo_node", "dynamo_node=loud"] {
            assert!(filter(bad).is_err(), "{bad}");
        }
    }
}
