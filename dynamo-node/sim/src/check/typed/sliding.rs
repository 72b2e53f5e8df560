//! Checks a session whose TTL each request renews, in whichever site its user is.

use dynamo_types::wire::update::Contents;

use super::step::Step;
use super::{Finding, Limits};
use crate::check::Check;
use crate::coverage::Coverage;
use crate::typed::Entry;

/// Until the deadline of a renewal, the key keeps that deadline or a later one, and all that the renewal saw.
pub(super) fn check(entries: &[Entry], limits: &Limits, coverage: &mut Coverage) -> Finding {
    let steps: Vec<Step<'_>> =
        entries.iter().enumerate().map(|(at, entry)| Step::of(at, entry, entries)).collect();
    let mut pairs = steps.iter().flat_map(|read| steps.iter().map(move |renewal| (renewal, read)));
    pairs.find_map(|(renewal, read)| {
        let found = read.found.as_ref()?;
        let ended_us = read.entry.ended_us;
        let deadline = renewal.deadline.filter(|at| {
            !at.may_have_passed(ended_us) && limits.must_be_visible(renewal.entry, read.entry)
        })?;
        coverage.count("renewed key checked");
        let mut kept = renewal.view.iter().flat_map(|view| view.keys()).chain(&renewal.added);
        let what = match (kept.find(|&&name| !read.shows(name)), found) {
            (Some(name), _) => format!("lacks {name}"),
            (_, Contents::Value(_, Some(at_ms)) | Contents::Collection(_, Some(at_ms)))
                if at_ms.saturating_add(limits.skew_ms) < deadline.earliest_ms =>
            {
                format!("expires {} ms early", deadline.earliest_ms - at_ms)
            }
            _ => return None,
        };
        Some((
            Check::Renewal,
            ended_us,
            format!("request {} renewed the key, and for request {} it {what}", renewal.marker, read.marker),
        ))
    })
}
