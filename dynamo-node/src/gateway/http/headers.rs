//! The request headers that choose a representation, and those that a write cannot honour.

use dynamo_types::error::ErrorCode;
use hyper::header::{
    ACCEPT, CONTENT_ENCODING, CONTENT_RANGE, HeaderName, IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE,
    TRANSFER_ENCODING,
};
use hyper::{HeaderMap, StatusCode};

use super::render::{CONTEXT, Problem};

/// The elements of a comma-separated header, from all of its lines.
pub(super) fn list(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(name).into_iter().map(|line| line.to_str().unwrap_or("\u{fffd}"));
    lines.flat_map(|line| line.split(',')).map(str::trim).filter(|element| !element.is_empty())
}

/// Whether `Accept` names `multipart/mixed`, and does not rank the `alternative` type above it.
pub(super) fn prefers_multipart(headers: &HeaderMap, alternative: &str) -> bool {
    let multipart = quality(headers, "multipart/mixed");
    multipart > 0.0 && multipart >= quality(headers, alternative)
}

/// The q-value of a media type in `Accept`, or 0 if it is not listed.
fn quality(headers: &HeaderMap, kind: &str) -> f32 {
    let of_element = |element: &str| {
        let mut parts = element.split(';').map(str::trim);
        parts.next().filter(|named| named.eq_ignore_ascii_case(kind))?;
        parts.find_map(|part| part.strip_prefix(['q', 'Q'])?.strip_prefix('=')).unwrap_or("1").parse().ok()
    };
    list(headers, ACCEPT).find_map(of_element).unwrap_or(0.0)
}

pub(super) fn refuse_conditions(headers: &HeaderMap) -> Result<(), Problem> {
    if [IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE].iter().any(|name| headers.contains_key(name)) {
        return Err(Problem::malformed(
            "a condition applies to one key, so nothing was written; send it with PUT or DELETE",
        ));
    }
    refuse_context(headers)
}

/// A context that is ignored would protect nothing.
pub(super) fn refuse_context(headers: &HeaderMap) -> Result<(), Problem> {
    if headers.contains_key(CONTEXT) {
        return Err(Problem::malformed(
            "only PUT and DELETE take Dynamo-Context, so nothing was written; omit it, and use If-Match to require a version",
        ));
    }
    Ok(())
}

/// Rejects a partial or encoded body, which would otherwise be stored as if it were the whole value.
pub(super) fn require_plain_body(headers: &HeaderMap) -> Result<(), Problem> {
    if headers.contains_key(CONTENT_RANGE) {
        return Err(Problem::malformed(
            "Content-Range is not supported, so nothing was written; send the whole value",
        ));
    }
    for (name, plain, status) in [
        (CONTENT_ENCODING, "identity", StatusCode::UNSUPPORTED_MEDIA_TYPE),
        (TRANSFER_ENCODING, "chunked", StatusCode::NOT_IMPLEMENTED),
    ] {
        if list(headers, name.clone()).any(|coding| !coding.eq_ignore_ascii_case(plain)) {
            let detail = format!(
                "the only supported {name} is {plain}, so nothing was written; decode the body, or omit the header to store the bytes as they are"
            );
            return Err(Problem::new(status, ErrorCode::Malformed, detail));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn only_the_weights_choose_multipart(parts in 0..10_u8, json in 0..10_u8, space in "[ \t]{0,2}", noise in "[ -~]{0,20}") {
            let mut headers = HeaderMap::new();
            headers.append(ACCEPT, format!("application/json;q=0.{json}").parse().unwrap());
            headers.append(ACCEPT, format!("{noise},{space}Multipart/Mixed{space};{space}Q=0.{parts}").parse().unwrap());
            prop_assert_eq!(prefers_multipart(&headers, "application/json"), parts > 0 && parts >= json);
        }
    }
}
