//! Measurement types: compact histograms, data freshness and this process's resource usage.

pub mod buckets;
pub mod counts;
pub mod digest;
pub mod freshness;
pub mod op_kind;
pub mod usage;
