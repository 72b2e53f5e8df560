//! `INFO`. It has only figures that are true of this node. Keys are not among them, since counting them takes a scan of the cluster.

use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;

use super::codec::Reply;
use super::server::REDIS_VERSION;
use crate::gateway::backend::Backend;
use crate::telemetry::resident_bytes;

/// The lines of a section.
type Section = fn(&Backend) -> Vec<String>;

const SECTIONS: [(&str, Section); 7] = [
    ("Server", server),
    ("Clients", clients),
    ("Memory", memory),
    ("Persistence", |backend| vec![format!("loading:{}", u8::from(!backend.lifecycle().is_member()))]),
    ("Stats", stats),
    ("Replication", |_| vec!["role:master".to_owned(), "connected_slaves:0".to_owned()]),
    ("Cluster", |_| vec!["cluster_enabled:0".to_owned()]),
];

pub(super) fn info(backend: &Backend, words: &[Bytes]) -> Reply {
    let is_asked = |name: &str| words.iter().any(|word| word.eq_ignore_ascii_case(name.as_bytes()));
    let wants_all = words.is_empty() || ["all", "default", "everything"].into_iter().any(is_asked);
    let sections: Vec<_> = SECTIONS
        .into_iter()
        .filter(|(name, _)| wants_all || is_asked(name))
        .map(|(name, lines)| format!("# {name}\r\n{}\r\n", lines(backend).join("\r\n")))
        .collect();
    Reply::text(sections.join("\r\n"))
}

fn server(backend: &Backend) -> Vec<String> {
    let uptime = backend.stats.started.elapsed().as_secs();
    vec![
        format!("redis_version:{REDIS_VERSION}"),
        "redis_mode:standalone".to_owned(),
        "server_name:dynamo".to_owned(),
        format!("dynamo_version:{}", env!("CARGO_PKG_VERSION")),
        format!("dynamo_ready:{}", u8::from(backend.lifecycle().unready().is_none())),
        format!("process_id:{}", std::process::id()),
        format!("uptime_in_seconds:{uptime}"),
        format!("uptime_in_days:{}", uptime / 86_400),
    ]
}

fn clients(backend: &Backend) -> Vec<String> {
    // No blocking command is served.
    vec![
        format!("connected_clients:{}", backend.stats.connected.load(Relaxed)),
        "blocked_clients:0".to_owned(),
    ]
}

fn memory(backend: &Backend) -> Vec<String> {
    let resident =
        resident_bytes().map(|bytes| [format!("used_memory:{bytes}"), format!("used_memory_rss:{bytes}")]);
    let rest = [
        "maxmemory_policy:noeviction".to_owned(),
        format!("dynamo_gateway_memory:{}", backend.memory.used()),
        format!("dynamo_gateway_memory_max:{}", backend.memory.limit),
    ];
    resident.into_iter().flatten().chain(rest).collect()
}

fn stats(backend: &Backend) -> Vec<String> {
    vec![
        format!("total_connections_received:{}", backend.stats.connections.load(Relaxed)),
        format!("total_commands_processed:{}", backend.stats.commands.load(Relaxed)),
        format!("evicted_clients:{}", backend.stats.evicted.load(Relaxed)),
        "evicted_keys:0".to_owned(),
    ]
}
