//! Operations that failed and have not succeeded since. `doctor` reports each one.
//!
//! Report every attempt of work that nobody waits for, instead of only logging its errors.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use dynamo_types::wire::node::FailingOperation;

use crate::clocks::wall;
use crate::diagnostics::warnings::HAS_FINDING;

/// By operation, which completes "the node cannot ...".
#[derive(Debug, Default)]
pub(crate) struct Failing {
    operations: Mutex<BTreeMap<String, FailingOperation>>,
    /// When each operation that can never succeed last failed.
    refusals: Mutex<BTreeMap<&'static str, Instant>>,
}

/// For how long a refusal is reported.
const REFUSAL_LIFETIME: Duration = Duration::from_mins(1);

impl Failing {
    /// Records the result of an attempt.
    pub(crate) fn track<T>(&self, operation: &str, result: &Result<T, impl Display>) {
        match result {
            Ok(_) => self.succeeded(operation),
            Err(error) => self.failed(operation, error),
        }
    }

    /// Logs the error, unless the last attempt had the same.
    pub(crate) fn failed(&self, operation: &str, error: &impl Display) {
        if self.record(operation, error, false) {
            tracing::warn!(name: HAS_FINDING, %error, "cannot {operation}");
        }
    }

    /// Like [`Self::failed`], for an operation that is fixed by no longer attempting it.
    pub(crate) fn refused(&self, operation: &'static str, remedy: &str) {
        self.refusals.lock().unwrap_or_else(PoisonError::into_inner).insert(operation, Instant::now());
        self.failed(operation, &remedy);
    }

    /// Records a failure without logging it. Returns whether the error is new.
    pub(crate) fn record(&self, operation: &str, error: &impl Display, prevents_start: bool) -> bool {
        let mut all = self.lock();
        let error = error.to_string();
        let failing = all.entry(operation.to_owned()).or_insert_with(|| FailingOperation {
            operation: operation.to_owned(),
            since_ms: wall().0,
            prevents_start,
            ..FailingOperation::default()
        });
        failing.attempts += 1;
        std::mem::replace(&mut failing.error, error) != failing.error
    }

    pub(crate) fn succeeded(&self, operation: &str) {
        if let Some(failing) = self.lock().remove(operation) {
            tracing::info!(failed_attempts = failing.attempts, "able to {operation} again");
        }
    }

    pub(crate) fn list(&self) -> Vec<FailingOperation> {
        let mut refusals = self.refusals.lock().unwrap_or_else(PoisonError::into_inner);
        for (operation, _) in refusals.extract_if(.., |_, at| at.elapsed() > REFUSAL_LIFETIME) {
            self.lock().remove(operation);
        }
        self.lock().values().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, FailingOperation>> {
        self.operations.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
