//! Operations that failed and have not succeeded since. `doctor` reports each one.
//!
//! Report every attempt of work that nobody waits for, instead of only logging its errors.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Mutex, MutexGuard, PoisonError};

use dynamo_types::wire::node::FailingOperation;

use crate::clocks::wall;
use crate::diagnostics::warnings::HAS_FINDING;

/// By operation, which completes "the node cannot ...".
#[derive(Debug, Default)]
pub(crate) struct Failing(Mutex<BTreeMap<String, FailingOperation>>);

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
        self.lock().values().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, FailingOperation>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
