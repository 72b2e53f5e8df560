//! Builds the response to `Query::Clients`.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_types::wire::observed::clients::{
    ClientErrors, ClientId, ClientStats, ClientsReport, Occurrences, Port, PortStats, Traffic,
};

use super::counts::Counts;
use super::top::Key;
use super::window::{CURRENT, Moment, RECENT, Window};
use super::{Clients, ErrorKey, lock};

/// The clients with the most connections are listed even if they send nothing.
pub(super) const HOLDERS_MAX: usize = 32;

impl Clients {
    pub(crate) fn report(&self) -> ClientsReport {
        let mut holders = Vec::from_iter(self.open_connections());
        let now = self.now();
        let mut report = ClientsReport::default();
        report.now_ms = now.wall_ms;
        report.recent_ms = now.span_ms(RECENT);
        report.started_ms = now.wall_ms.saturating_sub(now.uptime_ms);
        report.ports = self.ports().into_iter().map(|(stats, _)| stats).collect();
        let mut clients: BTreeMap<_, _> = {
            let ledger = lock(&self.ledger);
            report.tokens_used = ledger.tokens_used.clone().into_iter().collect();
            report.errors = ledger
                .errors
                .iter()
                .map(|(key, window)| self.errors(key, window, ledger.messages.get(key), now))
                .collect();
            ledger.clients.iter().map(|(id, window)| (id.clone(), self.stats(window, now))).collect()
        };
        holders.sort_by_key(|(_, open)| Reverse(*open));
        for (rank, (id, open)) in holders.into_iter().enumerate() {
            let id = if rank < HOLDERS_MAX || clients.contains_key(&id) {
                id
            } else if clients.contains_key(&id.group()) {
                id.group()
            } else {
                id.catch_all()
            };
            clients.entry(id).or_default().connections += open;
        }
        for (id, mut stats) in clients {
            stats.id = id;
            report.clients.push(stats);
        }
        report
    }

    /// Also brings the ledger up to date.
    pub(super) fn open_connections(&self) -> BTreeMap<ClientId, u64> {
        let mut open = BTreeMap::new();
        self.collect(|tally| *open.entry(tally.id.clone()).or_default() += 1);
        open
    }

    /// Each port's connections, and its traffic up to the last collection.
    pub(crate) fn ports(&self) -> Vec<(PortStats, Traffic)> {
        let max = self.connections_max();
        let now = self.now();
        let ledger = lock(&self.ledger);
        let ports = ledger.ports.iter().map(|(&port, counts)| {
            let mut stats = PortStats::default();
            stats.port = port;
            stats.open = counts.open;
            stats.accepted = counts.accepted;
            if port != Port::Quic {
                stats.max = Some(max as u64);
                stats.is_capped_by_descriptors = max < self.connections_max.load(Relaxed);
            }
            stats.refused = occurrences(&counts.refused, now);
            stats.accept_errors = occurrences(&counts.accept_errors, now);
            (stats, counts.traffic)
        });
        ports.collect()
    }

    fn stats(&self, window: &Window<Counts>, now: Moment) -> ClientStats {
        let recent = window.sum(RECENT, now);
        let mut rate = window.sum(CURRENT, now).traffic;
        for count in [
            &mut rate.requests,
            &mut rate.errors,
            &mut rate.rejected,
            &mut rate.bytes_in,
            &mut rate.bytes_out,
            &mut rate.work_us,
            &mut rate.sibling_writes,
            &mut rate.blind_sibling_writes,
        ] {
            *count = count.saturating_mul(1_000_000) / now.span_ms(CURRENT);
        }
        let mut stats = ClientStats::default();
        stats.total = window.total.traffic;
        stats.recent = recent.traffic;
        stats.per_kilosecond = rate;
        stats.latency = recent.histogram();
        stats.bucket = self.bucket_name(recent.bucket);
        stats.last_ms = window.last_ms;
        stats
    }

    fn errors(
        &self,
        (client, key): &(ClientId, ErrorKey),
        window: &Window<u64>,
        message: Option<&String>,
        now: Moment,
    ) -> ClientErrors {
        let mut errors = ClientErrors::default();
        errors.client = client.clone();
        errors.message = message.cloned();
        errors.code = key.code.to_string();
        errors.bucket = self.bucket_name(key.bucket);
        errors.command = key.command.map(str::to_lowercase);
        errors.total = window.total;
        errors.recent = window.sum(RECENT, now);
        errors.last_ms = window.last_ms;
        errors
    }
}

fn occurrences(window: &Window<u64>, now: Moment) -> Occurrences {
    let mut counts = Occurrences::default();
    counts.total = window.total;
    counts.recent = window.sum(RECENT, now);
    counts.last_ms = window.last_ms;
    counts
}
