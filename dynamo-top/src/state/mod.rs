//! The observed state of the cluster and its history, in bounded memory. No I/O and no system clock.

pub mod baseline;
pub mod clock;
pub mod cluster;
pub mod conflicts;
pub mod diagnostics;
pub mod event_log;
pub mod failures;
pub mod history;
pub mod node;
pub mod readings;
pub mod replica_stats;
pub mod reports;
pub mod scale;
pub mod slow_log;
pub mod timeline;
