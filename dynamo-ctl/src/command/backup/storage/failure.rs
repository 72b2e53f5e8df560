//! Decides whether a failed S3 request is worth repeating, and explains it.

use std::error::Error;
use std::io;

use object_store::RetryError;
use object_store::client::{HttpError, HttpErrorKind};

use crate::prelude::*;

/// An error and its sources. `io::Error::source` would skip the error that it wraps.
fn chain(error: &io::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(Some(error as &(dyn Error + 'static)), |&error| {
        match error.downcast_ref::<io::Error>() {
            Some(error) => error.get_ref().map(|inner| inner as &(dyn Error + 'static)),
            None => error.source(),
        }
    })
}

fn find<T: Error + 'static>(error: &io::Error) -> Option<&T> {
    chain(error).find_map(|error| error.downcast_ref())
}

pub(super) fn is_timeout(error: &io::Error) -> bool {
    find::<HttpError>(error).is_some_and(|error| error.kind() == HttpErrorKind::Timeout)
}

/// Until the endpoint has answered like S3, a failure is more likely a mistyped address than an outage.
pub(super) fn is_outage(error: &io::Error, has_answered: bool) -> bool {
    let Some(request) = find::<RetryError>(error) else {
        // The body was cut short. The library's error for incomplete XML has a private type.
        return find::<HttpError>(error).is_some()
            || (has_answered && error.to_string().contains("invalid list response"));
    };
    let Some(status) = request.status() else { return has_answered };
    let is_timeout = request.body().is_some_and(|body| body.contains("<Code>RequestTimeout</Code>"));
    // The completion of a multipart upload reports its errors with status 200.
    (is_timeout || matches!(status.as_u16(), 200 | 408 | 429 | 500 | 502..))
        && (has_answered || request.body().is_some_and(|body| body.contains("<Code>")))
}

pub(super) fn failed(url: &str, error: &io::Error, has_answered: bool) -> Problem {
    let mut cause = error.to_string();
    for source in chain(error).map(ToString::to_string) {
        if !cause.contains(&source) {
            cause = format!("{cause}: {source}");
        }
    }
    let body = find::<RetryError>(error).and_then(RetryError::body).unwrap_or_default();
    let hint = if cause.contains("CaUsedAsEndEntity") {
        "the server presents a CA certificate as its own; give it one with basicConstraints=CA:FALSE, and put that or its issuer in AWS_CA_BUNDLE"
    } else if matches!(find(error), Some(rustls::Error::InvalidCertificate(_))) {
        "check AWS_ENDPOINT_URL; if the server has a private CA, set AWS_CA_BUNDLE to that certificate's file"
    } else if body.contains("Content-MD5") || body.contains("x-amz-checksum") {
        "the bucket requires checksums, as with Object Lock; set AWS_CHECKSUM_ALGORITHM=sha256"
    } else if has_answered && is_timeout(error) {
        "completed backups are intact; run the command again, on a slow link with a longer AWS_READ_TIMEOUT, such as 10m"
    } else if is_outage(error, has_answered) {
        "the server is unavailable, and completed backups are intact; run the command again when it has recovered"
    } else {
        "check AWS_ENDPOINT_URL, AWS_REGION, the credentials and that the bucket exists, then run the command again"
    };
    Problem::new(Exit::Other, "storage", format!("a request to {url} failed"))
        .because(cause.split_whitespace().collect::<Vec<_>>().join(" "))
        .with_hint(hint)
}
