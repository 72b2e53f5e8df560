//! The rules about late requests and their causes.

pub(super) mod explanations;
pub(super) mod outliers;
pub(super) mod slow_clients;
pub(super) mod slow_replicas;
pub(super) mod target;
