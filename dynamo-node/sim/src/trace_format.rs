//! Formats inputs and effects as short trace lines.

use dynamo_core::interface::effect::Effect;
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{AntiEntropyMessage, Body, Envelope};
use dynamo_core::store::{Found, Outcome, StoreOp, StoreQuery};

/// Longest text of one line, in characters.
const LINE_MAX: usize = 1_200;

pub(crate) fn of_input(input: &Input) -> String {
    match input {
        Input::Peer(envelope) => of_envelope("from", envelope.from, envelope),
        Input::Applied(ticket, Outcome::Query(Found::Sums(_))) => format!("{ticket:?} sums"),
        Input::Applied(ticket, Outcome::Query(found)) => truncate(format!("{ticket:?} found {found:?}")),
        Input::Applied(ticket, Outcome::Row(write_result)) => {
            truncate(format!("{ticket:?} applied {write_result:?}"))
        }
        other => truncate(format!("{other:?}")),
    }
}

pub(crate) fn of_effect(effect: &Effect) -> String {
    match effect {
        Effect::Send(envelope) => of_envelope("to", envelope.to, envelope),
        Effect::Store(ticket, StoreOp::Query(StoreQuery::Sums { .. })) => format!("{ticket:?} sums"),
        Effect::Store(ticket, StoreOp::Query(StoreQuery::Roots { .. })) => format!("{ticket:?} roots"),
        Effect::Store(ticket, StoreOp::Query(query)) => truncate(format!("{ticket:?} query {query:?}")),
        Effect::Store(ticket, StoreOp::Row(op)) => truncate(format!("{ticket:?} {op:?}")),
        Effect::Store(ticket, StoreOp::Keep(_)) => format!("{ticket:?} keep"),
        other => truncate(format!("{other:?}")),
    }
}

fn of_envelope(way: &str, other: dynamo_types::id::NodeId, envelope: &Envelope) -> String {
    let other = other.0 >> 48;
    match &envelope.body {
        Body::AntiEntropy(AntiEntropyMessage::Sums { op, partition, under, .. }) => {
            format!("{way} {other:04x} sums {op:?} under {} spans of {partition}", under.len())
        }
        Body::AntiEntropy(AntiEntropyMessage::Roots { op, roots, .. }) => {
            format!("{way} {other:04x} roots {op:?} of {} partitions", roots.len())
        }
        body => truncate(format!("{way} {other:04x} {body:?}")),
    }
}

fn truncate(text: String) -> String {
    match text.char_indices().nth(LINE_MAX) {
        Some((at, _)) => format!("{}…", text.get(..at).unwrap_or(&text)),
        None => text,
    }
}
