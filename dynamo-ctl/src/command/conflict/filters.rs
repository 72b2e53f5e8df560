//! The options that select conflicts.

use dynamo_types::wire::conflict::{CONFLICTS_PAGE_MAX, ConflictNote, ConflictsAsked};

use crate::prelude::*;
use crate::text::KeyEncoding;
use crate::units::duration;

/// The fewest siblings that make a conflict.
const SIBLINGS_MIN: u32 = 2;

/// Conflict filters.
#[derive(Debug, Clone, Args)]
pub(crate) struct Filters {
    /// Only keys with this prefix.
    #[arg(long, value_name = "PREFIX", default_value = "", hide_default_value = true)]
    pub(crate) prefix: OsString,
    /// Only keys that have had siblings for at least this long.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) older_than: Option<Duration>,
    /// Only keys that have had siblings for less than this.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) newer_than: Option<Duration>,
    /// Only keys with at least this many siblings, including tombstones.
    #[arg(long, value_name = "COUNT", default_value_t = SIBLINGS_MIN, value_parser = clap::value_parser!(u32).range(2..))]
    pub(crate) siblings_min: u32,
    /// Encoding of keys in arguments and output.
    #[arg(long, value_name = "ENCODING", default_value = "utf8")]
    pub(crate) key_encoding: KeyEncoding,
}

impl Filters {
    /// Builds the query to send to the nodes.
    pub(crate) fn query(&self, bucket: Option<BucketId>, now_ms: u64) -> Result<ConflictsAsked, Problem> {
        let invalid = |invalid| Problem::usage("invalid prefix").because(invalid);
        let prefix = self.key_encoding.decode(&self.prefix).map_err(invalid)?;
        let ago = |duration: Duration| now_ms.saturating_sub(in_ms(duration));
        Ok(ConflictsAsked {
            bucket,
            prefix: prefix.to_vec(),
            siblings_min: self.siblings_min,
            since_ms: self.newer_than.map(ago),
            until_ms: self.older_than.map(ago),
            after: None,
            limit: CONFLICTS_PAGE_MAX,
        })
    }

    /// Drops the filters on age and sibling count, which change over a conflict's lifetime.
    pub(crate) fn without_volatile_filters(&self) -> Self {
        Self { older_than: None, newer_than: None, siblings_min: SIBLINGS_MIN, ..self.clone() }
    }

    /// Whether a conflict currently matches the filters on age and sibling count.
    pub(crate) fn matches(&self, note: &ConflictNote, now_ms: u64) -> bool {
        let age_ms = now_ms.saturating_sub(note.since_ms);
        note.siblings >= self.siblings_min
            && self.older_than.is_none_or(|least| age_ms >= in_ms(least))
            && self.newer_than.is_none_or(|most| age_ms <= in_ms(most))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn age_filters_become_timestamps() {
        let conditions = Filters {
            prefix: "cart:".into(),
            older_than: Some(Duration::from_secs(10)),
            newer_than: None,
            siblings_min: 3,
            key_encoding: KeyEncoding::Utf8,
        };
        let query = conditions.query(None, 60_000).unwrap();
        assert_eq!((query.until_ms, query.since_ms, query.siblings_min), (Some(50_000), None, 3));
        assert_eq!(query.prefix, b"cart:");
        let long = Filters { newer_than: Some(Duration::MAX), ..conditions.clone() };
        assert_eq!(long.query(None, 60_000).unwrap().since_ms, Some(0));
        let invalid = Filters { key_encoding: KeyEncoding::Hex, ..conditions };
        assert_eq!(invalid.query(None, 0).unwrap_err().exit.code(), 2);
    }
}
