//! Translates between the fields of protocol 8 and the texts that carry them in protocol 7.
//!
//! Release 0.7 writes and compares these texts, so they are frozen here, whatever the messages say elsewhere. The
//! module goes when protocol 7 does, except that recordings still need [`complete_cluster_view`].

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Protocol;
use super::audit::{AuditEvent, AuditKind};
use super::cluster::ClusterView;
use crate::error::{BusyCause, Failure};

const OVER_QUOTA: &str = "quota exceeded: ";
const SITE_UNAVAILABLE: &str = "site unavailable: ";
const NOTHING_STAGED: &str = ": nothing was staged; ";

/// Each follows the node's name and a colon.
const BUSY_CAUSES: [(BusyCause, &str); 10] = [
    (BusyCause::Requests, "too many requests in flight"),
    (BusyCause::Bytes, "the replicas cannot keep up with the data being written"),
    (BusyCause::Link, "its link to a replica is full"),
    (BusyCause::Store, "its disk cannot keep up with the writes"),
    (BusyCause::Key, "too many updates are waiting for this key"),
    (BusyCause::Late, "the request waited too long to start"),
    (BusyCause::Memory, "too many large records are in memory"),
    (BusyCause::GatewayMemory, "the gateway has reached its memory limit"),
    (BusyCause::Metadata, "it has not received the latest cluster metadata"),
    (BusyCause::Command, "the command took too long"),
];

fn is_spoken() -> bool {
    Protocol::spoken() <= Protocol::numbered(7)
}

/// `Failure::serialize` and `Failure::deserialize` are the derived functions.
impl Serialize for Failure {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if is_spoken() { Self::serialize(&to_text(self), to) } else { Self::serialize(self, to) }
    }
}

impl<'de> Deserialize<'de> for Failure {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let failure = Self::deserialize(from)?;
        Ok(if is_spoken() { from_text(&failure).unwrap_or(failure) } else { failure })
    }
}

fn to_text(failure: &Failure) -> Failure {
    match failure {
        Failure::OverQuota { reason } => Failure::Refused { reason: format!("{OVER_QUOTA}{reason}") },
        // After this text, a client tries another node.
        Failure::SiteUnavailable { reason } | Failure::AwaitingUpgrade { reason } => {
            Failure::Refused { reason: format!("{SITE_UNAVAILABLE}{reason}") }
        }
        Failure::NotStaged { reason, hint, is_conflict } => {
            let reason = format!("{reason}{NOTHING_STAGED}{hint}");
            if *is_conflict { Failure::Conflict { reason } } else { Failure::Refused { reason } }
        }
        Failure::Busy { node, cause: Some(cause) }
            if let Some((_, text)) = BUSY_CAUSES.iter().find(|(known, _)| known == cause) =>
        {
            Failure::Busy { node: format!("{node}: {text}"), cause: None }
        }
        Failure::Overtaken { .. } => to_text(&Failure::busy("the coordinator", BusyCause::Late)),
        other => other.clone(),
    }
}

/// `None` if the failure's text carries no field.
fn from_text(failure: &Failure) -> Option<Failure> {
    match failure {
        Failure::Refused { reason } if let Some(reason) = reason.strip_prefix(OVER_QUOTA) => {
            Some(Failure::OverQuota { reason: reason.to_owned() })
        }
        Failure::Refused { reason } if let Some(reason) = reason.strip_prefix(SITE_UNAVAILABLE) => {
            Some(Failure::SiteUnavailable { reason: reason.to_owned() })
        }
        Failure::Refused { reason } | Failure::Conflict { reason } => {
            let (reason, hint) = reason.split_once(NOTHING_STAGED)?;
            let is_conflict = matches!(failure, Failure::Conflict { .. });
            Some(Failure::NotStaged { reason: reason.to_owned(), hint: hint.to_owned(), is_conflict })
        }
        Failure::Busy { node, .. } => {
            let (node, text) = node.split_once(": ")?;
            let (cause, _) = BUSY_CAUSES.iter().find(|(_, known)| *known == text)?;
            Some(Failure::Busy { node: node.to_owned(), cause: Some(*cause) })
        }
        _ => None,
    }
}

/// For `#[serde(deserialize_with = "...")]`.
pub(super) fn cluster_view<'de, D: Deserializer<'de>>(from: D) -> Result<Box<ClusterView>, D::Error> {
    let mut view = Box::deserialize(from)?;
    if is_spoken() {
        complete_cluster_view(&mut view);
    }
    Ok(view)
}

/// Sets [`ClusterView::stalled_on`] to the nodes that the reason for the stall names.
pub fn complete_cluster_view(view: &mut ClusterView) {
    let running = view.operations.iter().find(|operation| !operation.state.is_over());
    let Some(reason) = running.and_then(|operation| operation.stalled.as_ref()) else { return };
    let words: Vec<&str> = reason.split([' ', ',', ';', ':']).collect();
    let named = view.nodes.iter().filter(|node| words.contains(&node.name.as_str()));
    view.stalled_on = named.map(|node| node.node).collect();
}

/// Sets [`AuditEvent::peer`] to the first word of a node's own note, which is the peer's name if it is about one.
/// Audit lines are sent as they were written, so their reader calls this.
pub fn complete_audit_event<R>(event: &mut AuditEvent<R>) {
    if event.kind == AuditKind::Note && event.who.is_none() && event.peer.is_none() {
        event.peer = event.what.split(' ').next().map(str::to_owned);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;
    use crate::wire::protocol::{decode_from, encode_for};

    const BUSY: u8 = 13;
    const CONFLICT: u8 = 15;
    const REFUSED: u8 = 16;

    /// The bytes of a variant with one text, as release 0.7 sends them.
    fn as_sent(variant: u8, text: &str) -> bytes::Bytes {
        crate::wire::encode(&(variant, text))
    }

    #[test]
    fn fields_travel_as_the_texts_of_release_0_7() {
        let not_staged = |is_conflict| Failure::NotStaged {
            reason: "n4 is up".into(),
            hint: "stop it; retry".into(),
            is_conflict,
        };
        for (failure, variant, text) in [
            (Failure::OverQuota { reason: "a".into() }, REFUSED, "quota exceeded: a"),
            (Failure::SiteUnavailable { reason: "b".into() }, REFUSED, "site unavailable: b"),
            (not_staged(false), REFUSED, "n4 is up: nothing was staged; stop it; retry"),
            (not_staged(true), CONFLICT, "n4 is up: nothing was staged; stop it; retry"),
            (Failure::busy("n1", BusyCause::Memory), BUSY, "n1: too many large records are in memory"),
            (Failure::Busy { node: "n1".into(), cause: None }, BUSY, "n1"),
            (Failure::Refused { reason: "no quota exceeded: c".into() }, REFUSED, "no quota exceeded: c"),
        ] {
            let sent = as_sent(variant, text);
            assert_eq!(encode_for(Protocol::numbered(7), &failure).as_ref(), Ok(&sent));
            assert_eq!(decode_from(Protocol::numbered(7), "failure", &sent), Ok(failure));
        }
    }

    #[test]
    fn a_client_of_release_0_7_leaves_a_node_that_awaits_an_upgrade() {
        let sent = encode_for(Protocol::numbered(7), &Failure::AwaitingUpgrade { reason: "a".into() });
        assert_eq!(sent, Ok(as_sent(REFUSED, "site unavailable: a")));
    }

    #[test]
    fn protocol_8_gives_no_meaning_to_a_text() {
        let reason = "quota exceeded: a".to_owned();
        let read = decode_from(Protocol::numbered(8), "failure", &as_sent(REFUSED, &reason));
        assert_eq!(read, Ok(Failure::Refused { reason }));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(7), ..ProptestConfig::default() })]

        #[test]
        fn any_text_is_passed_on_unchanged(
            variant in prop::sample::select(&[BUSY, CONFLICT, REFUSED][..]),
            text in "(quota exceeded: |site unavailable: |: nothing was staged; |: |the command took too long|\\PC){0,5}",
        ) {
            let sent = as_sent(variant, &text);
            let read: Failure = decode_from(Protocol::numbered(7), "failure", &sent).unwrap();
            prop_assert_eq!(encode_for(Protocol::numbered(7), &read), Ok(sent));
        }
    }
}
