//! The audit log: a hash-chained, synced record of every administrative change, mass deletion and refusal.
//!
//! An admin request is logged before it runs, and its result before the response is sent, so no change goes
//! unrecorded. A request that cannot be logged is refused. Full files are rotated and never deleted.
//!
//! | module | purpose |
//! |---|---|
//! | `events` | builds events |
//! | `describe` | admin requests as text and JSON |
//! | `deletion` | mass deletions |
//! | `coalesce` | combines repeated refusals and deletions |
//! | `writer` | the writer thread |
//! | `log` | chains, appends and syncs lines |
//! | `files` | rotation and recovery |
//! | `pages` | reads |
//!
//! An audit entry is synced before each admin request, which is rejected if that fails, and another before its response.
//! Repeated rejections are coalesced so that they cannot fill the disk.

mod coalesce;
mod deletion;
mod describe;
mod events;
mod files;
mod log;
mod pages;
mod writer;

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{self, Sender};
use std::thread::JoinHandle;

use dynamo_core::interface::effect::FinalOutcome;
use dynamo_core::metadata::ClusterState;
use dynamo_transport::{Connection, Identity};
use dynamo_types::id::Boot;
use dynamo_types::wire::admin::AdminResult;
use dynamo_types::wire::audit::{AuditEvent, AuditKind, AuditLine};
use dynamo_types::wire::control::Command;
use tokio::sync::oneshot;

use crate::diagnostics::failed_tasks::Failing;
pub(crate) use events::{command_text, result_text};
use files::Files;
use log::Log;
use writer::{AuditWriter, Job};

/// The payload of one audit log line.
pub(crate) type Event = AuditEvent<serde_json::Value>;

/// Capacity of the refusal queue. Further refusals are only counted.
const REFUSALS_WAITING_MAX: usize = 4096;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot write the audit log: {0}")]
pub(crate) struct AuditError(String);

/// The identity and address of a request's sender.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Caller {
    /// The certificate's role and name, and its serial number. `None` if the caller is unauthenticated.
    pub(crate) known: Option<(String, String)>,
    pub(crate) from: SocketAddr,
}

impl Caller {
    pub(crate) fn of(connection: &Connection) -> Self {
        Self::new(Some(connection.identity()), connection.remote_addr())
    }

    pub(crate) fn new(identity: Option<&Identity>, from: SocketAddr) -> Self {
        Self { known: identity.map(|identity| (identity.to_string(), identity.serial.clone())), from }
    }
}

/// A logged request whose result has not been logged yet.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct PendingEntry {
    sequence: u64,
    event: Box<Event>,
}

/// A rejected connection or request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) caller: Caller,
    /// A description of the attempted action.
    pub(crate) what: String,
    /// A stable error code.
    pub(crate) code: String,
    pub(crate) reason: String,
}

/// Owns the audit log's writer thread.
#[derive(Debug)]
pub(crate) struct Audit {
    auditor: Auditor,
    writer: JoinHandle<()>,
}

/// A cheaply cloned handle for submitting events. Queued events are still written after the last handle is
/// dropped.
#[derive(Debug, Clone)]
pub(crate) struct Auditor {
    jobs: Sender<Job>,
    backlog: Arc<Backlog>,
    files: Arc<Files>,
    failing: Arc<Failing>,
}

/// Counts the refusals queued for the writer.
#[derive(Debug, Default)]
struct Backlog {
    waiting: AtomicUsize,
    /// Refusals whose details were dropped because a queue was full.
    lost: AtomicU64,
}

impl Audit {
    /// Opens the audit log in `dir`, verifies the active file, and logs the node's start. Blocks on the
    /// disk.
    pub(crate) fn open(dir: &Path, boot: Boot) -> io::Result<Self> {
        let files = Arc::new(Files::new(dir.to_owned(), files::FILE_BYTES_MAX));
        let mut log = Log::new(Arc::clone(&files));
        match log.append(vec![events::started(boot)]) {
            Err(error) if is_full(&error) => {
                // Start anyway, so that data can be read and space freed. Admin changes are refused until
                // then.
                tracing::error!(%error, "cannot write the audit log; administrative changes will be refused");
            }
            noted => drop(noted?),
        }
        let (jobs, inbox) = mpsc::channel();
        let backlog = Arc::<Backlog>::default();
        let failing = Arc::<Failing>::default();
        let writer = AuditWriter::new(log, inbox, Arc::clone(&backlog), Arc::clone(&failing));
        let writer = std::thread::Builder::new().name("audit".into()).spawn(move || writer.run())?;
        Ok(Self { auditor: Auditor { jobs, backlog, files, failing }, writer })
    }

    pub(crate) fn auditor(&self) -> Auditor {
        self.auditor.clone()
    }

    /// Writes all pending events and counts, then stops the thread. Blocks on the disk.
    pub(crate) fn close(self) {
        // If the thread has already exited, there is nothing left to write.
        let _ = self.auditor.jobs.send(Job::Close);
        if self.writer.join().is_err() {
            tracing::error!("audit log writer thread panicked");
        }
    }
}

/// The file in `dir` that a starting node must be able to append to.
pub(crate) fn active_file(dir: &Path) -> PathBuf {
    Files::new(dir.to_owned(), files::FILE_BYTES_MAX).active()
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

impl Auditor {
    /// The failing operations of the daemon. The audit log is the first to need them.
    pub(crate) fn failing(&self) -> Arc<Failing> {
        Arc::clone(&self.failing)
    }

    /// Logs an admin request, and returns once the entry is synced.
    pub(crate) async fn log_request(
        &self,
        caller: &Caller,
        command: &Command,
        state_before: u64,
        state: Option<&ClusterState>,
    ) -> Result<PendingEntry, AuditError> {
        let event = events::request(caller, command, state_before, state);
        let sequence = self.sync(|done| Job::Write { event: Box::new(event.clone()), done }).await?;
        Ok(PendingEntry { sequence, event: Box::new(event) })
    }

    /// Logs the result of an admin request. Calls `then` once the entry is synced or the write has failed.
    pub(crate) fn log_result(
        &self,
        pending: PendingEntry,
        result: &AdminResult,
        state_after: u64,
        then: impl FnOnce() + Send + 'static,
    ) {
        self.write(events::result(pending, result, state_after), move |written| {
            if let Err(error) = written {
                // The change is already applied, so the administrator still gets the response.
                tracing::error!(%error, "administrative change applied, but its result is missing from the audit log");
            }
            then();
        });
    }

    /// Logs what became of a request whose result was logged as unknown.
    pub(crate) fn log_outcome(&self, pending: PendingEntry, outcome: &FinalOutcome, state_after: u64) {
        self.write(events::outcome(pending, outcome, state_after), drop);
    }

    /// Logs an informational event without blocking.
    pub(crate) fn note(&self, message: String) {
        self.write(events::note(message), drop);
    }

    /// Like [`Self::note`], for news of another node. `news` follows its name.
    pub(crate) fn note_of_peer(&self, peer: String, news: impl std::fmt::Display) {
        let event = events::note(format!("{peer} {news}"));
        self.write(Event { peer: Some(peer), ..event }, drop);
    }

    /// Logs an event reported by a caller. `then` runs on the writer thread, and may block.
    pub(crate) fn note_by(&self, caller: &Caller, what: String, then: impl FnOnce() + Send + 'static) {
        self.write(events::of_caller(AuditKind::Note, what, caller), move |_| then());
    }

    /// Records a refusal without blocking. Repeats are coalesced.
    pub(crate) fn refused(&self, refusal: Refusal) {
        if self.backlog.waiting.fetch_add(1, Relaxed) >= REFUSALS_WAITING_MAX {
            self.backlog.waiting.fetch_sub(1, Relaxed);
            self.count_dropped(1);
            return;
        }
        // The writer thread exits only at shutdown.
        let _ = self.jobs.send(Job::Refusal(refusal));
    }

    /// Counts refusals whose details were dropped.
    pub(crate) fn count_dropped(&self, count: u64) {
        self.backlog.lost.fetch_add(count, Relaxed);
        let _ = self.jobs.send(Job::Lost);
    }

    /// Reads up to `limit` lines after sequence number `after`, within the size limit of a response. Blocks on
    /// the disk.
    pub(crate) fn read(&self, after: u64, limit: u32) -> io::Result<Vec<AuditLine>> {
        pages::page(&self.files, after, limit)
    }

    /// The latest results and notes. Blocks on the disk.
    pub(crate) fn tail(&self) -> io::Result<Vec<AuditLine>> {
        pages::tail(&self.files)
    }

    /// Submits a job, and returns its entry's sequence number once that is synced.
    async fn sync(&self, job: impl FnOnce(writer::Done) -> Job) -> Result<u64, AuditError> {
        let (written, receiver) = oneshot::channel();
        // A job that cannot be sent closes the channel.
        drop(self.jobs.send(job(Box::new(move |result| drop(written.send(result))))));
        receiver.await.unwrap_or_else(|_| Err(AuditError("the writer thread has exited".into())))
    }

    fn write(&self, event: Event, done: impl FnOnce(Result<u64, AuditError>) + Send + 'static) {
        if let Err(unsent) = self.jobs.send(Job::Write { event: Box::new(event), done: Box::new(done) })
            && let Job::Write { done, .. } = unsent.0
        {
            done(Err(AuditError("the writer thread has exited".into())));
        }
    }
}

#[cfg(test)]
mod tests;
