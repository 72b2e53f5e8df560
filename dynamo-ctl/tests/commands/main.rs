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
mod doctor;
mod dump;
mod encodings;
mod environment;
mod examples;
mod fake_hosts;
mod first_cluster;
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
mod readme;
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
mod sites_manual;
mod space;
mod systemd;
mod terminal;
mod types;
mod usage;
