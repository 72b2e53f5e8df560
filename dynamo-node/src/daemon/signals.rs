//! Signal handling: graceful shutdown and reload.
//!
//! Shutdown completes even if the disk hangs. Acknowledged writes are already on disk, and a store that was
//! not closed recovers as after a crash.

use std::pin::pin;
use std::time::Duration;

use dynamo_types::error::Failure;
use dynamo_types::wire::control::Command;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::timeout;

use crate::daemon::fatal::{Exit, FatalError};
use crate::daemon::systemd;
use crate::daemon::{Daemon, Fault};
use crate::diagnostics::warnings::HAS_FINDING;

/// How long startup may continue after a stop signal, so that the node can then shut down gracefully.
const START_TIMEOUT: Duration = Duration::from_secs(5);

/// The overall shutdown timeout. It is shorter than a service manager's, and longer than a shutdown with a
/// responsive disk.
const STOP_TIMEOUT: Duration = Duration::from_secs(35);

/// Handlers for SIGTERM, SIGINT and SIGHUP.
///
/// Install them before starting the node, so that an early signal is neither lost nor fatal.
#[derive(Debug)]
pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hang_up: Signal,
    is_stop_requested: bool,
}

impl Signals {
    /// Installs the handlers. Requires a tokio runtime.
    pub fn listen() -> Result<Self, FatalError> {
        let listen = |kind| signal(kind).map_err(|error| signal_error(&error));
        Ok(Self {
            terminate: listen(SignalKind::terminate())?,
            interrupt: listen(SignalKind::interrupt())?,
            hang_up: listen(SignalKind::hangup())?,
            is_stop_requested: false,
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
        self.is_stop_requested = true;
        let started = timeout(START_TIMEOUT, start).await;
        if started.is_err() {
            tracing::warn!("stopped before startup completed");
        }
        started.ok()
    }

    /// Runs the daemon until a stop signal or a fatal error.
    ///
    /// SIGTERM and SIGINT stop it. SIGHUP and `dynamo-ctl node reload` reload its configuration and certificates. Changed
    /// certificate files are reloaded by themselves.
    pub async fn run(mut self, mut daemon: Daemon) -> Result<(), FatalError> {
        let mut reporting = pin!(systemd::report(daemon.server.lifecycle.clone()));
        let mut reloads = daemon.reloads.take().expect("this function consumes the daemon");
        while !self.is_stop_requested {
            tokio::select! {
                never = &mut reporting => match never {},
                _ = self.terminate.recv() => self.is_stop_requested = true,
                _ = self.interrupt.recv() => self.is_stop_requested = true,
                _ = self.hang_up.recv() => drop(reload(&mut daemon).await),
                Some((command, pending)) = reloads.recv() => {
                    let result = match command {
                        Command::InstallCertificate(pem) => install_certificate(&daemon, pem).await,
                        _ => reload(&mut daemon).await,
                    };
                    pending.finish_local(&daemon.server, result);
                }
                () = daemon.certificate_files.clone().changed() => drop(reload_certificates(&daemon).await),
                fault = daemon.failed() => return Err(fault.into()),
            }
        }
        tracing::info!("stopping");
        systemd::notify(&[sd_notify::NotifyState::Stopping, sd_notify::NotifyState::Status("stopping")]);
        if let Ok(stopped) = timeout(STOP_TIMEOUT, daemon.stop()).await {
            stopped?;
        } else {
            tracing::warn!("shutdown timed out waiting for the disk; the store was not closed cleanly");
        }
        tracing::info!("stopped");
        Ok(())
    }
}

/// Reloads the configuration and the certificates independently, so that a typo in the file cannot block a
/// certificate renewal.
async fn reload(daemon: &mut Daemon) -> Result<(), Failure> {
    systemd::notify(&[sd_notify::NotifyState::Reloading]);
    let mut errors = Vec::new();
    if let Some(error) = daemon.config.reload(&daemon.gateway).await {
        let error = format!("configuration reload failed, so no setting was changed: {error}");
        tracing::error!(name: HAS_FINDING, "{error}");
        daemon.server.auditor.note(error.clone());
        errors.push(error);
    }
    errors.extend(reload_certificates(daemon).await.err());
    systemd::notify(&[sd_notify::NotifyState::Ready]);
    if errors.is_empty() { Ok(()) } else { Err(Failure::Refused { reason: errors.join("; ") }) }
}

async fn reload_certificates(daemon: &Daemon) -> Result<(), String> {
    const OPERATION: &str = "load its certificates";
    let Err(error) = daemon.reload().await else {
        daemon.server.failing.succeeded(OPERATION);
        tracing::info!("certificates reloaded");
        return Ok(());
    };
    daemon.certificate_files.rejected();
    let message = format!("certificate reload failed; keeping the current certificates: {error}");
    if daemon.server.failing.record(OPERATION, &error, true) {
        tracing::error!(name: HAS_FINDING, "{message}");
        daemon.server.auditor.note(message.clone());
    }
    Err(message)
}

async fn install_certificate(daemon: &Daemon, pem: String) -> Result<(), Failure> {
    daemon.store_certificate(pem).await.map_err(|reason| Failure::Refused { reason })?;
    reload_certificates(daemon)
        .await
        .map_err(|error| Failure::Refused { reason: format!("the certificate was stored, but {error}") })
}

fn signal_error(error: &std::io::Error) -> FatalError {
    FatalError::new(Exit::Failed, "cannot install signal handlers", error, "restart the node")
}

impl From<Fault> for FatalError {
    fn from(fault: Fault) -> Self {
        let (exit, hint) = match &fault {
            Fault::Store(_) => (Exit::Poisoned, "restart the node; if the error recurs, check the disk"),
            Fault::Defect(_) => (Exit::Failed, "restart the node, and report this bug with its log"),
        };
        Self::new(exit, "the node stopped after a fatal error", &fault, hint)
    }
}
