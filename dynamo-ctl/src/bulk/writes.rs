//! Turns a decision into writes: their order, their timestamps, and which of them replace what was read. Pure.

use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::rpc::Origin;

use crate::bulk::policy::LineOutcome;
use crate::dump::sibling::ImportSibling;

/// The command that writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Import,
    /// An import of the siblings that `conflict resolve` saved.
    Undo,
    Restore {
        /// Restore siblings even under last-writer-wins: a bucket keeps those that predate its change of policy.
        keeps_siblings: bool,
    },
}

/// One request.
#[derive(Debug)]
pub(crate) struct Write<'a> {
    pub(crate) version: &'a ImportSibling,
    /// Whether it carries the context of the read.
    pub(crate) replaces: bool,
    /// `None` for an ordinary write with the current timestamp.
    pub(crate) origin: Option<Origin>,
}

/// The state of a key that determines how it is written.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Target {
    pub(crate) purpose: Purpose,
    pub(crate) outcome: LineOutcome,
    /// Whether the command may replace other values.
    pub(crate) overwrites: bool,
    pub(crate) policy: ConflictPolicy,
    /// Whether the versions replace what was read.
    pub(crate) in_place: bool,
    /// Whether the key was ever written.
    pub(crate) has_history: bool,
    /// The time just before the read.
    pub(crate) read_ms: u64,
}

impl Target {
    /// The writes for the versions with these indexes.
    pub(crate) fn writes<'a>(self, versions: &'a [ImportSibling], indexes: &[usize]) -> Vec<Write<'a>> {
        let policy = if versions.len() > 1 { ConflictPolicy::Siblings } else { self.policy };
        // A write is stamped above what it replaces. If only the newest sibling replaces a deletion, the others keep their times,
        // by which the next run recognises an interrupted restore.
        let only_last_replaces = self.purpose == Purpose::Undo
            || (self.purpose != Purpose::Import && self.outcome == LineOutcome::Written && self.has_history);
        let write = |index: &usize| {
            let version = versions.get(*index)?;
            let replaces = self.in_place && (!only_last_replaces || indexes.last() == Some(index));
            Some(Write { version, replaces, origin: self.origin(version, policy) })
        };
        let mut writes: Vec<_> = indexes.iter().filter_map(write).collect();
        // Start with a value. A key with only a deletion looks deleted to the next run, and an ordinary put replaces it.
        let first_value = writes.iter().position(|write| write.version.value.is_some());
        if let Some(leading) = first_value.and_then(|first| writes.get_mut(..=first)) {
            leading.rotate_right(1);
        }
        writes
    }

    fn origin(self, version: &ImportSibling, policy: ConflictPolicy) -> Option<Origin> {
        // `import --update` and `--siblings` ask for a new write. An update must also win against a value that its read missed.
        let must_win = self.overwrites && policy == ConflictPolicy::Lww;
        if self.purpose == Purpose::Import
            && (must_win || matches!(self.outcome, LineOutcome::Replaced | LineOutcome::Added))
        {
            return None;
        }
        // Under last-writer-wins, the node dates a recent time back further to allow for clock skew.
        let mut origin = Origin::new(version.written_ms.unwrap_or(u64::MAX).min(self.read_ms), policy);
        origin.circumstances = version.conditions;
        Some(origin)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RESTORE: Target = Target {
        purpose: Purpose::Restore { keeps_siblings: true },
        outcome: LineOutcome::Written,
        overwrites: true,
        policy: ConflictPolicy::Lww,
        in_place: true,
        has_history: true,
        read_ms: 100_000,
    };

    fn version(value: Option<&'static str>, written_ms: Option<u64>) -> ImportSibling {
        ImportSibling {
            value: value.map(Into::into),
            collection: None,
            expires_ms: None,
            written_ms,
            conditions: None,
            ancestor: None,
        }
    }

    #[test]
    fn a_value_is_dated_before_the_read_whatever_the_input_says() {
        for (written_ms, expected) in [(Some(7), 7), (None, 100_000), (Some(900_000), 100_000)] {
            let origin = RESTORE.writes(&[version(Some("a"), written_ms)], &[0])[0].origin;
            assert_eq!(origin, Some(Origin::new(expected, ConflictPolicy::Lww)));
        }
    }

    #[test]
    fn an_import_that_updates_is_a_new_write_even_if_the_key_looked_absent() {
        let update = Target { purpose: Purpose::Import, ..RESTORE };
        assert_eq!(update.writes(&[version(Some("a"), Some(7))], &[0])[0].origin, None);
    }

    #[test]
    fn a_value_goes_first_and_only_the_newest_sibling_replaces_a_deletion() {
        let versions = [version(None, Some(1)), version(Some("a"), Some(2)), version(Some("b"), Some(3))];
        let writes = RESTORE.writes(&versions, &[0, 1, 2]);
        let writes: Vec<_> = writes.iter().map(|write| (write.origin.unwrap(), write.replaces)).collect();
        let at = |wall_ms| Origin::new(wall_ms, ConflictPolicy::Siblings);
        assert_eq!(writes, [(at(2), false), (at(1), false), (at(3), true)]);
    }
}
