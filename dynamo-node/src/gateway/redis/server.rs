//! Server commands that clients send when they connect.

use bytes::Bytes;

use super::codec::{Error, Outcome, Reply, keyword};
use super::database::database_count;
use super::keyspace::matches;
use super::table::Command;
use crate::gateway::access::Access;
use crate::gateway::backend::{Backend, now_ms};
use crate::observe::clients::slow_log;

/// The version reported to clients, which use it to choose their handshake.
pub(super) const REDIS_VERSION: &str = "7.2.0";

pub(super) fn ping(args: &[Bytes]) -> Outcome {
    match args {
        [] => Ok(Reply::Status("PONG")),
        [message] => Ok(Reply::Bulk(message.clone())),
        _ => Err(Error::arity("ping")),
    }
}

pub(super) fn time() -> Reply {
    let now_ms = now_ms();
    Reply::Array([now_ms / 1000, now_ms % 1000 * 1000].map(|number| Reply::text(number.to_string())).into())
}

/// Every node accepts writes, and none has Redis replicas.
pub(super) fn role() -> Reply {
    Reply::Array(vec![Reply::text("master"), Reply::Integer(0), Reply::Array(Vec::new())])
}

pub(super) fn config(backend: &Backend, args: &[Bytes]) -> Outcome {
    let Some((_, patterns)) = args.split_first().filter(|(subcommand, _)| keyword(subcommand) == "GET")
    else {
        return Err(Error::new("only CONFIG GET is supported; change settings in node.toml"));
    };
    let config = &backend.config;
    let clients = backend.clients();
    let connections = clients.connections_max().to_string();
    let slow_us = clients.slow_log.threshold_us().to_string();
    let databases = database_count(config).to_string();
    let timeout = (config.idle_ms / 1000).to_string();
    let slow_entries = slow_log::ENTRIES_MAX.to_string();
    let settings = [
        ("save", ""),
        ("appendonly", "yes"),
        ("maxmemory", "0"),
        ("maxmemory-policy", "noeviction"),
        ("databases", &databases),
        ("timeout", &timeout),
        ("maxclients", &connections),
        ("slowlog-log-slower-than", &slow_us),
        ("slowlog-max-len", &slow_entries),
    ];
    let wanted = settings
        .into_iter()
        .filter(|(name, _)| patterns.iter().any(|pattern| matches(pattern, name.as_bytes())));
    Ok(Reply::map(wanted.map(|(name, value)| (name, Reply::text(value)))))
}

pub(super) fn command(all: &[Command], args: &[Bytes]) -> Outcome {
    let subcommand = args.first().map_or_else(|| "INFO".to_owned(), |subcommand| keyword(subcommand));
    let named = |name: &Bytes| all.iter().find(|command| name.eq_ignore_ascii_case(command.name.as_bytes()));
    match (subcommand.as_str(), args.get(1..).unwrap_or_default()) {
        ("COUNT", []) => Ok(Reply::number(all.len())),
        ("LIST", []) => Ok(Reply::Array(all.iter().map(|command| Reply::text(command.name)).collect())),
        ("INFO", []) => Ok(Reply::Array(all.iter().map(describe).collect())),
        // Limits amplification: a description is far larger than its name.
        ("INFO", names) if names.len() > 1024 => Err(Error::new("COMMAND INFO takes at most 1024 names")),
        ("INFO", names) => {
            Ok(Reply::Array(names.iter().map(|name| named(name).map_or(Reply::Null, describe)).collect()))
        }
        ("DOCS", _) => Ok(Reply::Map(Vec::new())),
        _ => Err(Error::new(format_args!("unknown subcommand '{subcommand}'"))),
    }
}

fn describe(command: &Command) -> Reply {
    let flag = Reply::Status(if command.access == Access::Write { "write" } else { "readonly" });
    let flags = [flag].into_iter().chain(command.counts_keys().then_some(Reply::Status("movablekeys")));
    let mut fields =
        vec![Reply::text(command.name), Reply::number(command.arity), Reply::Array(flags.collect())];
    fields.extend([
        Reply::number(command.last_key.abs()),
        Reply::number(command.last_key),
        Reply::number(command.step),
    ]);
    // Categories, tips, key specifications and subcommands.
    fields.resize(10, Reply::Array(Vec::new()));
    Reply::Array(fields)
}
