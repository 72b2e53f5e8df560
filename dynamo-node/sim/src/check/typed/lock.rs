//! Checks a lock that every site tries to take, while its bucket's local conditions are turned on and off.

use dynamo_types::wire::update::Output;

use super::{Finding, Limits};
use crate::check::Check;
use crate::coverage::Coverage;
use crate::typed::{Entry, Response};
use crate::world::exemptions::local_conditions;

pub(super) fn check(entries: &[Entry], limits: &Limits, coverage: &mut Coverage) -> Finding {
    let has_won = |(_, entry): &(usize, &Entry)| matches!(&entry.response, Response::Updated(results) if *results == [Ok(Output::Flag(true))]);
    let winners = || entries.iter().enumerate().filter(has_won);
    coverage.add(
        "lock granted with local conditions",
        winners().filter(|(_, entry)| entry.may_be_local).count() as u64,
    );
    let mut pairs = winners()
        .flat_map(|one| winners().filter(move |other| other.0 > one.0).map(move |other| (one, other)));
    pairs.find_map(|((one, first), (other, second))| {
        // Consensus reads a majority of every site.
        let site = if first.may_be_local && second.may_be_local { second.site } else { first.site };
        let is_local = first.may_be_local || second.may_be_local;
        let has_lost_copies = limits.losses.copies(first.began_us, first.ended_us.max(second.ended_us)) > 0;
        let is_excluded = !(local_conditions::may_both_succeed(first, second)
            || (is_local && has_lost_copies))
            || limits.precedes(first, &Entry { site, ..second.clone() });
        is_excluded.then(|| {
            (Check::Linearizable, second.ended_us, format!("requests {one} and {other} both got the lock"))
        })
    })
}
