//! The command tree. Each command implements [`Subcommand`](crate::subcommand::Subcommand), and each group is a directory with
//! a list like this one.

mod apply;
mod audit;
pub(crate) mod backup;
mod bench;
mod bucket;
mod cert;
mod client;
mod cluster;
mod completion;
mod config;
mod conflict;
mod delete;
mod doctor;
pub(crate) mod explain;
mod export;
mod get;
mod health;
mod hint;
pub(crate) mod import;
mod inspect;
mod keys;
mod latency;
mod man;
mod metrics;
mod node;
mod op;
mod plan;
mod profile;
mod put;
mod rebalance;
mod repair;
mod ring;
mod slowlog;
mod status;
mod token;
mod trace;
mod transfer;
mod types;
mod upgrade;
mod version;

use crate::subcommand::{Entry, Tasks, subcommand};

/// The top of the command tree, in the order of the help.
pub(crate) const TASKS: Tasks = &[
    ("Everyday", EVERYDAY),
    ("Data", DATA),
    ("Monitoring", MONITORING),
    ("Diagnostic", DIAGNOSTIC),
    ("Cluster", CLUSTER),
    ("Maintenance", MAINTENANCE),
    ("Security", SECURITY),
    ("Setup", SETUP),
];

const EVERYDAY: &[Entry] = &[
    subcommand::<status::Status>("status"),
    subcommand::<doctor::Doctor>("doctor"),
    subcommand::<get::Get>("get"),
    subcommand::<put::Put>("put"),
    subcommand::<delete::Delete>("delete"),
    subcommand::<keys::Keys>("keys"),
];

const DATA: &[Entry] = &[
    bucket::GROUP,
    conflict::GROUP,
    types::COUNTER,
    types::SET,
    types::MAP,
    subcommand::<import::Import>("import"),
    subcommand::<export::Export>("export"),
];

const MONITORING: &[Entry] = &[
    subcommand::<health::Health>("health"),
    subcommand::<latency::Latency>("latency"),
    subcommand::<slowlog::SlowLog>("slowlog"),
    client::GROUP,
    subcommand::<metrics::Metrics>("metrics"),
];

const DIAGNOSTIC: &[Entry] = &[
    subcommand::<explain::Explain>("explain"),
    subcommand::<inspect::Inspect>("inspect"),
    subcommand::<trace::Trace>("trace"),
    subcommand::<bench::Bench>("bench"),
];

const CLUSTER: &[Entry] = &[
    subcommand::<apply::Apply>("apply"),
    cluster::GROUP,
    node::GROUP,
    subcommand::<rebalance::Rebalance>("rebalance"),
    plan::GROUP,
    op::GROUP,
    transfer::GROUP,
    ring::GROUP,
];

const MAINTENANCE: &[Entry] = &[
    backup::GROUP,
    subcommand::<backup::restore::Restore>("restore"),
    repair::GROUP,
    hint::GROUP,
    upgrade::GROUP,
];

const SECURITY: &[Entry] = &[cert::GROUP, token::GROUP, audit::GROUP];

const SETUP: &[Entry] = &[
    profile::GROUP,
    config::GROUP,
    subcommand::<completion::Completion>("completion"),
    subcommand::<man::ManPages>("man"),
    subcommand::<version::Version>("version"),
];
