//! The commands, typed against real clusters. One program, so that it is linked once and its tests wait side by side.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic in a test is a finding")]

mod applications;
mod audit;
mod authority;
mod backup;
mod bench;
mod book;
mod bucket;
mod certificates;
mod clients;
mod cluster;
mod conditional_api;
mod conflict;
mod data;
mod doctor;
mod dump;
mod elsewhere;
mod examples;
mod first_cluster;
mod gateway;
mod keeping;
mod listing;
mod monitoring;
mod moving;
mod node_info;
mod packaging;
mod readme;
mod repair;
mod restore;
mod ring;
mod rolling_restart;
mod saved;
mod script;
mod shapes;
mod site;
mod sites_manual;
mod space;
mod surroundings;
mod types;
mod unit;
mod write_order;
