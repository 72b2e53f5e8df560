//! Reloads the configuration file and the certificates, on SIGHUP or `dynamo-ctl node reload`.
//!
//! Each of the two is applied completely or not at all. They are independent, so that a typo in the file
//! cannot block a certificate renewal.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_core::effect::Reply;
use shared::error::Failure;
use shared::wire::admin::Done;
use shared::wire::node::{ConfigurationReport, Reload};
use tokio::sync::{Mutex, mpsc};

use crate::audit::Asked;
use crate::inbox::{NodeEvent, ReplyTo};
use crate::server::ServerContext;
use crate::telemetry::log;
use crate::{Config, Daemon, systemd};

/// An administrator's request, which is in the audit log already.
pub(crate) type Request = (Asked, ReplyTo);

/// The requests that wait for the daemon.
#[derive(Debug)]
pub(crate) struct Requests(mpsc::UnboundedSender<Request>, Mutex<mpsc::UnboundedReceiver<Request>>);

impl Default for Requests {
    fn default() -> Self {
        let (sender, receiver) = mpsc::unbounded_channel();
        Self(sender, Mutex::new(receiver))
    }
}

impl Requests {
    pub(crate) fn push(&self, asked: Asked, to: ReplyTo) {
        _ = self.0.send((asked, to));
    }

    pub(crate) async fn next(&self) -> Option<Request> {
        self.1.lock().await.recv().await
    }
}

/// The configuration of a running node.
#[derive(Debug)]
pub(crate) struct LiveConfig {
    running: Config,
    /// The last valid contents of the file.
    file: Config,
    server: Arc<ServerContext>,
}

impl LiveConfig {
    pub(crate) fn new(config: &Config, server: &Arc<ServerContext>) -> Self {
        let mut live = Self { running: config.clone(), file: config.clone(), server: Arc::clone(server) };
        if let Some(level) = log::initial_level() {
            level.clone_into(&mut live.running.log.level);
        }
        server.clients.slow_log.set_threshold_ms(config.log.slow_request_ms);
        live.publish(None);
        live
    }

    async fn read(&self) -> Result<Config, String> {
        let Some(path) = self.file.file.clone() else { return Ok(self.file.clone()) };
        let advertise = self.file.advertise.clone().filter(|_| self.file.is_advertise_overridden);
        let read = tokio::task::spawn_blocking(move || {
            // Reading a pipe again could block forever.
            if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
                return Err(format!("{} is not a regular file", path.display()));
            }
            Config::read_with(&path, advertise).map_err(|error| error.to_string())
        });
        read.await.map_err(|error| error.to_string())?
    }

    /// Adopts the reloadable settings and reports all changes. Returns the names of those adopted.
    fn adopt(&mut self, file: Config) -> Vec<String> {
        let (before, level) = (self.running.values(), self.running.log.level.clone());
        self.running.take_reloadable(&file);
        if file.log.level == self.file.log.level {
            // A level from the command line or the environment lasts until the file's is edited.
            self.running.log.level = level;
        }
        self.file = file;
        let (mut applied, mut text) = (Vec::new(), vec!["configuration reloaded".to_owned()]);
        let mut pending = Vec::new();
        for setting in self.running.settings(&self.file) {
            if setting.pending.is_some() {
                pending.push(setting.name);
            } else if let Some(old) = before.get(&setting.name).filter(|old| **old != setting.value) {
                text.push(format!("{}: {old} -> {}", setting.name, setting.value));
                applied.push(setting.name);
            }
        }
        log::set_level(&self.running.log.level);
        tracing::info!("{}", text.join("; "));
        if !pending.is_empty() {
            let warning = format!("restart required to apply {}", pending.join(", "));
            tracing::warn!("{warning}");
            text.push(warning);
        }
        self.server.auditor.note(text.join("; "));
        applied
    }

    fn publish(&self, reload: Option<Reload>) {
        let mut report = ConfigurationReport::default();
        let path = self.file.file.as_ref().and_then(|path| std::path::absolute(path).ok());
        report.file = path.map(|path| path.display().to_string());
        (report.settings, report.reload) = (self.running.settings(&self.file), reload);
        self.server.info.configuration.send_replace(report);
    }
}

/// Reloads everything, and answers the request if there is one.
pub(crate) async fn reload(daemon: &mut Daemon, request: Option<Request>) {
    systemd::notify(&[sd_notify::NotifyState::Reloading]);
    let mut errors = Vec::new();
    if let Some(error) = reload_settings(daemon).await {
        errors.push(format!("configuration reload failed, so no setting was changed: {error}"));
    }
    match daemon.reload().await {
        Ok(()) => tracing::info!("certificates reloaded"),
        Err(error) => {
            errors.push(format!("certificate reload failed; keeping the current certificates: {error}"));
        }
    }
    let server = &daemon.server;
    for error in &errors {
        tracing::error!("{error}");
        server.auditor.note(error.clone());
    }
    systemd::notify(&[sd_notify::NotifyState::Ready]);
    if let Some((asked, to)) = request {
        let version = server.state_version.load(Relaxed);
        let result = if errors.is_empty() {
            Ok(Done::Set { version })
        } else {
            Err(Failure::Refused { reason: errors.join("; ") })
        };
        let reply = Reply::Admin(result.clone());
        server.auditor.answered(asked, &result, version, move || to.send(reply));
    }
}

/// Returns the error, if the file was rejected.
async fn reload_settings(daemon: &mut Daemon) -> Option<String> {
    let (live, mut reload) = (&mut daemon.config, Reload::default());
    reload.at_ms = crate::clocks::wall().0;
    match live.read().await {
        Ok(file) => {
            reload.applied = live.adopt(file);
            live.server.clients.slow_log.set_threshold_ms(live.running.log.slow_request_ms);
            daemon.gateway.set_limits(&live.running.gateway);
            _ = live
                .server
                .dispatcher
                .done
                .send(NodeEvent::Reconfigured(Box::new(live.running.core.clone())));
        }
        Err(error) => reload.error = Some(error),
    }
    live.publish(Some(reload.clone()));
    reload.error
}
