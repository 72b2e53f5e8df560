//! The node's totals. Their size does not depend on the number of clients.

use std::collections::BTreeMap;

use dynamo_types::error::ErrorCode;
use dynamo_types::id::Name;
use dynamo_types::wire::observed::clients::{ClientId, Credential, Port, Traffic};

use super::counts::Counts;
use super::service::ServiceLog;
use super::top::{Key, TRACKED_MAX, Top};
use super::window::{Moment, Window};
use super::{ErrorKey, Tally, work};

/// Credentials that get their own metrics.
pub(super) const LABELS_MAX: usize = 128;

/// After this long without traffic, a credential's metrics may be dropped for another's.
const LABEL_IDLE_MS: u64 = 600_000;

#[derive(Debug, Default)]
pub(super) struct Ledger {
    pub(super) clients: Top<ClientId, Counts>,
    pub(super) errors: Top<(ClientId, ErrorKey), u64>,
    /// The last message of each key in `errors`.
    pub(super) messages: BTreeMap<(ClientId, ErrorKey), String>,
    pub(super) ports: BTreeMap<Port, PortCounts>,
    pub(super) tokens_used: BTreeMap<Name, u64>,
    /// Traffic per metric label, with the uptime at its last use. Separate from `clients`, whose evictions
    /// Prometheus would see as traffic.
    pub(super) labelled: BTreeMap<(Port, Credential), (Traffic, u64)>,
    pub(super) refused_commands: BTreeMap<&'static str, u64>,
    pub(super) service: ServiceLog,
}

#[derive(Debug, Default)]
pub(super) struct PortCounts {
    pub(super) open: u64,
    pub(super) accepted: u64,
    pub(super) refused: Window<u64>,
    pub(super) accept_errors: Window<u64>,
    pub(super) traffic: Traffic,
    /// By the name of the code, which is the order of the metrics.
    pub(super) errors: BTreeMap<&'static str, u64>,
}

impl Key for ClientId {
    fn group(&self) -> Self {
        Self::new(self.credential.clone(), None, self.port)
    }

    fn catch_all(&self) -> Self {
        Self::new(Credential::Other, None, self.port)
    }
}

impl Key for (ClientId, ErrorKey) {
    fn group(&self) -> Self {
        (self.0.group(), self.1)
    }

    fn catch_all(&self) -> Self {
        let command = if self.1.code == ErrorCode::RefusedCommand { self.1.command } else { None };
        (self.0.catch_all(), ErrorKey { bucket: None, command, ..self.1 })
    }
}

impl Ledger {
    /// Empties a tally into the totals.
    pub(super) fn take(&mut self, tally: &mut Tally, now: Moment) {
        self.service.add(&std::mem::take(&mut tally.service), now);
        let mut counts = std::mem::take(&mut tally.counts);
        let id = &tally.id;
        counts.traffic.work_us += work::of_traffic(&counts.traffic);
        let traffic = counts.traffic;
        tally.active_ms = now.wall_ms;
        self.clients.add(id, &counts, traffic.work_us, now);
        if let Credential::Token(name) = &id.credential {
            self.tokens_used.insert(name.clone(), now.wall_ms);
        }
        let port = self.ports.entry(id.port).or_default();
        port.traffic.absorb(&traffic);
        for (error, count, message) in tally.errors.drain(..) {
            self.messages.extend(message.map(|message| ((id.clone(), error), message)));
            self.errors.add(&(id.clone(), error), &count, count, now);
            *port.errors.entry(error.code.as_str()).or_default() += count;
            if let (ErrorCode::RefusedCommand, Some(command)) = (error.code, error.command) {
                *self.refused_commands.entry(command).or_default() += count;
            }
        }
        if self.messages.len() > 2 * TRACKED_MAX {
            self.messages =
                self.errors.iter().filter_map(|(key, _)| self.messages.remove_entry(key)).collect();
        }
        self.labelled(id, now).absorb(&traffic);
    }

    fn labelled(&mut self, id: &ClientId, now: Moment) -> &mut Traffic {
        let mut label = (id.port, id.credential.clone());
        if self.labelled.len() >= LABELS_MAX && !self.labelled.contains_key(&label) {
            self.labelled.retain(|_, (_, used_ms)| *used_ms + LABEL_IDLE_MS > now.uptime_ms);
            if self.labelled.len() >= LABELS_MAX {
                label.1 = Credential::Other;
            }
        }
        let (traffic, used_ms) = self.labelled.entry(label).or_default();
        *used_ms = now.uptime_ms;
        traffic
    }
}
