//! The audit log's writer thread. It writes queued events with one sync, then runs their callbacks.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Instant;

use dynamo_types::id::Name;

use super::coalesce::Coalescer;
use super::log::Log;
use super::{AuditError, Backlog, Event, Refusal};
use crate::diagnostics::failed_tasks::Failing;

/// The maximum number of jobs per sync.
const BATCH_MAX: usize = 256;

/// The line number of an event that was only counted. Real ones start at 1.
pub(super) const COALESCED: u64 = 0;

/// A callback that receives the event's sequence number once it is synced, or the write error.
pub(super) type Done = Box<dyn FnOnce(Result<u64, AuditError>) + Send>;

pub(super) enum Job {
    /// Writes an event.
    Write { event: Box<Event>, done: Done },
    /// Writes a mass deletion, or only counts it if the caller deletes from this bucket very often.
    Deletion { bucket: Name, event: Box<Event>, done: Done },
    /// Writes the first refusal of its kind, and counts repeats.
    Refusal(Refusal),
    /// Collects the count of dropped refusals from the backlog.
    Lost,
    /// Flushes everything and exits.
    Close,
}

pub(super) struct AuditWriter {
    log: Log,
    inbox: Receiver<Job>,
    backlog: Arc<Backlog>,
    coalescer: Coalescer,
    is_closing: bool,
    failing: Arc<Failing>,
}

impl AuditWriter {
    pub(super) fn new(log: Log, inbox: Receiver<Job>, backlog: Arc<Backlog>, failing: Arc<Failing>) -> Self {
        Self { log, inbox, backlog, coalescer: Coalescer::default(), is_closing: false, failing }
    }

    /// Runs until `Job::Close` arrives or all senders are dropped.
    pub(super) fn run(mut self) {
        while !self.is_closing {
            let jobs = self.next();
            self.work(jobs);
        }
    }

    /// Waits for the next batch of jobs. Returns an empty batch when the coalescing window ends.
    fn next(&mut self) -> Vec<Job> {
        let first = match self.coalescer.deadline() {
            None => self.inbox.recv().map_err(|_| RecvTimeoutError::Disconnected),
            Some(deadline) => self.inbox.recv_timeout(deadline.saturating_duration_since(Instant::now())),
        };
        match first {
            Ok(first) => std::iter::once(first).chain(self.inbox.try_iter().take(BATCH_MAX)).collect(),
            Err(RecvTimeoutError::Timeout) => Vec::new(),
            Err(RecvTimeoutError::Disconnected) => vec![Job::Close],
        }
    }

    fn work(&mut self, jobs: Vec<Job>) {
        let now = Instant::now();
        let mut events = Vec::new();
        let mut waiting = Vec::new();
        for job in jobs {
            match job {
                Job::Write { event, done } => {
                    waiting.push((events.len(), done));
                    events.push(*event);
                }
                Job::Deletion { bucket, event, done } => {
                    if self.coalescer.note_deletion(event.who.clone(), bucket, now) {
                        tracing::info!(
                            who = event.who,
                            from = event.from,
                            what = event.what,
                            "mass deletion"
                        );
                        waiting.push((events.len(), done));
                        events.push(*event);
                    } else {
                        done(Ok(COALESCED));
                    }
                }
                Job::Refusal(refusal) => {
                    self.backlog.waiting.fetch_sub(1, Relaxed);
                    events.extend(self.coalescer.note(refusal, now));
                }
                Job::Lost => self.coalescer.note_others(self.backlog.lost.swap(0, Relaxed), now),
                Job::Close => self.is_closing = true,
            }
        }
        events.extend(if self.is_closing { self.coalescer.flush() } else { self.coalescer.due(now) });
        let written = if events.is_empty() { Ok(Vec::new()) } else { self.append(events) };
        for (index, done) in waiting {
            let sequence = |numbers: &Vec<u64>| numbers.get(index).copied().unwrap_or_default();
            done(written.as_ref().map(sequence).map_err(Clone::clone));
        }
    }

    fn append(&mut self, events: Vec<Event>) -> Result<Vec<u64>, AuditError> {
        let appended = self.log.append(events);
        self.failing.track("write the audit log", &appended);
        appended.map_err(|error| AuditError(error.to_string()))
    }
}
