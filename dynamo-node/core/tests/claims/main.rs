//! Protocol tests of the paper's claims, the safety rules and admin operations. They share one binary,
//! because each separate one would compile the fixture again.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic in a test is a finding")]

mod anti_entropy;
mod background;
mod bootstrap;
mod buckets;
mod consensus;
mod decoders;
mod distance;
mod fixture;
mod hints;
mod lean;
mod losing;
mod metadata;
mod modules;
mod moving;
mod one_order;
mod pages;
mod paper;
mod pauses;
mod reaping;
mod replicas;
mod resending;
mod ring;
mod scan;
mod standing_in;
mod starts;
mod streaming;
mod trace;
mod twins;
mod types;
mod upgrades;
mod voters;
mod wide_area;
