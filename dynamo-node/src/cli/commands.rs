//! The `run`, `check` and `version` subcommands.

use std::io::Write;
use std::sync::Arc;

use clap::CommandFactory;
use sd_notify::NotifyState;
use tokio::runtime::Builder;

use crate::cli::{Cli, ConfigArgs, RunArgs};
use crate::config::{Config, Environment};
use crate::context::RestartCheck;
use crate::daemon::fatal::{Exit, FatalError};
use crate::daemon::host::data_disk;
use crate::daemon::host::mounts::Mounts;
use crate::daemon::pid_file::PidFile;
use crate::daemon::preflight::{self, Checked};
use crate::daemon::signals::Signals;
use crate::daemon::{Daemon, logging, systemd};
use crate::daemon::{peer_list, start_failure};

/// Runs a node until a signal stops it.
pub fn run(args: &RunArgs) -> Result<(), FatalError> {
    let config = read_or_report(&args.source)?;
    logging::start(args.log_level.as_deref(), &config.log)?;
    for warning in config.environment.warning().into_iter().chain(config.memory_warning()) {
        tracing::warn!("{warning}");
    }
    // The allocator leaves much of each huge page unused.
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::warn!(%error, "cannot disable transparent huge pages, so memory use may be higher; allow the prctl system call");
    }
    // The current-thread scheduler runs tasks in wake order, so inputs that arrive together are batched.
    let threads = match config.threads() {
        1 => Builder::new_current_thread().enable_all().build(),
        threads => Builder::new_multi_thread().worker_threads(threads).enable_all().build(),
    };
    let runtime = threads.map_err(|error| {
        let hint = "raise the thread limit (ulimit -u)";
        FatalError::new(Exit::Failed, "cannot start the node's threads", &error, hint)
    })?;
    let pid_file = config.pid_file.clone();
    let result = runtime.block_on(async {
        let mut signals = Signals::listen()?;
        let Some(started) = signals.unless_stopped(Box::pin(start(&config))).await else {
            return Ok(());
        };
        if let Err(fatal) = &started {
            start_failure::report(&config, fatal.clone().into()).await;
        }
        let daemon = started?;
        data_disk::remember(&config, &Mounts::read());
        let node = daemon.server.node;
        let metadata = daemon.server.metadata.subscribe();
        tokio::spawn(peer_list::maintain(config.tls.clone(), node, metadata.clone()));
        let check = RestartCheck(Box::new(move |loaded| {
            let recorded =
                metadata.borrow().as_ref().and_then(|it| Some(it.state.members.get(&node)?.address));
            preflight::check_restart(&config, loaded, recorded)
        }));
        daemon.server.start_check.get_or_init(|| Arc::new(check.into()));
        // Created last, so that the file's presence means that the node is listening.
        let _pid_file = pid_file.as_deref().map(PidFile::claim).transpose()?;
        signals.run(daemon).await
    });
    // Do not join threads: they may block forever if the disk hangs or the store has failed.
    runtime.shutdown_background();
    result
}

fn read_or_report(source: &ConfigArgs) -> Result<Config, FatalError> {
    source.read().map_err(FatalError::from).inspect_err(|fatal| {
        if let Some(config) = Config::read_contacts(&source.config, &Environment::new(std::env::vars_os())) {
            start_failure::report_blocking(&config, fatal.clone().into());
        }
    })
}

/// The disk is checked on another thread, so that a signal stops the node even if the disk hangs.
async fn start(config: &Config) -> Result<Daemon, FatalError> {
    let own = config.clone();
    let checked = tokio::task::spawn_blocking(move || data_disk::check(&own)).await.map_err(|error| {
        FatalError::new(Exit::Failed, "cannot check the data disk", &error, "start the node again")
    })?;
    checked.inspect_err(|fatal| _ = systemd::notify(&[NotifyState::Status(&fatal.cause)]))?;
    Ok(Box::pin(Daemon::start(config.clone())).await?)
}

/// Runs the preflight checks and prints the result.
pub fn check(args: &ConfigArgs) -> Result<(), FatalError> {
    let config = args.read()?;
    let Checked { credentials, gateway, advertised } = preflight::check(&config)?;
    let identity = credentials.identity();
    let cas = credentials.authorities().iter().map(|authority| ["  trusted CA: ", authority, "\n"]);
    let expired =
        credentials.ended_authorities().iter().map(|ca| ["  expired CA, no longer trusted: ", ca, "\n"]);
    let cas: String = cas.chain(expired).flatten().collect();
    let details = [
        config.advertise.as_ref().map(|_| format!("  advertised address: {advertised}\n")),
        gateway.certificate.map(|certificate| format!("  gateway certificate: {certificate}\n")),
        Some(config.sizing()),
        config.environment.warning().map(|warning| format!("  warning: {warning}\n")),
        config.memory_warning().map(|warning| format!("  warning: {warning}\n")),
    ];
    let details: String = details.into_iter().flatten().collect();
    // A closed pipe is not an error.
    let _ = write!(
        std::io::stdout(),
        "{} is valid: {identity} of cluster {} would listen on {} and store its data in \
         {}\n{cas}{details}",
        args.config.display(),
        identity.cluster,
        config.listen,
        config.data_dir.display(),
    );
    Ok(())
}

/// Prints the same line as `--version`.
pub fn version() {
    // A closed pipe is not an error.
    let _ = write!(std::io::stdout(), "{}", Cli::command().render_version());
}
