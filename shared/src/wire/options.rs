//! Bucket quotas and token options. They are cluster metadata, and are deleted with their bucket or token.

use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

use super::protocol::DemandSince;
use super::usage::Usage;
use crate::error::Failure;
use crate::id::Name;

/// Soft limits on a bucket's cluster-wide [`Usage`]. `None` is unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Quota {
    /// The limit on [`Usage::bytes`].
    pub bytes: Option<u64>,
    /// The limit on [`Usage::keys`].
    pub keys: Option<u64>,
}

impl Quota {
    /// Whether there is any limit.
    pub fn is_set(self) -> bool {
        self != Self::default()
    }

    /// Fails with the error for writes if `usage` is above a limit.
    pub fn check(self, bucket: &Name, usage: Usage) -> Result<(), Failure> {
        for (limit, used, unit) in [(self.bytes, usage.bytes, "bytes"), (self.keys, usage.keys, "keys")] {
            if let Some(limit) = limit.filter(|&limit| used > limit) {
                let reason = format!(
                    "bucket {bucket} holds {used} {unit} (quota {limit}); nothing was \
                     written: delete keys or raise the quota"
                );
                return Err(Failure::OverQuota { reason });
            }
        }
        Ok(())
    }
}

/// The settings of a bucket that clients do not need for routing, so that its [`Bucket`](crate::map::Bucket) lacks them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BucketOptions {
    /// The soft quota.
    pub quota: Quota,
    /// Whether every operation goes through consensus.
    pub linearizable: bool,
}

/// Additional settings of a token.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TokenOptions {
    /// The rate limit at each node. `None` is unlimited.
    pub requests_per_second: Option<NonZeroU32>,
    /// Whether FLUSHDB and FLUSHALL are refused. Fixed when the token is issued.
    #[serde(with = "DemandSince::<4>")]
    pub denies_flush: bool,
}
