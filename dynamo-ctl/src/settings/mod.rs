//! Checks and applies changes to the settings of buckets and of the cluster.

pub(crate) mod bucket;
pub(crate) mod convert;
pub(crate) mod defaults;
pub(crate) mod effects;
pub(crate) mod key_count;
pub(crate) mod profiles;
