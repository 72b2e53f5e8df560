//! Says in sentences why a key has siblings.

use std::collections::BTreeMap;

use dynamo_types::wire::client::Got;
use dynamo_types::wire::conflict::Circumstances;

use super::list;
use crate::prelude::*;
use crate::schema::sibling::SiblingForm;

const TRUNCATED: &str =
    "as the key's vector clock was truncated. A sibling may be an old version that was already replaced.";

const APART: &str = "during a partition or outage, while some of the key's replicas were unreachable.";

const BLIND: &str = "without a context, by an import, a restore or a client that did not read first. \
                     `dynamo-ctl client list --sort siblings` names such clients.";

/// A sentence for each condition under which a sibling was written, in the order of `Cause::of`, and one for their zones.
pub(super) fn describe(got: &Got, forms: &[SiblingForm]) -> String {
    let written = |holds: fn(Circumstances) -> bool, how: &str| {
        let numbers: Vec<usize> =
            forms.iter().filter(|form| holds(form.circumstances)).map(|form| form.sibling).collect();
        let verb = if numbers.len() == 1 { "was" } else { "were" };
        (!numbers.is_empty()).then(|| format!("{} {verb} written {how}", list(numbers)))
    };
    let conditions = [
        written(|how| how.truncated, TRUNCATED),
        written(|how| how.apart, APART),
        written(|how| how.blind, BLIND),
    ];
    let mut sentences: Vec<String> = conditions.into_iter().flatten().collect();
    if sentences.is_empty() {
        let what = match &got.ancestors[..] {
            [only] => format!("the version of {}", format_timestamp(only.wall_ms)),
            _ => "the key".to_owned(),
        };
        sentences.push(format!("{} clients changed {what} without seeing each other's write.", forms.len()));
    }
    sentences.extend(zones(forms));
    sentences.join(" ")
}

fn zones(forms: &[SiblingForm]) -> Option<String> {
    let mut zones: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for form in forms {
        if let Some(zone) = &form.zone {
            zones.entry(zone).or_default().push(form.sibling);
        }
    }
    let clauses: Vec<_> =
        zones.into_iter().map(|(zone, numbers)| format!("{} in zone {zone}", list(numbers))).collect();
    (!clauses.is_empty()).then(|| format!("Clients wrote {}.", clauses.join(", and ")))
}
