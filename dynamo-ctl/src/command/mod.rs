//! The command tree. Each command implements [`Verb`](crate::verb::Verb), and each group is a directory with
//! a list like this one.

mod audit;
mod backup;
mod bench;
mod bucket;
mod cert;
mod client;
mod cluster;
mod completion;
mod config;
pub(crate) mod conflict;
mod delete;
mod doctor;
pub(crate) mod explain;
mod export;
mod get;
mod health;
mod hint;
mod import;
mod inspect;
mod keys;
mod latency;
mod man;
mod metrics;
mod node;
mod op;
mod place;
mod plan;
mod profile;
mod put;
mod repair;
mod ring;
mod slowlog;
mod status;
mod token;
mod trace;
mod transfer;
pub(crate) mod types;
mod upgrade;
mod version;

use crate::verb::{Entry, verb};

/// The top of the command tree, in the order of the help.
pub(crate) const COMMANDS: &[Entry] = &[
    verb::<status::Status>("status"),
    verb::<health::Health>("health"),
    verb::<doctor::Doctor>("doctor"),
    verb::<latency::Latency>("latency"),
    verb::<slowlog::SlowLog>("slowlog"),
    client::GROUP,
    verb::<metrics::Metrics>("metrics"),
    cluster::GROUP,
    verb::<get::Get>("get"),
    verb::<put::Put>("put"),
    verb::<delete::Delete>("delete"),
    verb::<keys::Keys>("keys"),
    types::COUNTER,
    types::SET,
    types::MAP,
    verb::<inspect::Inspect>("inspect"),
    verb::<trace::Trace>("trace"),
    verb::<explain::Explain>("explain"),
    verb::<import::Import>("import"),
    verb::<export::Export>("export"),
    backup::GROUP,
    verb::<backup::restore::Restore>("restore"),
    verb::<bench::Bench>("bench"),
    node::GROUP,
    ring::GROUP,
    plan::GROUP,
    transfer::GROUP,
    op::GROUP,
    repair::GROUP,
    hint::GROUP,
    bucket::GROUP,
    conflict::GROUP,
    upgrade::GROUP,
    audit::GROUP,
    cert::GROUP,
    token::GROUP,
    profile::GROUP,
    config::GROUP,
    verb::<completion::Completion>("completion"),
    verb::<man::ManPages>("man"),
    verb::<version::Version>("version"),
];
