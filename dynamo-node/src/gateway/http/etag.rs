//! Entity tags, which are key versions, and the preconditions on them (RFC 9110, section 13).

use dynamo_core::version::context::CausalContext;
use dynamo_types::error::ErrorCode;
use dynamo_types::wire::update::{Precondition, Version};
use hyper::header::{ETAG, IF_MATCH, IF_NONE_MATCH};
use hyper::{HeaderMap, StatusCode};

use super::headers::list;
use super::render::{HttpResponse, Problem, with_header};

/// The version of a newly written value without siblings, if its dot can be identified from the context.
pub(super) fn written_version(past: &CausalContext) -> Option<Version> {
    let written = past.stamp?.wall;
    let mut dots = past.clock.entries().filter(|(_, at)| *at == written).map(|(dot, _)| dot);
    let only_dot = || {
        let first = dots.next()?;
        dots.next().is_none().then_some(first)
    };
    let dot = past.lww.map(|(_, dot)| dot).or_else(only_dot)?;
    Some(Version::of_dots([[dot.actor.0, dot.counter]]))
}

/// A weak tag never satisfies `If-Match`.
pub(super) fn if_match(headers: &HeaderMap) -> Option<Precondition> {
    let tags = || list(headers, IF_MATCH).filter(|tag| !tag.starts_with("W/"));
    headers.contains_key(IF_MATCH).then(|| {
        if tags().any(|tag| tag == "*") {
            Precondition::Present
        } else {
            Precondition::OneOf(versions(tags()))
        }
    })
}

pub(super) fn if_none_match(headers: &HeaderMap) -> Option<Precondition> {
    let tags = || list(headers, IF_NONE_MATCH);
    headers.contains_key(IF_NONE_MATCH).then(|| {
        if tags().any(|tag| tag == "*") {
            Precondition::Absent
        } else {
            Precondition::NoneOf(versions(tags()))
        }
    })
}

/// Whether a write must be refused for an element of these headers. An `If-None-Match` that names no version would
/// always hold, whereas a well-formed tag of another server merely fails `If-Match`.
pub(super) fn is_malformed(headers: &HeaderMap) -> bool {
    let is_ours = |tag: &str| tag == "*" || !versions([tag].into_iter()).is_empty();
    let is_quoted = |tag: &str| matches!(tag.trim_start_matches("W/").as_bytes(), [b'"', .., b'"']);
    !list(headers, IF_NONE_MATCH).all(is_ours)
        || !list(headers, IF_MATCH).all(|tag| is_ours(tag) || is_quoted(tag))
}

/// Whether `If-Match` is absent or satisfied.
pub(super) fn is_expected(version: Version, headers: &HeaderMap) -> bool {
    if_match(headers).is_none_or(|condition| condition.holds(version))
}

/// Whether `If-None-Match` names the version.
pub(super) fn is_known(version: Version, headers: &HeaderMap) -> bool {
    if_none_match(headers).is_some_and(|condition| !condition.holds(version))
}

/// Shells strip the quotes, and compressing proxies add a suffix.
fn versions<'a>(tags: impl Iterator<Item = &'a str>) -> Vec<Version> {
    let words = tags.flat_map(|tag| tag.split(|character: char| !character.is_ascii_hexdigit()));
    words.filter_map(|word| word.get(..32)?.parse().ok()).collect()
}

pub(super) fn with_etag(response: HttpResponse, version: Version) -> HttpResponse {
    with_header(response, ETAG, &format!("\"{version}\""))
}

pub(super) fn precondition_failed(detail: &str) -> HttpResponse {
    Problem::new(StatusCode::PRECONDITION_FAILED, ErrorCode::PreconditionFailed, detail).into_response()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn a_list_matches_only_its_versions(counter: u64, weak in "(W/)?", suffix in "(-gzip)?", noise in "[ -)+-~]{0,40}") {
            let version = Version::of_dots([[1, counter]]);
            let other = Version::of_dots([[2, counter]]);
            let tags = format!("{noise}, {weak}\"{version}{suffix}\"");
            let headers = HeaderMap::from_iter([IF_MATCH, IF_NONE_MATCH].map(|name| (name, tags.parse().unwrap())));
            prop_assert_eq!(is_expected(version, &headers), weak.is_empty());
            prop_assert!(is_known(version, &headers) && !is_known(other, &headers) && !is_expected(other, &headers));
        }
    }
}
