//! Findings about the errors that applications see. Every current error ends up in a finding: one
//! that explains it, one for its kind, or `client-errors`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use dynamo_types::error::ErrorCode;
use dynamo_types::id::Name;
use dynamo_types::wire::observed::clients::{ClientErrors, Credential, Port};

use super::reaches;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::{abbreviate, count, time};

/// `busy` responses are a warning once they reach this share of all requests.
const OVERLOAD_PERMILLE: u64 = 5;

/// Selects the finding that reports an error.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    Unauthenticated,
    Forbidden,
    Oversized,
    Unsupported,
    RateLimited,
    Tls,
    Unexplained,
}

/// Errors, each with the node that returned it.
#[derive(Default)]
struct Errors<'a>(Vec<(&'a Name, &'a ClientErrors)>);

impl<'a> Errors<'a> {
    fn total(&self) -> u64 {
        self.0.iter().map(|(_, errors)| errors.recent).fold(0, u64::saturating_add)
    }

    /// Counts by some property, the highest first.
    fn ranked<K: Ord>(&self, key: impl Fn(&'a Name, &'a ClientErrors) -> Option<K>) -> Vec<(K, u64)> {
        let mut counts = BTreeMap::<K, u64>::new();
        for (key, recent) in
            self.0.iter().filter_map(|(node, errors)| Some((key(node, errors)?, errors.recent)))
        {
            let sum = counts.entry(key).or_default();
            *sum = sum.saturating_add(recent);
        }
        let mut counts = Vec::from_iter(counts);
        counts.sort_by_key(|(_, count)| Reverse(*count));
        counts
    }

    fn breakdown<K: Ord + std::fmt::Display>(
        &self,
        title: &str,
        key: impl Fn(&'a Name, &'a ClientErrors) -> Option<K>,
    ) -> Option<String> {
        let counts: Vec<String> =
            self.ranked(key).iter().map(|(key, count)| format!("{key}: {count}")).collect();
        (!counts.is_empty()).then(|| format!("by {title}: {}", abbreviate(&counts)))
    }

    fn by_client(&self) -> Option<String> {
        self.breakdown("client", |_, errors| Some(&errors.client))
    }

    /// The most frequent combination of client and code, where it happens most.
    fn top(&self) -> Option<(&'a Name, &'a ClientErrors)> {
        let (top, _) = *self.ranked(|_, errors| Some((&errors.client, &errors.code))).first()?;
        self.0
            .iter()
            .copied()
            .filter(|(_, errors)| (&errors.client, &errors.code) == top)
            .max_by_key(|(_, errors)| errors.recent)
    }
}

/// Must run after the checks that can explain errors.
pub(super) fn errors(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let mut explained = BTreeMap::<usize, Errors<'_>>::new();
    let mut classes = BTreeMap::<Class, Errors<'_>>::new();
    for (node, report) in snapshot.clients() {
        let current =
            report.errors.iter().filter(|errors| snapshot.is_current(report, errors.recent, errors.last_ms));
        for errors in current.filter(|errors| !is_retried(errors)) {
            let group = match findings.iter().position(|finding| explains(finding, &node.name, errors)) {
                Some(index) => explained.entry(index).or_default(),
                None => classes.entry(class(errors)).or_default(),
            };
            group.0.push((&node.name, errors));
        }
    }
    for (index, finding) in findings.iter_mut().enumerate() {
        if let Some(line) = explained.get(&index).and_then(Errors::by_client) {
            finding.add_unique_evidence(&format!("errors {line}"));
        }
    }
    let mut classes = Vec::from_iter(classes);
    classes.sort_by_key(|(_, errors)| Reverse(errors.total()));
    findings.extend(classes.iter().filter_map(|(class, errors)| report(snapshot, *class, errors)));
}

fn code(errors: &ClientErrors) -> ErrorCode {
    ErrorCode::from_name(&errors.code).unwrap_or(ErrorCode::Other)
}

/// The native client hides a node's restart from the application.
fn is_retried(errors: &ClientErrors) -> bool {
    errors.client.port == Port::Quic
        && matches!(code(errors), ErrorCode::Stopping | ErrorCode::Waiting | ErrorCode::Left)
}

/// Whether these are only occasional `busy` responses to native clients, whose retries usually succeed.
fn is_backpressure(snapshot: &ClusterSnapshot, errors: &Errors<'_>) -> bool {
    let clients = snapshot.clients().flat_map(|(_, report)| &report.clients);
    let requests = clients.map(|client| client.recent.requests).fold(0, u64::saturating_add);
    errors.0.iter().all(|(_, errors)| errors.client.port == Port::Quic && code(errors) == ErrorCode::Busy)
        && !reaches(errors.total(), requests, OVERLOAD_PERMILLE)
}

fn explains(finding: &Diagnosis, node: &Name, errors: &ClientErrors) -> bool {
    use ErrorCode::{DeadlinePassed, OutcomeUnknown, PartitionUnreachable, QuorumNotMet};
    let is_its_bucket = errors.bucket.is_none() || errors.bucket == finding.relations.bucket;
    match (finding.code, code(errors)) {
        (Check::Connections | Check::Descriptors, ErrorCode::ConnectionLimit) => {
            finding.node.as_deref() == Some(node.as_str())
        }
        (Check::Quota, ErrorCode::OverQuota) | (Check::SiblingLimit, ErrorCode::TooManySiblings) => {
            is_its_bucket
        }
        (Check::NoQuorum, QuorumNotMet | OutcomeUnknown | DeadlinePassed | PartitionUnreachable) => {
            finding.relations.bucket.is_none() || is_its_bucket
        }
        (Check::Refuses, ErrorCode::Full) => true,
        _ => false,
    }
}

fn class(errors: &ClientErrors) -> Class {
    match code(errors) {
        ErrorCode::Unauthenticated => Class::Unauthenticated,
        ErrorCode::NotAuthorised => Class::Forbidden,
        ErrorCode::ValueTooLong => Class::Oversized,
        ErrorCode::RefusedCommand => Class::Unsupported,
        ErrorCode::RateLimited => Class::RateLimited,
        ErrorCode::TlsHandshake => Class::Tls,
        _ => Class::Unexplained,
    }
}

pub(super) fn in_bucket(bucket: Option<&Name>) -> String {
    bucket.map_or_else(String::new, |bucket| format!(" in bucket {bucket}"))
}

fn report(snapshot: &ClusterSnapshot, class: Class, errors: &Errors<'_>) -> Option<Diagnosis> {
    let (node, top) = errors.top()?;
    let client = &top.client;
    let bucket = in_bucket(top.bucket.as_ref());
    let total = errors.total();
    let (check, cause, advice) = match class {
        Class::Unauthenticated => (
            Check::RejectedTokens,
            match &client.credential {
                Credential::RevokedToken(name) => format!("the revoked token {name} is still in use"),
                _ => format!("{client} has no valid token"),
            },
            "give the application a token from `token issue`, or stop it",
        ),
        Class::Forbidden => (
            Check::RejectedTokens,
            format!("{client} lacks permission{bucket}"),
            "`token list` shows the buckets and rights of each token",
        ),
        Class::Oversized => (
            Check::RejectedRequests,
            format!("{client} writes oversized values{bucket}"),
            "compress or split the values; the error that the application gets has the limit",
        ),
        Class::Unsupported => {
            let commands = errors
                .ranked(|_, errors| if errors.client == *client { errors.command.as_ref() } else { None });
            let names: Vec<String> = commands.iter().map(|(name, _)| name.to_uppercase()).collect();
            (
                Check::RejectedRequests,
                format!("{client} sends unsupported commands or options ({})", abbreviate(&names)),
                "dynamo-redis(7) lists the supported commands",
            )
        }
        Class::RateLimited => (
            Check::RejectedRequests,
            format!("{client} exceeds its rate limit"),
            "slow the application down, or raise the limit with `token set NAME --rate`",
        ),
        Class::Unexplained => (
            Check::ClientErrors,
            format!("{client} gets `{}` errors{bucket} on {node}", top.code),
            "the message has the cause; the application's log has the full error",
        ),
        Class::Tls => (
            Check::ClientErrors,
            format!("{client} fails its TLS handshake on {node}"),
            "check that the client uses TLS and trusts the gateway's certificate, and that this has not expired",
        ),
    };
    let is_frequent = total >= snapshot.criteria.errors_least && !is_backpressure(snapshot, errors);
    let severity = if is_frequent { Severity::Warning } else { Severity::Note };
    let window = time(snapshot.clients().map(|(_, report)| report.recent_ms).max()?);
    let has_others = errors.0.iter().any(|(_, other)| (&other.client, &other.code) != (client, &top.code));
    let others = if has_others { ", among others" } else { "" };
    let what = format!("{cause}{others}: {} failed in {window}", count(total, "request"));
    let lines = [
        top.message.as_ref().map(|message| format!("sample message: {message}")),
        errors.breakdown("error", |_, errors| Some(&errors.code)),
        errors.by_client(),
        errors.breakdown("bucket", |_, errors| errors.bucket.as_ref()),
        errors.breakdown("node", |node, _| Some(node)),
    ];
    let mut finding = Diagnosis::new(severity, check, what, "client errors");
    finding.relations.is_overload = errors
        .0
        .iter()
        .all(|(_, errors)| matches!(code(errors), ErrorCode::Busy | ErrorCode::DeadlinePassed));
    Some(finding.with_all_evidence(lines.into_iter().flatten()).advise(advice))
}
