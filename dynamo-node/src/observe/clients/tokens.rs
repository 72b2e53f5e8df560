//! This node's state for each token: its rate limiter, and its name after it was revoked.

use std::collections::{BTreeMap, VecDeque};
use std::num::NonZeroU32;
use std::sync::{Mutex, PoisonError, RwLock};
use std::time::{Duration, Instant};

use dynamo_core::metadata::ClusterState;
use dynamo_types::id::Name;
use dynamo_types::wire::access::SecretHash;

use super::lock;

const REVOKED_MAX: usize = 1_024;

/// The burst allowed to an idle token, as a duration at its rate.
const BURST: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Tokens {
    limiters: RwLock<BTreeMap<Name, Mutex<Limiter>>>,
    names: Mutex<Names>,
}

#[derive(Debug, Default)]
struct Names {
    valid: BTreeMap<SecretHash, Name>,
    /// Newest first.
    revoked: VecDeque<(SecretHash, Name)>,
}

/// A token bucket, kept as the time at which it is full again.
#[derive(Debug)]
struct Limiter {
    rate: NonZeroU32,
    full_at: Instant,
}

impl Limiter {
    fn take(&mut self, rate: NonZeroU32, cost: u32, now: Instant) -> Result<(), Duration> {
        if self.rate != rate || self.full_at < now {
            *self = Self { rate, full_at: now };
        }
        let interval = Duration::from_secs(1) / rate.get();
        let wait = (self.full_at + interval).saturating_duration_since(now + BURST);
        if !wait.is_zero() {
            return Err(wait);
        }
        // A cost above the balance becomes debt. Otherwise a command with more keys than the rate could never run.
        self.full_at += interval * cost;
        Ok(())
    }
}

impl Tokens {
    /// Charges `cost` requests to a token, or returns how long it must wait.
    pub(crate) fn take(
        &self,
        name: &Name,
        rate: NonZeroU32,
        cost: u32,
        now: Instant,
    ) -> Result<(), Duration> {
        if let Some(limiter) = self.limiters.read().unwrap_or_else(PoisonError::into_inner).get(name) {
            return lock(limiter).take(rate, cost, now);
        }
        let mut limiters = self.limiters.write().unwrap_or_else(PoisonError::into_inner);
        let limiter = limiters.entry(name.clone()).or_insert(Mutex::new(Limiter { rate, full_at: now }));
        lock(limiter).take(rate, cost, now)
    }

    /// Adds to the cost of a request that `take` has admitted.
    pub(crate) fn add_cost(&self, name: &Name, cost: u32, now: Instant) {
        if let Some(limiter) = self.limiters.read().unwrap_or_else(PoisonError::into_inner).get(name) {
            let Limiter { rate, full_at } = &mut *lock(limiter);
            *full_at = now.max(*full_at) + Duration::from_secs(cost.into()) / rate.get();
        }
    }

    /// The name of a token that has been valid since this node started.
    pub(crate) fn former_name(&self, hash: &SecretHash) -> Option<Name> {
        let names = lock(&self.names);
        let revoked = names.revoked.iter().find(|(known, _)| known == hash).map(|(_, name)| name);
        revoked.or_else(|| names.valid.get(hash)).cloned()
    }

    /// Returns the tokens that this version of the metadata revokes.
    pub(super) fn adopt(&self, state: &ClusterState) -> Vec<Name> {
        self.limiters.write().unwrap_or_else(PoisonError::into_inner).retain(|name, _| {
            state.token_options.get(name).is_some_and(|options| options.requests_per_second.is_some())
        });
        let valid =
            state.access_tokens.iter().map(|(hash, token)| (*hash, token.grant.name.clone())).collect();
        let mut names = lock(&self.names);
        let mut revoked = std::mem::replace(&mut names.valid, valid);
        revoked.retain(|hash, _| !state.access_tokens.contains_key(hash));
        revoked.clone().into_iter().for_each(|token| names.revoked.push_front(token));
        names.revoked.truncate(REVOKED_MAX);
        revoked.into_values().collect()
    }
}
