//! End-to-end tests against real clusters. They form one binary, so that it is linked once and the tests run
//! concurrently.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic in a test is a finding")]

mod audit;
mod authority;
mod bench;
mod bucket;
mod certificates;
mod client_reports;
mod cluster;
mod conditional_api;
mod conflicts;
mod defaults;
mod deploy;
mod docs;
mod doctor;
mod dump;
mod encodings;
mod environment;
mod fake_hosts;
mod full_cluster;
mod import_sources;
mod listing;
mod lost_nodes;
mod maintenance;
mod mistakes;
mod monitoring;
mod moving;
mod node_info;
mod packaging;
mod repair;
mod restore;
mod restore_settings;
mod safeguards;
mod script;
mod several_keys;
mod shape_registry;
mod shapes;
#[path = "../operator/shell.rs"]
mod shell;
mod space;
mod systemd;
mod terminal;
mod types;
mod usage;
