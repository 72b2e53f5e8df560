//! Settings of buckets and tokens that their released types lack. They are part of the cluster metadata, and
//! are deleted with their bucket or token.

use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

use super::protocol::DemandSince;
use super::usage::Usage;
use crate::error::Failure;
use crate::id::Name;

/// [`Failure`] cannot grow, so a quota error is a `Refused` that starts with this.
const QUOTA_EXCEEDED: &str = "quota exceeded";

/// Additional settings of a bucket.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BucketOptions {
    /// Its soft quota.
    pub quota: Quota,
    /// Whether every operation goes through consensus. It cannot be turned off.
    pub linearizable: bool,
}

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
                    "{QUOTA_EXCEEDED}: bucket {bucket} holds {used} {unit} (quota {limit}); nothing was \
                     written: delete keys or raise the quota"
                );
                return Err(Failure::Refused { reason });
            }
        }
        Ok(())
    }
}

impl Failure {
    /// Whether a write was refused because its bucket is over its quota.
    pub fn is_over_quota(&self) -> bool {
        matches!(self, Self::Refused { reason } if reason.starts_with(QUOTA_EXCEEDED))
    }
}

/// Changes to [`BucketOptions`]. `None` keeps a setting, and `Some(None)` removes a limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BucketOptionsPatch {
    /// [`Quota::bytes`].
    pub quota_bytes: Option<Option<u64>>,
    /// [`Quota::keys`].
    pub quota_keys: Option<Option<u64>>,
    /// [`BucketOptions::linearizable`]. An existing bucket has to be last-writer-wins.
    pub linearizable: Option<bool>,
}

impl BucketOptionsPatch {
    /// The options after the change.
    pub fn apply(self, before: BucketOptions) -> BucketOptions {
        let quota = Quota {
            bytes: self.quota_bytes.unwrap_or(before.quota.bytes),
            keys: self.quota_keys.unwrap_or(before.quota.keys),
        };
        BucketOptions { quota, linearizable: self.linearizable.unwrap_or(before.linearizable) }
    }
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
