//! Protocol tests of the paper's claims, the safety rules and admin operations. They share one binary,
//! because each separate one would compile the fixture again.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic in a test is a finding")]

/// A value with some fields changed. Settings are `#[non_exhaustive]`, which rules out struct update syntax.
macro_rules! changed {
    ($base:expr; $($field:ident: $value:expr),+) => {{
        let mut value = Clone::clone(&$base);
        $(value.$field = $value;)+
        value
    }};
}

/// A bucket patch that sets these fields.
macro_rules! patch {
    ($($field:ident: $value:expr),+) => {
        changed!(dynamo_types::wire::settings::BucketConfigPatch::default(); $($field: $value),+)
    };
}

mod addresses;
mod ancestors;
mod anti_entropy;
mod background;
mod bootstrap;
mod buckets;
mod consensus;
mod data_loss;
mod decoders;
mod dismissal;
mod distance;
mod fallbacks;
mod fixture;
mod full_disks;
mod hedging;
mod hints;
mod loss_risk;
mod metadata;
mod order;
mod outcomes;
mod pages;
mod paper;
mod purging;
mod replicas;
mod required_upgrade;
mod restarts;
mod ring;
mod scan;
mod streaming;
mod trace;
mod types;
mod upgrades;
mod voters;
mod wide_area;
