//! Signal handling: graceful shutdown and reload.
//!
//! Shutdown completes even if the disk hangs. Acknowledged writes are already on disk, and a store that was
//! not closed recovers as after a crash.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::timeout;

use crate::daemon::{Daemon, Fault};
use crate::fatal::{Exit, FatalError};
use crate::reload::reload;
use crate::systemd;

/// How long startup may continue after a stop signal, so that the node can then shut down gracefully.
const START_MAX: Duration = Duration::from_secs(5);

/// The overall shutdown timeout. It is shorter than a service manager's, and longer than a shutdown with a
/// responsive disk.
const STOP_MAX: Duration = Duration::from_secs(35);

/// Handlers for SIGTERM, SIGINT and SIGHUP.
///
/// Install them before starting the node, so that an early signal is neither lost nor fatal.
#[derive(Debug)]
pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hang_up: Signal,
    is_told_to_stop: bool,
}

impl Signals {
    /// Installs the handlers. Requires a tokio runtime.
    pub fn listen() -> Result<Self, FatalError> {
        let listen = |kind| signal(kind).map_err(|error| no_signals(&error));
        Ok(Self {
            terminate: listen(SignalKind::terminate())?,
            interrupt: listen(SignalKind::interrupt())?,
            hang_up: listen(SignalKind::hangup())?,
            is_told_to_stop: false,
        })
    }

    /// Awaits `start`. Returns `None` if a stop signal arrived and startup then timed out.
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
            tracing::warn!("stopped before startup completed");
        }
        started.ok()
    }

    /// Runs the daemon until a stop signal or a fatal error.
    ///
    /// SIGTERM and SIGINT stop it. SIGHUP reloads its configuration and certificates.
    pub async fn run(mut self, mut daemon: Daemon) -> Result<(), FatalError> {
        let mut reporting = pin!(systemd::report(daemon.lifecycle()));
        let server = Arc::clone(&daemon.server);
        while !self.is_told_to_stop {
            tokio::select! {
                never = &mut reporting => match never {},
                _ = self.terminate.recv() => self.is_told_to_stop = true,
                _ = self.interrupt.recv() => self.is_told_to_stop = true,
                _ = self.hang_up.recv() => reload(&mut daemon, None).await,
                Some(request) = server.info.reloads.next() => reload(&mut daemon, Some(request)).await,
                fault = daemon.failed() => return Err(fault.into()),
            }
        }
        tracing::info!("stopping");
        systemd::notify(&[sd_notify::NotifyState::Stopping, sd_notify::NotifyState::Status("stopping")]);
        if let Ok(stopped) = timeout(STOP_MAX, daemon.stop()).await {
            stopped?;
        } else {
            tracing::warn!("shutdown timed out waiting for the disk; the store was not closed cleanly");
        }
        tracing::info!("stopped");
        Ok(())
    }
}

fn no_signals(error: &std::io::Error) -> FatalError {
    FatalError {
        exit: Exit::Failed,
        error: "cannot install signal handlers".into(),
        cause: error.to_string(),
        hint: "restart the node".into(),
    }
}

impl From<Fault> for FatalError {
    fn from(fault: Fault) -> Self {
        let (exit, hint) = match &fault {
            Fault::Store(_) => (Exit::Poisoned, "restart the node; if the error recurs, check the disk"),
            Fault::Defect(_) => (Exit::Failed, "restart the node, and report this bug with its log"),
        };
        Self {
            exit,
            error: "the node stopped after a fatal error".into(),
            cause: fault.to_string(),
            hint: hint.into(),
        }
    }
}
