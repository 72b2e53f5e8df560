//! Asks the members about the state of their cluster, and combines the answers.

pub(crate) mod bootstrap;
pub(crate) mod bucket_list;
pub(crate) mod buckets;
pub(crate) mod checkup;
pub(crate) mod conflicts;
pub(crate) mod health;
pub(crate) mod node_config;
pub(crate) mod partial;
pub(crate) mod purge_epochs;
pub(crate) mod readiness;
pub(crate) mod reports;
pub(crate) mod site_lag;
pub(crate) mod survey;
