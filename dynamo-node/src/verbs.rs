//! The verbs `run` and `check`.

use std::io::Write;

use tokio::runtime::Builder;

use crate::cli::{ConfigArgs, RunArgs};
use crate::pid_file::PidFile;
use crate::rehearsal::{self, Checked};
use crate::shutdown::Signals;
use crate::trouble::{Exit, Trouble};
use crate::{Config, Daemon, telemetry};

/// Runs a node until it is told to stop.
pub fn run(args: &RunArgs) -> Result<(), Trouble> {
    let config = Config::read_with(&args.source.config, args.source.advertise.clone())?;
    telemetry::start(args.log_level.as_deref(), &config.log)?;
    if let Some(warning) = config.memory_warning() {
        tracing::warn!("{warning}");
    }
    // The allocator leaves much of each huge page unused. PERFORMANCE.md has what they cost.
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::warn!(%error, "huge pages stay on, so the node may take more memory; allow it the system call prctl");
    }
    // The scheduler for one thread runs tasks in the order in which they woke, so that what arrived together is handled together.
    let threads = match config.threads() {
        1 => Builder::new_current_thread().enable_all().build(),
        threads => Builder::new_multi_thread().worker_threads(threads).enable_all().build(),
    };
    let runtime = threads.map_err(|error| Trouble {
        exit: Exit::Failed,
        error: "cannot start the node's threads".into(),
        cause: error.to_string(),
        hint: "allow this process more threads (ulimit -u)".into(),
    })?;
    let pid_file = config.pid_file.clone();
    let ended = runtime.block_on(async {
        let mut signals = Signals::listen()?;
        let Some(started) = signals.unless_stopped(Box::pin(Daemon::start(config))).await else {
            return Ok(());
        };
        let daemon = started?;
        // Only now, so that whoever waits for the file finds a node that listens.
        let _pid_file = pid_file.as_deref().map(PidFile::claim).transpose()?;
        signals.run(daemon).await
    });
    // Where the disk does not answer, or the store has failed, some threads may never come back.
    runtime.shutdown_background();
    ended
}

/// Says whether a node could start, and starts none.
pub fn check(args: &ConfigArgs) -> Result<(), Trouble> {
    let config = Config::read_with(&args.config, args.advertise.clone())?;
    let Checked { credentials, gateway, advertised } = rehearsal::check(&config)?;
    let identity = credentials.identity();
    let believed = credentials.authorities().iter().map(|authority| ["  believes ", authority, "\n"]);
    let ended = credentials.ended_authorities().iter().map(|ended| ["  believes no more ", ended, "\n"]);
    let believed: String = believed.chain(ended).flatten().collect();
    let details = [
        config.advertise.as_ref().map(|_| format!("  advertised address: {advertised}\n")),
        gateway.certificate.map(|certificate| format!("  gateway certificate: {certificate}\n")),
        config.memory_warning().map(|warning| format!("  warning: {warning}\n")),
    ];
    let details: String = details.into_iter().flatten().collect();
    // A closed pipe is a quiet end.
    let _ = write!(
        std::io::stdout(),
        "{} is fine: {identity} of cluster {} would listen on {} and keep its data in {}\n{believed}{details}",
        args.config.display(),
        identity.cluster,
        config.listen,
        config.data_dir.display(),
    );
    Ok(())
}
