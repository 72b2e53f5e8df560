//! Says in sentences why a key has siblings.

use dynamo_types::wire::client::Sibling;
use dynamo_types::wire::conflict::Circumstances;

use super::list;

/// A sentence for each condition under which a sibling was written, in the order of `Cause::of`.
pub(super) fn sentences(siblings: &[Sibling]) -> Vec<String> {
    let written = |holds: fn(Circumstances) -> bool, how: &str| {
        let numbered = (1..).zip(siblings).filter(|(_, sibling)| holds(sibling.circumstances));
        let numbers: Vec<usize> = numbered.map(|(number, _)| number).collect();
        let verb = if numbers.len() == 1 { "was" } else { "were" };
        (!numbers.is_empty()).then(|| format!("{} {verb} written {how}", list(numbers)))
    };
    let sentences: Vec<String> = [
        written(|how| how.truncated, TRUNCATED),
        written(|how| how.apart, APART),
        written(|how| how.blind, BLIND),
    ]
    .into_iter()
    .flatten()
    .collect();
    if sentences.is_empty() { vec![CONCURRENT.to_owned()] } else { sentences }
}

const TRUNCATED: &str =
    "as the key's vector clock was truncated. A sibling may be an old version that was already replaced.";

const APART: &str =
    "while some of the key's replicas were unreachable, so one writer may have been unable to see the other.";

const BLIND: &str = "without a context, and such a write replaces nothing. A client wrote without reading first, \
                     or the siblings were imported or restored from a backup.";

const CONCURRENT: &str = "Each client read the key and wrote it back, without having seen the other's write. \
                          This is normal: applications merge the siblings when they next read.";
