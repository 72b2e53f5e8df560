//! Explains late and failed requests by comparison, for `doctor`, `latency` and `dynamo-top`.
//!
//! It asks how a [node differs from its peers](nodes), and what the troubled [requests](requests) have in common that
//! the others do not. It has no rule for any one incident, and says nothing unless something stands out.

pub mod nodes;
mod requests;
#[cfg(test)]
pub(crate) mod tests;

use std::fmt;

use dynamo_types::id::Name;
use dynamo_types::shell::printable;
use dynamo_types::wire::cluster::NodeView;
use dynamo_types::wire::observed::evidence::{Ending, Evidence};
use dynamo_types::wire::service::{Outcomes, ServiceReport};

use self::nodes::{Comparison, Figure};
use self::requests::{Request, Resource, User};
use crate::format::ms;
use crate::verdict::CALM_MS;

/// Fewer troubled requests have something in common by chance.
const SAMPLES_MIN: usize = 5;

/// One node's part in a comparison.
#[derive(Debug, Clone, Copy)]
pub struct Witness<'a> {
    pub name: &'a Name,
    pub zone: Option<&'a Name>,
    pub evidence: &'a Evidence,
}

/// The witnesses for the responses of some members.
pub fn witnesses<'a>(reports: &'a [(&NodeView, Evidence)]) -> Vec<Witness<'a>> {
    let witness = |(node, evidence): &'a (&NodeView, Evidence)| Witness {
        name: &node.name,
        zone: Some(&node.zone),
        evidence,
    };
    reports.iter().map(witness).collect()
}

/// Why requests are late or fail. It displays as one sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Explanation {
    /// For example `3.1% of writes are late`.
    pub effect: String,
    pub cause: Cause,
}

/// What stands out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// Details follow in parentheses or after a semicolon, so that a narrow screen can leave them out.
    pub text: String,
    /// The arguments of the `dynamo-ctl` command that shows more.
    pub command: String,
    /// The node that is at fault, if one is.
    pub node: Option<String>,
    pub advice: &'static str,
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.effect, self.cause.text)
    }
}

/// Why requests are late now.
pub fn lateness(witnesses: &[Witness<'_>]) -> Option<Explanation> {
    let all = requests::of(witnesses, u64::MAX);
    let late = troubled(&all, Ending::Late)?;
    // A load that has ended delays nobody now.
    let present = requests::of(witnesses, CALM_MS);
    let user = requests::costly_user(&present);
    let delay_us =
        nodes::usual(witnesses, Figure::SchedulingDelay).filter(|us| *us >= Figure::SchedulingDelay.floor());
    // Idle nodes wait for a CPU because of other programs.
    let is_saturated =
        delay_us.is_some() && nodes::usual(witnesses, Figure::Cpu) >= Some(Figure::Cpu.floor());
    let node = suspect(witnesses, &late, delay_us.is_some())
        .filter(|node| !user.as_ref().is_some_and(|user| user.is_on(node.name)));
    let cause = node
        .and_then(|node| node.cause())
        .or_else(|| user.or_else(|| requests::flood(&present, is_saturated)).map(|user| user.cause()))
        .or_else(|| common_cause(&all, &late, delay_us))?;
    Some(Explanation { effect: effect(witnesses, |outcomes| outcomes.late, "are late")?, cause })
}

/// Describes the few requests that take most of a resource now, if there are such.
pub(crate) fn costly_requests(witnesses: &[Witness<'_>]) -> Option<String> {
    requests::costly_user(&requests::of(witnesses, CALM_MS)).map(|user| user.cause().text)
}

/// Why requests fail now.
pub fn failure(witnesses: &[Witness<'_>]) -> Option<Explanation> {
    let all = requests::of(witnesses, u64::MAX);
    let failed = troubled(&all, Ending::Failed)?;
    let others: Vec<_> = all.iter().filter(|request| request.ending() != Ending::Failed).copied().collect();
    let text = printable(&format!("they are {}", requests::in_common(&failed, &others)?));
    let effect = effect(witnesses, |outcomes| outcomes.failed, "fail");
    Some(Explanation {
        // An error that describes the key, such as a wrong type, misses no target.
        effect: effect.unwrap_or_else(|| "requests get errors".to_owned()),
        cause: Cause { text, command: "client errors".to_owned(), node: None, advice: "" },
    })
}

/// The requests with this ending, if there are enough and they go on.
fn troubled<'a>(all: &[Request<'a>], ending: Ending) -> Option<Vec<Request<'a>>> {
    let troubled: Vec<_> = all.iter().filter(|request| request.ending() == ending).copied().collect();
    let is_current = troubled.iter().any(|request| request.age_ms() < CALM_MS);
    (is_current && troubled.len() >= SAMPLES_MIN).then_some(troubled)
}

/// The share of reads or of writes that missed the target, whichever is greater.
fn effect(witnesses: &[Witness<'_>], missed: fn(&Outcomes) -> u64, verb: &str) -> Option<String> {
    let mut service = ServiceReport::default();
    witnesses.iter().for_each(|witness| service.absorb(&witness.evidence.service));
    let permille =
        |outcomes: &Outcomes| missed(outcomes).saturating_mul(1_000).div_ceil(outcomes.count().max(1));
    let kinds = [("reads", permille(&service.reads)), ("writes", permille(&service.writes))];
    let (kind, permille) = kinds.into_iter().max_by_key(|(_, permille)| *permille)?;
    match permille {
        0 => None,
        1..100 => Some(format!("{}.{}% of {kind} {verb}", permille / 10, permille % 10)),
        _ => Some(format!("{}% of {kind} {verb}", permille / 10)),
    }
}

/// The node that more late requests passed through than through any other, if it differs from its peers.
fn suspect<'a>(witnesses: &[Witness<'a>], late: &[Request<'_>], is_starved: bool) -> Option<Comparison<'a>> {
    let shares: Vec<_> =
        witnesses.iter().map(|node| (requests::share_through(late, node.name), node)).collect();
    let most = shares.iter().map(|(percent, _)| *percent).max().filter(|percent| *percent >= 50)?;
    let mut suspects = shares
        .iter()
        .filter(|(percent, _)| *percent == most)
        .map(|(_, node)| Comparison::of(**node, witnesses));
    // While most nodes lack CPU time, any of them may stall or sync late by chance.
    let is_telling = |figure| !is_starved || matches!(figure, Figure::SchedulingDelay | Figure::Cpu);
    suspects.find(|node| node.culprit().is_some_and(|culprit| is_telling(culprit.figure)))
}

/// What the late requests share, if no node and no user of a resource stands out. `delay_us` is the scheduling delay
/// of most nodes, if that is high.
fn common_cause(all: &[Request<'_>], late: &[Request<'_>], delay_us: Option<u64>) -> Option<Cause> {
    let timely: Vec<_> = all.iter().filter(|request| request.ending() == Ending::Timely).copied().collect();
    let kind = requests::in_common(late, &timely).map(|kind| format!("they are {kind}"));
    let wait = match delay_us {
        Some(us) => Some(format!("most nodes wait {} for a CPU", ms(u32::try_from(us).unwrap_or(u32::MAX)))),
        None => requests::longest_phase(late),
    };
    let clauses: Vec<String> = kind.into_iter().chain(wait).collect();
    let text = printable(&clauses.join("; "));
    (!text.is_empty()).then(|| Cause {
        text,
        command: "slowlog --since 1m".to_owned(),
        node: None,
        advice: "",
    })
}

impl User<'_> {
    fn cause(&self) -> Cause {
        let advice = match self.resource {
            Resource::Bytes => "split, compress or cache the values, or send these requests less often",
            Resource::Work => {
                "send these requests less often, or limit their token with `token set NAME --rate`"
            }
        };
        Cause { text: printable(&self.to_string()), command: "client list".to_owned(), node: None, advice }
    }
}
