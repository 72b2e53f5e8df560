//! Applies a changed configuration file to a running node, completely or not at all.

use std::sync::Arc;

use dynamo_types::wire::node::{ConfigurationReport, Reload};

use crate::config::Config;
use crate::context::ServerContext;
use crate::context::inbox::NodeEvent;
use crate::daemon::fatal::{Exit, FatalError};
use crate::daemon::logging;
use crate::diagnostics::warnings::HAS_FINDING;
use crate::gateway::Gateway;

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
        if let Some(level) = logging::initial_level() {
            level.clone_into(&mut live.running.log.level);
        }
        server.clients.slow_log.set_threshold_ms(config.log.slow_request_ms);
        live.publish(None);
        live
    }

    /// Returns the error, if the file was rejected.
    pub(crate) async fn reload(&mut self, gateway: &Gateway) -> Option<String> {
        let mut reload = Reload::default();
        reload.at_ms = crate::clocks::wall().0;
        match self.read().await {
            Ok(file) => {
                reload.applied = self.adopt(file);
                self.server.clients.slow_log.set_threshold_ms(self.running.log.slow_request_ms);
                gateway.set_limits(&self.running.gateway);
                let core = Box::new(self.running.core.clone());
                _ = self.server.dispatcher.control.send(NodeEvent::Reconfigured(core));
            }
            Err(error) => reload.error = Some(error),
        }
        self.publish(Some(reload.clone()));
        reload.error
    }

    async fn read(&self) -> Result<Config, String> {
        let file = self.file.clone();
        tokio::task::spawn_blocking(move || reread(&file).map_err(|error| error.cause))
            .await
            .map_err(|error| error.to_string())?
    }

    /// Adopts the reloadable settings and reports all changes. Returns the names of those adopted.
    fn adopt(&mut self, file: Config) -> Vec<String> {
        let before = self.running.values();
        let level = self.running.log.level.clone();
        self.running.take_reloadable(&file);
        if file.log.level == self.file.log.level {
            // A level from the command line or the environment lasts until the file's is edited.
            self.running.log.level = level;
        }
        self.file = file;
        let mut applied = Vec::new();
        let mut text = vec!["configuration reloaded".to_owned()];
        let mut pending = Vec::new();
        for setting in self.running.settings(&self.file) {
            if setting.pending.is_some() {
                pending.push(setting.name);
            } else if let Some(old) = before.get(&setting.name).filter(|old| **old != setting.value) {
                text.push(format!("{}: {old} -> {}", setting.name, setting.value));
                applied.push(setting.name);
            }
        }
        logging::set_level(&self.running.log.level);
        tracing::info!("{}", text.join("; "));
        if !pending.is_empty() {
            let warning = format!("restart required to apply {}", pending.join(", "));
            tracing::warn!(name: HAS_FINDING, "{warning}");
            text.push(warning);
        }
        self.server.auditor.note(text.join("; "));
        applied
    }

    fn publish(&self, reload: Option<Reload>) {
        let mut report = ConfigurationReport::default();
        let path = self.file.file.as_ref().and_then(|path| std::path::absolute(path).ok());
        report.file = path.map(|path| path.display().to_string());
        report.settings = self.running.settings(&self.file);
        report.reload = reload;
        self.server.configuration.send_replace(report);
    }
}

/// Reading a pipe again could block forever.
pub(crate) fn is_rereadable(config: &Config) -> bool {
    !config.file.as_ref().is_some_and(|path| path.metadata().is_ok_and(|metadata| !metadata.is_file()))
}

/// Reads the configuration's file again, with the same command line and environment. It blocks.
pub(crate) fn reread(config: &Config) -> Result<Config, FatalError> {
    let Some(path) = &config.file else { return Ok(config.clone()) };
    if !is_rereadable(config) {
        let cause = format!("{} is not a regular file", path.display());
        return Err(FatalError::new(Exit::Configuration, "cannot reload", &cause, "restart the node"));
    }
    let advertise = if config.is_advertise_overridden { config.advertise.clone() } else { None };
    Ok(Config::read_with(path, advertise, &config.environment)?)
}
