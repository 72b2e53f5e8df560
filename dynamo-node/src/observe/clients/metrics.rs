//! Prometheus metrics of clients and ports. Label values are static strings or names, which need no escaping.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_types::wire::observed::clients::{Credential, PortStats, Traffic};

use super::{Clients, lock};
use crate::observe::prometheus::Page;

/// A name, its help text and its value.
type Metric<T> = (&'static str, &'static str, fn(&T) -> Option<u64>);

const CLIENT_METRICS: [Metric<Traffic>; 4] = [
    ("dynamo_client_requests_total", "Requests, by certificate or token.", |of| Some(of.requests)),
    ("dynamo_client_errors_total", "Failed requests, by certificate or token.", |of| Some(of.errors)),
    ("dynamo_client_received_bytes_total", "Bytes received from clients.", |of| Some(of.bytes_in)),
    ("dynamo_client_sent_bytes_total", "Bytes sent to clients.", |of| Some(of.bytes_out)),
];

const PORT_METRICS: [Metric<PortStats>; 4] = [
    ("dynamo_port_connections", "Open client connections.", |of| Some(of.open)),
    ("dynamo_port_connections_max", "The connection limit in force.", |of| of.max),
    ("dynamo_port_refused_connections_total", "Connections refused at a limit.", |of| Some(of.refused.total)),
    ("dynamo_port_accept_errors_total", "Failures to accept a connection.", |of| {
        Some(of.accept_errors.total)
    }),
];

impl Clients {
    pub(crate) fn metrics(&self) -> String {
        let mut page = Page::default();
        self.expose_clients(&mut page);
        self.expose_errors(&mut page);
        let ports = self.ports();
        for (name, help, value) in PORT_METRICS {
            page.series(
                name,
                help,
                "protocol",
                ports.iter().map(|(stats, _)| (stats.port.as_str(), value(stats))),
            );
        }
        let help = "Reads and writes that reached the slow log's threshold.";
        page.single("dynamo_slow_requests_total", "counter", help, &self.slow_log.total());
        page.0
    }

    fn expose_clients(&self, page: &mut Page) {
        let open = self.open_connections();
        let labelled = lock(&self.ledger).labelled.clone();
        for (name, help, value) in CLIENT_METRICS {
            page.family(name, "counter", help);
            for ((port, client), (traffic, _)) in &labelled {
                page.line(
                    name,
                    &[("protocol", &port.as_str()), ("client", client)],
                    &value(traffic).unwrap_or(0),
                );
            }
        }
        let mut connections: BTreeMap<_, u64> = labelled.into_keys().map(|label| (label, 0)).collect();
        for (id, count) in open {
            let mut label = (id.port, id.credential);
            if label.1.name().is_some() && !connections.contains_key(&label) {
                label.1 = Credential::Other;
            }
            *connections.entry(label).or_default() += count;
        }
        let name = "dynamo_client_connections";
        page.family(name, "gauge", "Open connections, by certificate or token.");
        for ((port, client), count) in &connections {
            page.line(name, &[("protocol", &port.as_str()), ("client", client)], count);
        }
    }

    fn expose_errors(&self, page: &mut Page) {
        let ledger = lock(&self.ledger);
        let name = "dynamo_request_errors_total";
        page.family(name, "counter", "Errors returned to clients, by code.");
        for (port, counts) in &ledger.ports {
            for (code, count) in &counts.errors {
                page.line(name, &[("protocol", &port.as_str()), ("code", code)], count);
            }
        }
        let help = "Unsupported Redis commands received.";
        let counts = ledger.refused_commands.iter().map(|(name, count)| (name.to_lowercase(), Some(count)));
        page.series("dynamo_redis_refused_commands_total", help, "command", counts);
        let help = "Responses of the HTTP gateway, without health checks.";
        let counts = self.http_responses.iter().map(|count| NonZeroU64::new(count.load(Relaxed)));
        page.series("dynamo_http_responses_total", help, "status", counts.enumerate());
    }
}
