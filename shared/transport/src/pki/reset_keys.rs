//! Stateless reset (RFC 9000 §10.3): a restarted node ends its peers' stale connections without an idle
//! timeout.
//!
//! Connection ids and reset tokens are keyed with secrets derived from the node's private key, so they
//! survive a restart. If the key has changed, peers fall back to the idle timeout.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quinn::EndpointConfig;
use quinn::crypto::{CryptoError, HmacKey};
use quinn_proto::{ConnectionId, ConnectionIdGenerator, HashedConnectionIdGenerator, InvalidCid};

/// Short enough to reset thousands of connections within a second. This allows no amplification: only ids
/// generated with this key get a reset, which is smaller than the packet that caused it.
const RESET_INTERVAL_MIN: Duration = Duration::from_micros(100);

/// How long, and how many, new connection ids get no reset.
const RECENT_FOR: Duration = Duration::from_secs(2);
const RECENT_MAX: usize = 1_024;

/// The secrets derived from one private key.
#[derive(Clone)]
pub(crate) struct ResetSecrets {
    token_key: [u8; 32],
    /// Recognises our connection ids cheaply, so that stray packets get no reply. Not a security measure.
    ids: u64,
}

impl ResetSecrets {
    pub(crate) fn of(private_key_der: &[u8]) -> Self {
        let token_key = blake3::derive_key("dynamo-transport 2026-11-22 reset proofs", private_key_der);
        let ids = blake3::derive_key("dynamo-transport 2026-11-22 connection ids", private_key_der);
        let ids = ids.first_chunk().expect("32 bytes begin with 8");
        Self { token_key, ids: u64::from_le_bytes(*ids) }
    }

    /// Configures an endpoint that can reset the connections of its previous incarnation.
    pub(crate) fn endpoint_config(&self) -> EndpointConfig {
        let mut config = EndpointConfig::new(Arc::new(ResetKey(self.token_key)));
        let ids = self.ids;
        config.min_reset_interval(RESET_INTERVAL_MIN);
        config.cid_generator(move || {
            Box::new(ConnectionIds {
                hashed: HashedConnectionIdGenerator::from_key(ids),
                recent: VecDeque::new(),
            })
        });
        config
    }
}

/// Generates connection ids, and decides which unknown ones get a reset.
///
/// A refused connection is forgotten within milliseconds. If a stalled client's late packet got a reset, quinn would report
/// that instead of the reason for the refusal.
struct ConnectionIds {
    hashed: HashedConnectionIdGenerator,
    /// The newest first.
    recent: VecDeque<(ConnectionId, Instant)>,
}

impl ConnectionIdGenerator for ConnectionIds {
    fn generate_cid(&mut self) -> ConnectionId {
        let id = self.hashed.generate_cid();
        self.recent.truncate(RECENT_MAX - 1);
        self.recent.push_front((id, Instant::now()));
        id
    }

    fn validate(&self, id: &ConnectionId) -> Result<(), InvalidCid> {
        self.hashed.validate(id)?;
        let is_recent = self.recent.iter().any(|(recent, at)| recent == id && at.elapsed() < RECENT_FOR);
        if is_recent { Err(InvalidCid) } else { Ok(()) }
    }

    fn cid_len(&self) -> usize {
        self.hashed.cid_len()
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        self.hashed.cid_lifetime()
    }
}

/// Derives stateless reset tokens from connection ids.
struct ResetKey([u8; 32]);

impl HmacKey for ResetKey {
    fn sign(&self, data: &[u8], signature_out: &mut [u8]) {
        signature_out.copy_from_slice(blake3::keyed_hash(&self.0, data).as_bytes());
    }

    fn signature_len(&self) -> usize {
        blake3::OUT_LEN
    }

    fn verify(&self, data: &[u8], signature: &[u8]) -> Result<(), CryptoError> {
        // Compares in constant time.
        if blake3::keyed_hash(&self.0, data) == *signature { Ok(()) } else { Err(CryptoError) }
    }
}

#[cfg(test)]
mod tests {
    use quinn_proto::DatagramEvent;

    use super::*;

    #[test]
    fn restarted_node_resets_a_thousand_connections_per_second() {
        let secrets = ResetSecrets::of(b"a key");
        let mut ids = HashedConnectionIdGenerator::from_key(secrets.ids);
        let mut back = quinn_proto::Endpoint::new(Arc::new(secrets.endpoint_config()), None, false, None);
        let caller = ([127, 0, 0, 1], 7400).into();
        let began = Instant::now();
        let is_reset = |&millisecond: &u64| {
            // A short-header packet for an unknown connection.
            let packet = [&[0x40][..], &*ids.generate_cid(), &[7; 40]].concat();
            let now = began + Duration::from_millis(millisecond);
            let answer = back.handle(now, caller, None, None, packet[..].into(), &mut Vec::new());
            matches!(answer, Some(DatagramEvent::Response(_)))
        };
        assert_eq!((0..1_000).filter(is_reset).count(), 1_000);
    }
}
