//! Decoders return a message or an error for any input, and no decoded message stops a node from serving.

use crate::fixture::Fixture;
use dynamo_core::interface::message::{Body, Envelope};
use dynamo_core::metadata::ClusterMetadata;
use dynamo_core::record::Record;
use dynamo_types::id::NodeId;
use dynamo_types::wire;
use dynamo_types::wire::control::{Command, Query};
use dynamo_types::wire::rpc::{Request, Response, Verb};
use dynamo_types::wire::update::{Operation, Update};
use proptest::prelude::*;

/// Collects sample messages from a bootstrap, writes, an outage and a restart.
fn sample_messages() -> Vec<Envelope> {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("cart");
    fixture.put(1, "cart", "milk");
    let update =
        Update::new(fixture.bucket(), fixture.row("hits").key().clone(), vec![Operation::Increment(1)]);
    fixture.ask_within(4_000, 1, None, Verb::Update(update)).unwrap();
    fixture.stop(owners[0]);
    fixture.run_for(6_000);
    for node in (1..=5).filter(|node| *node != owners[0]) {
        fixture.update(node, "cart", "eggs");
        fixture.put(node, "basket", "bread");
    }
    fixture.start(owners[0]);
    fixture.run_for(6_000);
    let kinds = |body: &Body| std::mem::discriminant(body);
    let mut delivered = std::mem::take(&mut fixture.delivered);
    delivered.sort_by_key(|envelope| format!("{:?}", kinds(&envelope.body)));
    // Keep only a few of each kind, since most are pings.
    let mut kept: Vec<Envelope> = Vec::new();
    for envelope in delivered {
        let alike = kept.iter().filter(|other| kinds(&other.body) == kinds(&envelope.body)).count();
        if alike < 12 {
            kept.push(envelope);
        }
    }
    kept
}

#[test]
fn every_message_round_trips() {
    let sample_messages = sample_messages();
    assert!(sample_messages.len() > 60, "a rich corpus: {}", sample_messages.len());
    for envelope in sample_messages {
        let bytes = wire::encode(&envelope);
        assert_eq!(wire::decode::<Envelope>("envelope", &bytes), Ok(envelope));
    }
}

#[test]
fn a_truncated_message_is_refused_at_every_length() {
    for envelope in sample_messages() {
        let bytes = wire::encode(&envelope);
        for length in 0..bytes.len() {
            assert!(
                wire::decode::<Envelope>("envelope", &bytes[..length]).is_err(),
                "{envelope:?} cut to {length}"
            );
        }
    }
}

/// Models an authenticated but buggy peer, whose messages decode but have arbitrary contents.
#[test]
fn a_node_survives_corrupted_messages() {
    let sample_messages = sample_messages();
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let mut injected = 0;
    let mut noise = 0x9e37_79b9_7f4a_7c15_u64;
    for envelope in &sample_messages {
        let bytes = wire::encode(envelope).to_vec();
        for _ in 0..40 {
            noise ^= noise << 13;
            noise ^= noise >> 7;
            noise ^= noise << 17;
            let mut changed = bytes.clone();
            let at = usize::try_from(noise).unwrap() % changed.len();
            changed[at] ^= u8::try_from(noise >> 40 & 0xff).unwrap() | 1;
            if let Ok(mut envelope) = wire::decode::<Envelope>("envelope", &changed) {
                // Metadata from a member is trusted, so corrupting it is out of scope.
                if matches!(envelope.body, Body::Bootstrap(_) | Body::Delta(_)) {
                    continue;
                }
                envelope.from = NodeId(2);
                envelope.to = NodeId(1);
                fixture.inject(envelope);
                injected += 1;
            }
        }
    }
    assert!(injected > 500, "most changes still decode: {injected}");
    // A corrupt digest makes its sender look diverged until the next one.
    fixture.run_for(10_000);
    fixture.put(1, "other", "bread");
    assert_eq!(fixture.get(3, "other"), ["bread"]);
}

proptest! {
    #[test]
    fn no_bytes_make_a_decoder_panic(bytes: Vec<u8>) {
        let _ = wire::decode::<Envelope>("envelope", &bytes);
        let _ = wire::decode::<Request>("request", &bytes);
        let _ = wire::decode::<Response>("response", &bytes);
        let _ = wire::decode::<Query>("query", &bytes);
        let _ = wire::decode::<Command>("command", &bytes);
        let _ = wire::envelope::decode_query(wire::Protocol::NEWEST, &bytes);
        let _ = wire::envelope::decode_command(wire::Protocol::NEWEST, &bytes);
        let _ = wire::decode::<Record>("record", &bytes);
        let _ = wire::decode::<ClusterMetadata>("state", &bytes);
    }

    /// A sequence that claims four billion elements must not allocate more than its input.
    #[test]
    fn oversized_length_prefixes_are_rejected(tail in proptest::collection::vec(any::<u8>(), 0..8)) {
        let claimed = [&[0xff, 0xff, 0xff, 0xff, 0x0f][..], &tail].concat();
        prop_assert!(wire::decode::<Vec<(u128, u128)>>("pairs", &claimed).is_err());
        prop_assert!(wire::decode::<bytes::Bytes>("bytes", &claimed).is_err());
    }
}
