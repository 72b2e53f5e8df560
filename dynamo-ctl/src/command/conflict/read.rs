//! Reads the siblings of a key, and which replicas have each.

use std::collections::BTreeMap;

use dynamo_client::{Client, GetOptions};
use dynamo_ops::trace;
use dynamo_types::wire::client::{ClockEntry, Got};
use dynamo_types::wire::trace::{Trace, TraceEvent, TraceStep, TracedAnswer};

use crate::cluster::conflicts::not_found_hint;
use crate::data::read::not_found;
use crate::prelude::*;
use crate::schema::sibling::SiblingForm;

/// The dots of the siblings that each replica holds.
pub(super) type Holdings = BTreeMap<NodeId, Vec<(u64, u64)>>;

/// The result of reading a key.
pub(super) struct TracedRead {
    pub(super) got: Got,
    /// `None` if the read could not be traced.
    pub(super) holdings: Option<Holdings>,
}

/// Reads a key with tracing, to learn which replica holds each sibling. Falls back to a plain read.
pub(super) async fn traced(
    client: &Client,
    bucket: &Name,
    key: &Key,
    options: &GetOptions,
    output: &mut Output,
) -> Result<TracedRead, Problem> {
    let why = match trace::get(client, bucket, key, options).await {
        Ok(Trace { result: Ok(TracedAnswer::Got(got)), events, .. }) => {
            return Ok(TracedRead { got, holdings: Some(holdings(&events)) });
        }
        Ok(Trace { result: Err(failure), .. }) => failure.to_string(),
        Ok(_) => "the trace belongs to another request".to_owned(),
        Err(error) => error.to_string(),
    };
    let got = client.get_any(bucket, key, options).await?;
    output.note(&format!("cannot determine which replicas have each sibling: {why}"));
    Ok(TracedRead { got, holdings: None })
}

/// The error for a key that has no value. It names the bucket in which the key has siblings, if there is one.
pub(super) async fn missing(app: &mut App, bucket: &Name, key: &Key) -> Problem {
    Problem { hint: not_found_hint(app, bucket, key).await, ..not_found(key, bucket) }
}

/// Extracts each replica's dots from a trace. If a replica responded twice, its last response wins.
fn holdings(events: &[TraceEvent]) -> Holdings {
    let answered = events.iter().filter_map(|event| match &event.step {
        TraceStep::Answered { dots, .. } => Some((event.node, dots.iter().map(dot).collect())),
        _ => None,
    });
    answered.collect()
}

fn dot(entry: &ClockEntry) -> (u64, u64) {
    (entry.actor, entry.counter)
}

impl TracedRead {
    /// Converts the siblings to output rows.
    pub(super) fn forms(&self, map: &ClusterMap) -> Vec<SiblingForm> {
        let mut forms = SiblingForm::all(&self.got.siblings, map);
        if let Some(holdings) = &self.holdings {
            for (form, sibling) in forms.iter_mut().zip(&self.got.siblings) {
                let held = holdings.iter().filter(|(_, dots)| dots.contains(&dot(&sibling.dot)));
                let mut nodes: Vec<String> = held.map(|(node, _)| map.name_of(*node)).collect();
                nodes.sort_unstable();
                form.nodes = Some(nodes);
            }
        }
        forms
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::siblings;

    #[test]
    fn siblings_are_attributed_to_replicas_by_dot() {
        let got = siblings::got(&[Some(b"milk"), Some(b"eggs")]);
        let answered = |node: u64, dots: &[ClockEntry]| TraceEvent {
            at_us: 10,
            node: NodeId(node),
            step: TraceStep::Answered {
                clock: got.clock.clone(),
                dots: dots.to_vec(),
                same: true,
                counts: true,
                note: None,
            },
        };
        let dots: Vec<ClockEntry> = got.siblings.iter().map(|sibling| sibling.dot.clone()).collect();
        let events = [answered(1, &dots), answered(2, &dots[..1]), answered(3, &[])];
        let forms = TracedRead { holdings: Some(holdings(&events)), got: got.clone() }
            .forms(&crate::schema::sample::map());
        assert_eq!(forms[0].nodes.as_deref().unwrap(), ["node-1", "node-2"]);
        assert_eq!(forms[1].nodes.as_deref().unwrap(), ["node-1"]);
        let unknown = TracedRead { holdings: None, got }.forms(&crate::schema::sample::map());
        assert_eq!(unknown[0].nodes, None);
    }
}
