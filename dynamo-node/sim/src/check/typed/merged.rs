//! Checks concurrent requests element by element: additions survive, and removed elements do not reappear.
//!
//! Causality comes from what each request returned and from overlapping quorums, never from the cluster's
//! clocks.

use super::step::Step;
use super::{Check, Deadline, Finding, Limits};
use crate::coverage::Coverage;
use crate::typed::Entry;

pub(super) fn check(entries: &[Entry], limits: &Limits, coverage: &mut Coverage) -> Vec<Finding> {
    let steps = entries.iter().enumerate().map(|(position, entry)| Step::of(position, entry, entries));
    let steps =
        steps.map(|step| Step { resets: step.resets || (step.takes && !limits.always_had_sites), ..step });
    let history = History { steps: steps.collect(), limits };
    let reads = || history.steps.iter().filter(|step| step.found.is_some());
    vec![
        reads().find_map(|read| history.miscounted(read)),
        reads().find_map(|read| history.lost(read, coverage)),
        reads().find_map(|read| history.returned(read, coverage)),
    ]
}

struct History<'a> {
    steps: Vec<Step<'a>>,
    limits: &'a Limits,
}

impl History<'_> {
    /// The other requests that began before this one ended.
    fn before(&self, read: &Step<'_>) -> impl Iterator<Item = &Step<'_>> {
        let marker = read.marker;
        let ended_us = read.entry.ended_us;
        self.steps.iter().filter(move |step| step.marker != marker && step.entry.began_us <= ended_us)
    }

    /// The requests that may have written an element that a read found.
    fn writers(
        &self,
        read: &Step<'_>,
        name: usize,
        writer: Option<usize>,
    ) -> impl Iterator<Item = &Step<'_>> {
        self.before(read).filter(move |step| {
            step.added.contains(&name) && writer.is_none_or(|writer| writer == step.marker)
        })
    }

    fn precedes(&self, write: &Step<'_>, later: &Step<'_>) -> bool {
        self.limits.precedes(write.entry, later.entry)
    }

    /// An increment that counts twice, or an element of a request that was refused or never made.
    fn miscounted(&self, read: &Step<'_>) -> Finding {
        let is_explained = read.view.as_ref().is_some_and(|view| {
            view.iter().all(|(&name, &writer)| self.writers(read, name, writer).next().is_some())
        });
        let message =
            || format!("no set of additions gives what request {} found: {:?}", read.marker, read.found);
        (!is_explained).then(|| (Check::AppliedOnce, read.entry.ended_us, message()))
    }

    /// An acknowledged addition that a read lacks, although nothing can have removed it.
    fn lost(&self, read: &Step<'_>, coverage: &mut Coverage) -> Finding {
        let view = read.view.as_ref()?;
        let required = self.before(read).filter(|add| self.limits.must_be_visible(add.entry, read.entry));
        let mut elements = required.flat_map(|add| add.added.iter().map(move |&name| (add, name)));
        elements.find_map(|(add, name)| {
            if self.may_be_gone(add, name, read) {
                return None;
            }
            let is_after_expiry = self.steps.iter().any(|expire| self.restarts_after(add, expire));
            let is_concurrent = |remove: &Step<'_>| {
                remove.removed.contains(&name) && remove.entry.ended_us > add.entry.began_us
            };
            coverage.count("addition checked for survival");
            coverage.add("addition after an expiry checked for survival", is_after_expiry.into());
            coverage.add("addition beat a concurrent removal", self.before(read).any(is_concurrent).into());
            let check = if is_after_expiry { Check::AfterExpiry } else { Check::AdditionSurvives };
            let message =
                || format!("request {} lacks {name} of request {}: {view:?}", read.marker, add.marker);
            (!view.contains_key(&name)).then(|| (check, read.entry.ended_us, message()))
        })
    }

    fn may_be_gone(&self, add: &Step<'_>, name: usize, read: &Step<'_>) -> bool {
        let read_us = read.entry.ended_us;
        self.before(read).any(|other| {
            // An addition is not promised to survive a reset that it has not seen.
            let is_reset = other.resets && other.marker != add.marker && !self.precedes(other, add);
            let is_due = |at: Deadline| {
                at.may_have_passed(read_us.saturating_add(self.limits.skew_ms * 1_000))
                    || self.limits.clock_jumped_us < read_us
            };
            let expires = other.deadline.is_some_and(is_due) && !self.restarts_after(add, other);
            let removes = other.removes_any || other.removed.contains(&name);
            is_reset || expires || (removes && self.may_have_seen(other, add, name))
        })
    }

    fn may_have_seen(&self, remove: &Step<'_>, add: &Step<'_>, name: usize) -> bool {
        remove.entry.ended_us > add.entry.began_us
            && (remove.view.is_none()
                || remove.shows(add.marker)
                || (name != add.marker && self.may_be_gone(add, add.marker, remove)))
    }

    /// Whether an addition must have found the key expired.
    fn restarts_after(&self, add: &Step<'_>, expire: &Step<'_>) -> bool {
        self.has_expired(expire, add) && self.precedes(expire, add)
    }

    /// Whether a request set a deadline that nothing can have changed, and that had passed when another began.
    fn has_expired(&self, expire: &Step<'_>, later: &Step<'_>) -> bool {
        let skewed = |at: Deadline| Deadline { latest_ms: at.latest_ms + self.limits.skew_ms, ..at };
        let Some(deadline) = expire.deadline.map(skewed).filter(|at| at.has_passed(later.entry.began_us))
        else {
            return false;
        };
        let keeps_it = |other: &Step<'_>| {
            let is_read = other.added.is_empty() && !other.may_take_away();
            let is_harmless = !other.may_take_away() || deadline.has_passed(other.entry.began_us);
            is_read || self.precedes(other, expire) || (self.precedes(expire, other) && is_harmless)
        };
        later.entry.ended_us < self.limits.clock_jumped_us
            && self.before(later).all(|other| other.marker == expire.marker || keeps_it(other))
    }

    /// An element that a read found, although every addition of it was seen and removed.
    fn returned(&self, read: &Step<'_>, coverage: &mut Coverage) -> Finding {
        for add in self.before(read) {
            for &name in &add.added {
                match self.remover(add, name, read) {
                    Some(step) if step.resets => {
                        coverage.count("element checked to stay away after a reset");
                    }
                    Some(step) if step.changes_ttl => coverage.count("element checked to stay expired"),
                    Some(_) => coverage.count("element checked to stay removed"),
                    None => {}
                }
            }
        }
        read.view.as_ref()?.iter().find_map(|(&name, &writer)| {
            let removers =
                self.writers(read, name, writer).map(|add| Some(self.remover(add, name, read)?.marker));
            let removers = removers.collect::<Option<Vec<_>>>().filter(|removers| !removers.is_empty())?;
            let message =
                format!("request {} found {name}, which requests {removers:?} removed", read.marker);
            Some((Check::StaysRemoved, read.entry.ended_us, message))
        })
    }

    /// A request that has removed an addition, and that the read must reflect.
    fn remover(&self, add: &Step<'_>, name: usize, read: &Step<'_>) -> Option<&Step<'_>> {
        self.before(read).filter(|other| self.limits.must_be_visible(other.entry, read.entry)).find(|other| {
            let replaces = other.resets || other.removed.contains(&name) || other.added.contains(&name);
            // A fast clock may have found the key expired, and the addition then has no TTL.
            let added_us = add.entry.ended_us.saturating_add(self.limits.skew_ms * 1_000);
            let is_earlier = |at: Deadline| !at.may_have_passed(added_us);
            let lives_under_ttl = other.marker == add.marker
                || self.has_seen(other, add)
                || (self.precedes(other, add) && other.deadline.is_some_and(is_earlier));
            (replaces && self.has_seen(other, add)) || (lives_under_ttl && self.has_expired(other, read))
        })
    }

    fn has_seen(&self, step: &Step<'_>, add: &Step<'_>) -> bool {
        // Until a put is acknowledged, its second round can write it again (rule P5).
        let is_settled = !add.is_plain_write() || add.entry.ended_us < step.entry.began_us;
        (step.shows(add.marker) && is_settled) || (step.is_plain_write() && self.precedes(add, step))
    }
}
