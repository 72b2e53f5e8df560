//! Merges the nodes' client reports and slow logs into cluster-wide lists.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use dynamo_types::wire::observed::clients::{ClientErrors, ClientStats, ClientsReport};
use dynamo_types::wire::observed::slowlog::{SlowLogPage, SlowRequest};

/// Merges the reports by client, sorted by descending request rate.
pub fn merge_clients<'a>(reports: impl IntoIterator<Item = &'a ClientsReport>) -> Vec<ClientStats> {
    let mut merged = BTreeMap::<_, ClientStats>::new();
    for client in reports.into_iter().flat_map(|report| &report.clients) {
        merged.entry(&client.id).and_modify(|sum| sum.absorb(client)).or_insert_with(|| client.clone());
    }
    let mut clients: Vec<_> = merged.into_values().collect();
    clients.sort_by_key(|client| {
        Reverse((client.per_kilosecond.requests, client.recent.requests, client.connections, client.last_ms))
    });
    clients
}

/// Merges error counts by client, code, bucket and command, sorted by descending recent count.
pub fn merge_errors<'a>(reports: impl IntoIterator<Item = &'a ClientsReport>) -> Vec<ClientErrors> {
    let mut merged = BTreeMap::<_, ClientErrors>::new();
    for errors in reports.into_iter().flat_map(|report| &report.errors) {
        merged
            .entry((&errors.client, &errors.code, &errors.bucket, &errors.command))
            .and_modify(|sum| {
                sum.total = sum.total.saturating_add(errors.total);
                sum.recent = sum.recent.saturating_add(errors.recent);
                if errors.message.is_some() && (sum.message.is_none() || errors.last_ms > sum.last_ms) {
                    sum.message.clone_from(&errors.message);
                }
                sum.last_ms = sum.last_ms.max(errors.last_ms);
            })
            .or_insert_with(|| errors.clone());
    }
    let mut errors: Vec<_> = merged.into_values().collect();
    errors.sort_by_key(|errors| Reverse((errors.recent, errors.last_ms)));
    errors
}

/// The entries of all pages, oldest first.
pub fn merge_slow_logs<'a>(pages: impl IntoIterator<Item = &'a SlowLogPage>) -> Vec<SlowRequest> {
    let mut entries: Vec<_> = pages.into_iter().flat_map(|page| &page.entries).cloned().collect();
    entries.sort_by_key(|entry| (entry.at_ms, entry.id));
    entries
}
