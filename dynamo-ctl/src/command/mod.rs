//! The commands. Each verb has a file that implements [`Verb`](crate::verb::Verb), and each group has a folder with a list like this one.

pub(crate) mod audit;
pub(crate) mod bench;
pub(crate) mod bucket;
pub(crate) mod cert;
pub(crate) mod cluster;
pub(crate) mod completion;
pub(crate) mod config;
pub(crate) mod conflict;
pub(crate) mod delete;
pub(crate) mod doctor;
pub(crate) mod explain;
pub(crate) mod export;
pub(crate) mod get;
pub(crate) mod health;
pub(crate) mod hint;
pub(crate) mod import;
pub(crate) mod keys;
pub(crate) mod latency;
pub(crate) mod man;
pub(crate) mod node;
pub(crate) mod op;
mod place;
pub(crate) mod plan;
pub(crate) mod profile;
pub(crate) mod put;
pub(crate) mod repair;
pub(crate) mod ring;
pub(crate) mod status;
pub(crate) mod trace;
pub(crate) mod transfer;
pub(crate) mod upgrade;

use crate::verb::{Entry, verb};

/// The top of the command tree, in the order of the help.
pub(crate) const COMMANDS: &[Entry] = &[
    verb::<status::Status>("status"),
    verb::<health::Health>("health"),
    verb::<doctor::Doctor>("doctor"),
    verb::<latency::Latency>("latency"),
    cluster::GROUP,
    verb::<get::Get>("get"),
    verb::<put::Put>("put"),
    verb::<delete::Delete>("delete"),
    verb::<keys::Keys>("keys"),
    verb::<trace::Trace>("trace"),
    verb::<explain::Explain>("explain"),
    verb::<import::Import>("import"),
    verb::<export::Export>("export"),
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
    profile::GROUP,
    config::GROUP,
    verb::<completion::Completion>("completion"),
    verb::<man::ManPages>("man"),
];
