//! `INFO`. The Keyspace section describes the cluster, and the others this node.

use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use dynamo_types::wire::observed::clients::{Port, PortStats, Traffic};

use super::codec::Reply;
use super::database::Database;
use super::server::REDIS_VERSION;
use super::table::COMMANDS;
use crate::gateway::backend::Backend;
use crate::observe::process::resident_bytes;

/// The lines of a section.
type Section = fn(&Database) -> Vec<String>;

const SECTIONS: [(&str, Section); 9] = [
    ("Server", |database| server(&database.backend)),
    ("Clients", |database| clients(&database.backend)),
    ("Memory", |database| memory(&database.backend)),
    ("Persistence", |database| {
        vec![format!("loading:{}", u8::from(!database.backend.lifecycle().is_member()))]
    }),
    ("Stats", |database| stats(&database.backend)),
    ("Replication", |_| vec!["role:master".to_owned(), "connected_slaves:0".to_owned()]),
    ("Commandstats", |database| commands(&database.backend)),
    ("Cluster", |_| vec!["cluster_enabled:0".to_owned()]),
    ("Keyspace", keyspace),
];

pub(super) fn info(database: &Database, args: &[Bytes]) -> Reply {
    let is_requested = |name: &str| args.iter().any(|arg| arg.eq_ignore_ascii_case(name.as_bytes()));
    let wants_all = is_requested("all") || is_requested("everything");
    let wants_default = args.is_empty() || is_requested("default");
    let sections: Vec<_> = SECTIONS
        .into_iter()
        .filter(|(name, _)| wants_all || is_requested(name) || (wants_default && *name != "Commandstats"))
        .map(|(name, lines)| {
            lines(database).iter().fold(format!("# {name}\r\n"), |text, line| text + line + "\r\n")
        })
        .collect();
    Reply::text(sections.join("\r\n"))
}

fn port(backend: &Backend) -> (PortStats, Traffic) {
    backend.clients().ports().into_iter().find(|(stats, _)| stats.port == Port::Redis).unwrap_or_default()
}

fn server(backend: &Backend) -> Vec<String> {
    let uptime = backend.stats.started.elapsed().as_secs();
    vec![
        format!("redis_version:{REDIS_VERSION}"),
        "redis_mode:standalone".to_owned(),
        "server_name:dynamo".to_owned(),
        format!("dynamo_version:{}", env!("CARGO_PKG_VERSION")),
        format!("dynamo_ready:{}", u8::from(backend.lifecycle().unready().is_none())),
        format!("arch_bits:{}", usize::BITS),
        format!("process_id:{}", std::process::id()),
        format!("run_id:{}", backend.stats.run_id),
        format!("tcp_port:{}", backend.config.redis_listen.map_or(0, |address| address.port())),
        format!("uptime_in_seconds:{uptime}"),
        format!("uptime_in_days:{}", uptime / 86_400),
    ]
}

fn clients(backend: &Backend) -> Vec<String> {
    // Blocking commands are not supported.
    vec![
        format!("connected_clients:{}", port(backend).0.open),
        format!("maxclients:{}", backend.clients().connections_max()),
        "blocked_clients:0".to_owned(),
    ]
}

fn memory(backend: &Backend) -> Vec<String> {
    let resident =
        resident_bytes().map(|bytes| [format!("used_memory:{bytes}"), format!("used_memory_rss:{bytes}")]);
    let rest = [
        "maxmemory:0".to_owned(),
        "maxmemory_policy:noeviction".to_owned(),
        format!("dynamo_gateway_memory:{}", backend.memory.used()),
        format!("dynamo_gateway_memory_max:{}", backend.memory.limit()),
    ];
    resident.into_iter().flatten().chain(rest).collect()
}

fn stats(backend: &Backend) -> Vec<String> {
    let (port, traffic) = port(backend);
    vec![
        format!("total_connections_received:{}", port.accepted),
        format!("rejected_connections:{}", port.refused.total),
        format!("total_net_input_bytes:{}", traffic.bytes_in),
        format!("total_net_output_bytes:{}", traffic.bytes_out),
        format!("total_error_replies:{}", backend.stats.errors.load(Relaxed)),
        format!("total_commands_processed:{}", backend.stats.commands.load(Relaxed)),
        format!("evicted_clients:{}", backend.stats.evicted.load(Relaxed)),
        "evicted_keys:0".to_owned(),
        format!("keyspace_hits:{}", backend.stats.hits.load(Relaxed)),
        format!("keyspace_misses:{}", backend.stats.misses.load(Relaxed)),
    ]
}

fn commands(backend: &Backend) -> Vec<String> {
    let lines = COMMANDS.iter().zip(&backend.stats.by_command).filter_map(|(command, stats)| {
        let [calls, micros, rejected, failed] =
            [&stats.calls, &stats.micros, &stats.rejected, &stats.failed].map(|count| count.load(Relaxed));
        let name = command.name;
        let mean = micros / calls.max(1);
        let errors = format_args!("rejected_calls={rejected},failed_calls={failed}");
        (calls + rejected > 0)
            .then(|| format!("cmdstat_{name}:calls={calls},usec={micros},usec_per_call={mean}.00,{errors}"))
    });
    lines.collect()
}

/// The databases that have keys, and that the caller may read. Parsers require `avg_ttl`; 0 means unknown.
fn keyspace(current: &Database) -> Vec<String> {
    let Ok(metadata) = current.backend.metadata() else { return Vec::new() };
    let report = current.backend.usage();
    let lines = (0..).map_while(|number| current.other(number)).filter_map(|database| {
        let usage = report.buckets.iter().find(|bucket| bucket.name == database.name)?.usage;
        (usage.keys > 0 && current.caller.can_access(&metadata.state, &database.name)).then(|| {
            format!("db{}:keys={},expires={},avg_ttl=0", database.number, usage.keys, usage.expiring)
        })
    });
    lines.collect()
}
