//! Shutdown: from a signal to a closed store, in that order; and the signal that does not end but renews.
//!
//! A node that is told to stop ends, whatever its disk does: what was acknowledged is on it already, and a store that
//! was not closed in order is opened like one after a crash.

use std::pin::pin;
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::timeout;

use crate::daemon::{Daemon, Fault};
use crate::service;
use crate::trouble::{Exit, Trouble};

/// How long a node that was told to stop may go on with its start, so that it can be stopped in order.
const START_MAX: Duration = Duration::from_secs(5);

/// How long stopping may take in all. Shorter than any service manager's patience, and longer than it ever takes with a
/// disk that answers.
const STOP_MAX: Duration = Duration::from_secs(35);

/// The signals that a node knows.
///
/// To be listened for before the node starts, so that one that comes early is neither lost nor deadly.
#[derive(Debug)]
pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hang_up: Signal,
    is_told_to_stop: bool,
}

impl Signals {
    /// Listens from now on. Must be called within a tokio runtime.
    pub fn listen() -> Result<Self, Trouble> {
        let listen = |kind| signal(kind).map_err(|error| no_signals(&error));
        Ok(Self {
            terminate: listen(SignalKind::terminate())?,
            interrupt: listen(SignalKind::interrupt())?,
            hang_up: listen(SignalKind::hangup())?,
            is_told_to_stop: false,
        })
    }

    /// What a start comes to; `None`: the node was told to stop, and its start took too long to wait for its end.
    pub async fn unless_stopped<T>(&mut self, start: impl Future<Output = T>) -> Option<T> {
        let mut start = pin!(start);
        tokio::select! {
            started = &mut start => return Some(started),
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
        self.is_told_to_stop = true;
        let started = timeout(START_MAX, start).await;
        if started.is_err() {
            tracing::warn!("stopped in the middle of its start, which did not come to an end");
        }
        started.ok()
    }

    /// Runs the daemon until it is told to stop, or cannot go on.
    ///
    /// SIGTERM and SIGINT stop it. SIGHUP makes it read its certificates again; it keeps the old ones if the new ones
    /// cannot be used.
    pub async fn run(mut self, mut daemon: Daemon) -> Result<(), Trouble> {
        let mut reporting = pin!(service::report(daemon.lifecycle()));
        while !self.is_told_to_stop {
            tokio::select! {
                never = &mut reporting => match never {},
                _ = self.terminate.recv() => self.is_told_to_stop = true,
                _ = self.interrupt.recv() => self.is_told_to_stop = true,
                _ = self.hang_up.recv() => {
                    service::tell(&[sd_notify::NotifyState::Reloading]);
                    match daemon.reload().await {
                        Ok(()) => tracing::info!("new certificates are in use"),
                        Err(error) => tracing::error!(%error, "the new certificates cannot be used, the old ones stay"),
                    }
                    service::tell(&[sd_notify::NotifyState::Ready]);
                }
                fault = daemon.failed() => return Err(fault.into()),
            }
        }
        tracing::info!("stopping");
        service::tell(&[sd_notify::NotifyState::Stopping, sd_notify::NotifyState::Status("stopping")]);
        if let Ok(stopped) = timeout(STOP_MAX, daemon.stop()).await {
            stopped?;
        } else {
            tracing::warn!("the disk does not answer: the store was not closed");
        }
        tracing::info!("stopped");
        Ok(())
    }
}

fn no_signals(error: &std::io::Error) -> Trouble {
    Trouble {
        exit: Exit::Failed,
        error: "cannot listen for signals".into(),
        cause: error.to_string(),
        hint: "start the node again".into(),
    }
}

impl From<Fault> for Trouble {
    fn from(fault: Fault) -> Self {
        let (exit, hint) = match &fault {
            Fault::Store(_) => {
                (Exit::Poisoned, "start the node again; look at the disk if that does not help")
            }
            Fault::Defect(_) => (Exit::Failed, "start the node again, and report what it has logged"),
        };
        Self { exit, error: "the node cannot go on".into(), cause: fault.to_string(), hint: hint.into() }
    }
}
