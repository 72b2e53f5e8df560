//! Prometheus metrics of clients and ports. Label values are static strings or names, which need no escaping.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use shared::wire::clients::{Credential, PortStats, Traffic};

use super::{Clients, lock};
use crate::telemetry::exposition::Page;

/// A name, its help text and its value.
type Metric<T> = (&'static str, &'static str, fn(&T) -> Option<u64>);

const OF_CLIENTS: [Metric<Traffic>; 4] = [
    ("dynamo_client_requests_total", "Requests, by certificate or token.", |of| Some(of.requests)),
    ("dynamo_client_errors_total", "Failed requests, by certificate or token.", |of| Some(of.errors)),
    ("dynamo_client_received_bytes_total", "Bytes received from clients.", |of| Some(of.bytes_in)),
    ("dynamo_client_sent_bytes_total", "Bytes sent to clients.", |of| Some(of.bytes_out)),
];

const OF_PORTS: [Metric<PortStats>; 4] = [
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
        for (name, help, value) in OF_PORTS {
            page.family(name, if name.ends_with("_total") { "counter" } else { "gauge" }, help);
            for (port, value) in ports.iter().filter_map(|(stats, _)| Some((stats.port, value(stats)?))) {
                page.line(name, &[("protocol", &port.as_str())], &value);
            }
        }
        let help = "Reads and writes that reached the slow log's threshold.";
        page.single("dynamo_slow_requests_total", "counter", help, &self.slow_log.total());
        page.0
    }

    fn expose_clients(&self, page: &mut Page) {
        let (open, labelled) = (self.open_connections(), lock(&self.ledger).labelled.clone());
        for (name, help, value) in OF_CLIENTS {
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
        let (ledger, name) = (lock(&self.ledger), "dynamo_request_errors_total");
        page.family(name, "counter", "Errors returned to clients, by code.");
        for (port, counts) in &ledger.ports {
            for (code, count) in &counts.errors {
                page.line(name, &[("protocol", &port.as_str()), ("code", code)], count);
            }
        }
        let name = "dynamo_redis_refused_commands_total";
        page.family(name, "counter", "Unsupported Redis commands received.");
        ledger
            .refused_commands
            .iter()
            .for_each(|(command, count)| page.line(name, &[("command", &command.to_lowercase())], count));
        let name = "dynamo_http_responses_total";
        page.family(name, "counter", "Responses of the HTTP gateway, without health checks.");
        let counts = self.http_responses.iter().map(|count| count.load(Relaxed)).enumerate();
        for (status, count) in counts.filter(|(_, count)| *count > 0) {
            page.line(name, &[("status", &status)], &count);
        }
    }
}
