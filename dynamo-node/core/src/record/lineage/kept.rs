//! The replaced versions that a sibling keeps. They form a tree with the sibling as its root, and each is encoded as its
//! differences from the version that replaced it. Only coordinators decode them.

use bytes::Bytes;
use dynamo_types::id::RequestId;
use dynamo_types::key::Value;
use dynamo_types::wire::protocol::{Protocol, decode_first, encode_onto};
use serde::{Deserialize, Serialize};

use super::delta;
use super::seen::{Difference, Seen};
use crate::time::Timestamp;
use crate::version::Dot;

/// The most writes between a sibling and a version that it keeps.
const DEPTH_MAX: usize = 4;

/// The position of the sibling itself in a [`Tree`].
pub(super) const ROOT: usize = 0;

/// How to tell that a writer had seen a version. With neither field, the version is never an ancestor, and only leads to
/// older ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Identity {
    pub(super) dot: Option<Dot>,
    /// Set if the write may have a duplicate.
    pub(super) request: Option<RequestId>,
}

impl Identity {
    pub(super) fn is_known(self) -> bool {
        self != Self::default()
    }

    pub(super) fn is_in(self, seen: &Seen) -> bool {
        self.dot.is_some_and(|dot| seen.contains(dot))
            || self.request.is_some_and(|request| seen.requests.contains(&request))
    }
}

/// A replaced version.
#[derive(Debug, Clone, Default)]
pub(super) struct Kept {
    /// The position of the version that replaced it.
    pub(super) successor: usize,
    pub(super) identity: Identity,
    /// Its history, including itself.
    pub(super) seen: Seen,
    pub(super) wall: Timestamp,
    /// Turns its successor's value into its own.
    pub(super) delta: Bytes,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    successor: usize,
    seen: Vec<Difference>,
    /// Positions in `seen`, from one. Zero stands for none.
    dot: usize,
    request: usize,
    /// Negative if the clocks disagreed.
    age_ms: i64,
    delta: Bytes,
}

/// A sibling and its kept versions, the nearest first.
pub(super) struct Tree {
    pub(super) versions: Vec<Kept>,
}

impl Tree {
    pub(super) fn new(seen: &Seen, wall: Timestamp) -> Self {
        let mut versions = Vec::with_capacity(1 + DEPTH_MAX);
        versions.push(Kept { seen: seen.clone(), wall, ..Kept::default() });
        Self { versions }
    }

    /// Adds the versions that [`Self::push`] encoded for the same root.
    pub(super) fn decode(mut self, mut bytes: &[u8]) -> Option<Self> {
        while !bytes.is_empty() {
            let (stored, rest): (Stored, _) = decode_first(Protocol::FIRST, "kept version", bytes).ok()?;
            let successor = self.versions.get(stored.successor)?;
            let seen = successor.seen.with(&stored.seen)?;
            let identity = Identity {
                dot: stored.dot.checked_sub(1).and_then(|index| seen.dots().nth(index)),
                request: stored
                    .request
                    .checked_sub(1)
                    .and_then(|index| seen.requests.iter().nth(index))
                    .copied(),
            };
            let wall = Timestamp(successor.wall.0.wrapping_sub_signed(stored.age_ms));
            self.versions.push(Kept {
                successor: stored.successor,
                identity,
                seen,
                wall,
                delta: stored.delta,
            });
            bytes = rest;
        }
        Some(self)
    }

    /// Adds a version and appends its encoding to `bytes`, unless it is too old or would take them over `bytes_max`.
    /// Returns its position.
    pub(super) fn push(&mut self, version: Kept, bytes: &mut Vec<u8>, bytes_max: usize) -> Option<usize> {
        let Identity { dot, request } = version.identity;
        // Two merged siblings share their older versions.
        if let Some(position) =
            self.versions.iter().position(|known| dot.is_some() && known.identity.dot == dot)
        {
            return Some(position);
        }
        if self.path(version.successor).count() >= DEPTH_MAX {
            return None;
        }
        let successor = self.versions.get(version.successor)?;
        let stored = Stored {
            successor: version.successor,
            seen: version.seen.differences_from(&successor.seen),
            dot: version.seen.dots().position(|last| Some(last) == dot).map_or(0, |index| index + 1),
            request: version
                .seen
                .requests
                .iter()
                .position(|id| Some(*id) == request)
                .map_or(0, |index| index + 1),
            age_ms: successor.wall.0.wrapping_sub(version.wall.0).cast_signed(),
            delta: version.delta.clone(),
        };
        let before = bytes.len();
        if encode_onto(Protocol::FIRST, &stored, bytes).is_err() || bytes.len() > bytes_max {
            bytes.truncate(before);
            return None;
        }
        self.versions.push(version);
        Some(self.versions.len() - 1)
    }

    /// The versions from this one up to the root, without the root.
    fn path(&self, mut position: usize) -> impl Iterator<Item = &Kept> {
        std::iter::from_fn(move || {
            if position == ROOT {
                return None;
            }
            let version = self.versions.get(position)?;
            position = version.successor;
            Some(version)
        })
    }

    /// Rebuilds the value of a version from that of the root.
    pub(super) fn value(&self, position: usize, root: &Value) -> Option<Value> {
        let path: Vec<&Kept> = self.path(position).collect();
        path.iter().rev().try_fold(root.clone(), |value, version| delta::decode(&value, &version.delta))
    }
}
