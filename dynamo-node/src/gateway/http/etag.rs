//! Entity tags, and the preconditions of a GET (RFC 9110, section 13).

use std::fmt;

use dynamo_core::version::context::Past;
use hyper::HeaderMap;
use hyper::header::{IF_MATCH, IF_NONE_MATCH};
use shared::wire::client::Got;
use xxhash_rust::xxh3::xxh3_128;

use super::headers::list;
use crate::gateway::backend::Found;

/// Names the versions that a read has found. It is the same at every node, and stays when a deleted key is purged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ETag {
    hash: u128,
    has_value: bool,
}

impl ETag {
    pub(super) fn of(got: &Got) -> Self {
        let has_value = !matches!(Found::of(got), Found::Nothing);
        Self::of_dots(
            got.siblings.iter().filter(|_| has_value).map(|sibling| [sibling.dot.actor, sibling.dot.counter]),
        )
    }

    /// The tag of a value that was just written and has no siblings, if its context tells which dot it got.
    pub(super) fn of_written(past: &Past) -> Option<Self> {
        let written = past.stamp?.wall;
        let mut dots = past.clock.entries().filter(|(_, at)| *at == written).map(|(dot, _)| dot);
        let dot = past.lww.map(|(_, dot)| dot).or_else(|| dots.next().filter(|_| dots.next().is_none()))?;
        Some(Self::of_dots([[dot.actor.0, dot.counter]]))
    }

    fn of_dots(dots: impl IntoIterator<Item = [u64; 2]>) -> Self {
        let bytes: Vec<u8> = dots.into_iter().flatten().flat_map(u64::to_be_bytes).collect();
        Self { hash: xxh3_128(&bytes), has_value: !bytes.is_empty() }
    }

    /// Whether `If-Match` is absent or satisfied. A weak tag never satisfies it.
    pub(super) fn is_expected(self, headers: &HeaderMap) -> bool {
        !headers.contains_key(IF_MATCH)
            || list(headers, IF_MATCH).any(|tag| !tag.starts_with("W/") && self.matches(tag))
    }

    /// Whether `If-None-Match` names it.
    pub(super) fn is_known(self, headers: &HeaderMap) -> bool {
        list(headers, IF_NONE_MATCH).any(|tag| self.matches(tag))
    }

    /// Shells strip the quotes, and compressing proxies add a suffix.
    fn matches(self, tag: &str) -> bool {
        if tag == "*" { self.has_value } else { tag.contains(&self.to_string()) }
    }
}

impl fmt::Display for ETag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.hash)
    }
}
