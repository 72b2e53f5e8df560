//! Encodes and verifies the opaque causal context that a get returns and a put passes back (rule P4).
//!
//! A context is bound to its key by a MAC under a secret that only nodes have. A forged clock could otherwise
//! drop live values.

use dynamo_types::context::{Context, NotAContext};
use dynamo_types::id::RequestId;
use dynamo_types::token::Token;
use dynamo_types::wire::protocol::{Protocol, decode_first, decode_plain, with_plain};
use serde::{Deserialize, Serialize};

use super::pins::Pins;
use super::superseded::Superseded;
use super::{Dot, Stamp, VectorClock};
use crate::collections::small::SmallSet;

/// The MAC key for contexts: 256 random bits, generated at bootstrap.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret(pub [u8; 32]);

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret")
    }
}

const FORMAT: u8 = 1;
const MAC_BYTES: usize = 16;

/// The maximum sibling request ids in a context, far more than a record keeps of replaced writes. Without a
/// cap, the context of a key with thousands of siblings would be too long, and the key could not be read,
/// resolved or deleted.
const REQUESTS_MAX: usize = 1024;

/// A decoded causal context.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CausalContext {
    /// The writes that the reader has seen.
    pub clock: VectorClock,
    /// The highest stamp among them.
    pub stamp: Option<Stamp>,
    /// The request ids of the siblings read. The next coordinator may not hold those siblings, but must still
    /// record their ids to drop late duplicates (rule P3).
    pub requests: SmallSet<RequestId, 1>,
    /// The ids of the writes that those siblings replaced, for the same reason.
    pub superseded: Superseded,
    /// The last-writer-wins version read, which is replaced by its stamp instead of by the clock.
    pub lww: Option<(Stamp, Dot)>,
    /// Some of the record's pins, so that a coordinator that lacks them still keeps those ids. If there are any, they
    /// follow the other fields, whose format is fixed.
    #[serde(skip)]
    pub pins: Pins,
    /// As in the record. Unless it is zero, it follows the pins.
    #[serde(skip)]
    pub retirements: u64,
}

#[derive(Serialize, Deserialize)]
struct Sealed {
    format: u8,
    /// Binds the context to its bucket and key, which the token hashes.
    token: Token,
    past: CausalContext,
}

/// Why a context was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidContext {
    /// Not signed with this cluster's secret, or modified.
    #[error("the context was not issued by this cluster, or has been modified")]
    Forged,
    /// Authentic, but for another key or bucket.
    #[error("the context belongs to another key or bucket")]
    Foreign,
}

/// Encodes and signs a context for one key. Fails only if its clock is too large.
pub fn seal(secret: &Secret, token: Token, mut past: CausalContext) -> Result<Context, NotAContext> {
    // Keep the greatest ids, as a record does (`Superseded::bound`).
    past.requests.keep_last(REQUESTS_MAX);
    let sealed = Sealed { format: FORMAT, token, past };
    let sign = |bytes: &[u8]| [bytes, &mac(secret, bytes)].concat();
    if sealed.past.retirements > 0 {
        return Context::new(with_plain(&(&sealed, &sealed.past.pins, sealed.past.retirements), sign));
    }
    if sealed.past.pins.is_empty() {
        return Context::new(with_plain(&sealed, sign));
    }
    Context::new(with_plain(&(&sealed, &sealed.past.pins), sign))
}

/// Verifies and decodes a context for the given key.
pub fn open(secret: &Secret, token: Token, context: &Context) -> Result<CausalContext, InvalidContext> {
    let (sealed, presented) =
        context.as_bytes().split_last_chunk::<MAC_BYTES>().ok_or(InvalidContext::Forged)?;
    // `blake3::Hash` compares in constant time.
    if padded(mac(secret, sealed)) != padded(*presented) {
        return Err(InvalidContext::Forged);
    }
    let (mut sealed, mut rest): (Sealed, _) =
        decode_first(Protocol::FIRST, "context", sealed).map_err(|_| InvalidContext::Forged)?;
    if !rest.is_empty() {
        (sealed.past.pins, rest) =
            decode_first(Protocol::FIRST, "context", rest).map_err(|_| InvalidContext::Forged)?;
    }
    if !rest.is_empty() {
        sealed.past.retirements = decode_plain("context", rest).map_err(|_| InvalidContext::Forged)?;
    }
    match sealed {
        Sealed { format: FORMAT, token: of, past } if of == token => Ok(past),
        Sealed { format: FORMAT, .. } => Err(InvalidContext::Foreign),
        _ => Err(InvalidContext::Forged),
    }
}

fn mac(secret: &Secret, bytes: &[u8]) -> [u8; MAC_BYTES] {
    let whole = blake3::keyed_hash(&secret.0, bytes);
    *whole.as_bytes().first_chunk().expect("a hash has 32 bytes")
}

fn padded(mac: [u8; MAC_BYTES]) -> blake3::Hash {
    let mut whole = [0; 32];
    whole.iter_mut().zip(mac).for_each(|(to, from)| *to = from);
    blake3::Hash::from_bytes(whole)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::version::{Actor, Dot};

    const SECRET: Secret = Secret([7; 32]);
    const TOKEN: Token = Token(99);

    fn past() -> CausalContext {
        CausalContext {
            clock: [Dot { actor: Actor(5), counter: 3 }].into_iter().collect(),
            stamp: Some(Stamp::default()),
            requests: [RequestId(4)].into_iter().collect(),
            superseded: Superseded::default(),
            lww: None,
            pins: Pins::default(),
            retirements: 0,
        }
    }

    #[test]
    fn a_context_round_trips() {
        let mut pinned = past();
        pinned.pins.insert(RequestId(4), 2);
        for past in [past(), pinned, CausalContext { retirements: 3, ..past() }] {
            assert_eq!(open(&SECRET, TOKEN, &seal(&SECRET, TOKEN, past.clone()).unwrap()), Ok(past));
        }
    }

    #[test]
    fn a_context_of_another_key_or_cluster_is_refused() {
        let context = seal(&SECRET, TOKEN, past()).unwrap();
        assert_eq!(open(&SECRET, Token(98), &context), Err(InvalidContext::Foreign));
        assert_eq!(open(&Secret([8; 32]), TOKEN, &context), Err(InvalidContext::Forged));
    }

    #[test]
    fn a_single_changed_bit_anywhere_is_refused() {
        let bytes = seal(&SECRET, TOKEN, past()).unwrap().as_bytes().to_vec();
        for at in 0..bytes.len() * 8 {
            let mut changed = bytes.clone();
            changed[at / 8] ^= 1 << (at % 8);
            let context = Context::new(changed).unwrap();
            assert_eq!(open(&SECRET, TOKEN, &context), Err(InvalidContext::Forged), "bit {at}");
        }
        assert_eq!(open(&SECRET, TOKEN, &Context::new("short").unwrap()), Err(InvalidContext::Forged));
    }
    #[test]
    fn a_context_covers_ten_thousand_siblings() {
        let dots: Vec<Dot> = (1..=10_000).map(|counter| Dot { actor: Actor(5), counter }).collect();
        let requests = (0..10_000).map(|n| RequestId(u128::MAX - n)).collect();
        let seen = CausalContext { clock: dots.iter().copied().collect(), requests, ..past() };
        let opened = open(&SECRET, TOKEN, &seal(&SECRET, TOKEN, seen).unwrap()).unwrap();
        assert!(dots.iter().all(|&dot| opened.clock.contains(dot)));
        assert!(opened.requests.contains(&RequestId(u128::MAX)));
    }
}
