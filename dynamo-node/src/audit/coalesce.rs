//! Coalesces repeated refusals and mass deletions, so that a client cannot fill the disk through the audit log.
//!
//! The first refusal of each kind is written at once. Repeats are counted and written as one line at the end
//! of the window. The number of kinds per window is limited too.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use dynamo_types::id::Name;

use super::{Event, Refusal, events};

/// How long repeats are counted before they are written.
pub(super) const WINDOW: Duration = Duration::from_mins(5);

/// Distinct kinds per window. A window writes at most twice as many lines, plus one.
pub(super) const KINDS_MAX: usize = 32;

/// Mass deletions per credential, bucket and window that are written individually.
const DELETIONS_MAX: u64 = 30;

/// Refusals of one kind: of the same caller (whatever its port), for the same reason.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Kind {
    known: Option<(String, String)>,
    from: IpAddr,
    what: String,
    reason: String,
}

/// The refusals counted in the current window.
#[derive(Debug, Default)]
pub(super) struct Coalescer {
    since: Option<Instant>,
    /// The first refusal of each kind, and the number of repeats.
    kinds: BTreeMap<Kind, (Refusal, u64)>,
    others: u64,
    /// Mass deletions by credential and bucket.
    deletions: BTreeMap<(Option<String>, Name), u64>,
}

impl Coalescer {
    /// Counts a refusal. Returns an event if it is the first of its kind.
    pub(super) fn note(&mut self, refusal: Refusal, now: Instant) -> Option<Event> {
        self.since.get_or_insert(now);
        let kind = Kind {
            known: refusal.caller.known.clone(),
            from: refusal.caller.from.ip(),
            what: refusal.what.clone(),
            reason: refusal.reason.clone(),
        };
        if let Some((_, more)) = self.kinds.get_mut(&kind) {
            *more += 1;
            return None;
        }
        if self.kinds.len() >= KINDS_MAX {
            self.others += 1;
            return None;
        }
        self.kinds.insert(kind, (refusal.clone(), 0));
        let from = refusal.caller.from.to_string();
        Some(events::refused(refusal, from, None))
    }

    /// Counts a mass deletion. Returns whether it is to be written individually.
    pub(super) fn note_deletion(&mut self, who: Option<String>, bucket: Name, now: Instant) -> bool {
        self.since.get_or_insert(now);
        let count = self.deletions.entry((who, bucket)).or_default();
        *count += 1;
        *count <= DELETIONS_MAX
    }

    /// Counts refusals whose details were dropped.
    pub(super) fn note_others(&mut self, count: u64, now: Instant) {
        if count > 0 {
            self.since.get_or_insert(now);
            self.others += count;
        }
    }

    /// The end of the current window, if one is open.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.since.map(|since| since + WINDOW)
    }

    /// Returns the counts if the window has ended. The next refusal opens a new one.
    pub(super) fn due(&mut self, now: Instant) -> Vec<Event> {
        if self.deadline().is_some_and(|deadline| now >= deadline) { self.flush() } else { Vec::new() }
    }

    /// Ends the window and returns its counts.
    pub(super) fn flush(&mut self) -> Vec<Event> {
        let Self { kinds, others, deletions, .. } = std::mem::take(self);
        let counted = kinds.into_iter().filter(|(_, (_, more))| *more > 0);
        let lines = counted.map(|(kind, (refusal, more))| {
            // The source port differs between repeats.
            events::refused(refusal, kind.from.to_string(), Some(more))
        });
        let frequent = deletions.into_iter().filter(|(_, count)| *count > DELETIONS_MAX);
        let deletions =
            frequent.map(|((who, bucket), count)| events::deleted_often(who, &bucket, count - DELETIONS_MAX));
        lines.chain(deletions).chain((others > 0).then(|| events::refused_many(others))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::Caller;
    use super::*;

    fn refusal(port: u16, reason: &str) -> Refusal {
        Refusal {
            caller: Caller { known: None, from: ([127, 0, 0, 1], port).into() },
            what: "connect".into(),
            code: "not-admitted".into(),
            reason: reason.into(),
        }
    }

    #[test]
    fn repeated_refusals_are_coalesced() {
        let mut coalescer = Coalescer::default();
        let now = Instant::now();
        assert_eq!(coalescer.deadline(), None);
        let first = coalescer.note(refusal(1, "expired"), now).unwrap();
        assert_eq!((first.from.as_deref(), first.times), (Some("127.0.0.1:1"), None));
        assert!((2..100).all(|port| coalescer.note(refusal(port, "expired"), now).is_none()));
        assert!(coalescer.note(refusal(2, "role"), now).is_some());
        assert_eq!(coalescer.due(now), []);
        let lines = coalescer.due(now + WINDOW);
        assert_eq!(lines.len(), 1, "{lines:?}");
        assert_eq!((lines[0].from.as_deref(), lines[0].times), (Some("127.0.0.1"), Some(98)));
        assert_eq!(coalescer.deadline(), None);
        assert!(coalescer.note(refusal(1, "expired"), now + WINDOW).is_some(), "a new window begins");
    }

    #[test]
    fn frequent_deletions_are_counted_and_hide_no_others() {
        let mut coalescer = Coalescer::default();
        let now = Instant::now();
        let mut note =
            |who: &str, bucket: &str| coalescer.note_deletion(Some(who.into()), bucket.parse().unwrap(), now);
        assert_eq!((0..100).filter(|_| note("tests", "redis-0")).count() as u64, DELETIONS_MAX);
        assert!(note("tests", "redis-1") && note("shop", "redis-0"));
        let counted: Vec<_> =
            coalescer.due(now + WINDOW).into_iter().map(|line| (line.who, line.times)).collect();
        assert_eq!(counted, [(Some("tests".into()), Some(100 - DELETIONS_MAX))]);
    }

    #[test]
    fn distinct_refusals_are_bounded_but_all_counted() {
        let mut coalescer = Coalescer::default();
        let now = Instant::now();
        let immediate = (0..10_000).filter_map(|n| coalescer.note(refusal(1, &n.to_string()), now)).count();
        coalescer.note_others(5, now);
        let lines = coalescer.due(now + WINDOW);
        assert_eq!((immediate, lines.len()), (KINDS_MAX, 1));
        assert_eq!(lines[0].times, Some(10_005 - KINDS_MAX as u64));
    }
}
