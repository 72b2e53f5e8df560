//! Parses the command line, runs, and ends with the exit code that says how it went.

use std::io::Write;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches};
use dynamo_handouts::environment;
use dynamo_node::cli::{CheckArgs, Cli, Command, RunArgs};
use dynamo_node::pid_file::PidFile;
use dynamo_node::shutdown::Signals;
use dynamo_node::trouble::{Exit, Trouble};
use dynamo_node::{Config, Daemon, dev, lines, telemetry};
use mimalloc::MiMalloc;

/// A put allocates some hundred times on four threads, and frees on others than it allocated on.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    if let Some(answered) = dynamo_handouts::script::serve(&arguments, Cli::command, &mut |_| None) {
        return answered;
    }
    let cli =
        match environment::matches(Cli::command, &arguments).and_then(|told| Cli::from_arg_matches(&told)) {
            Ok(cli) => cli,
            Err(error) => error.exit(),
        };
    let ended = match cli.command {
        Command::Run(args) => run(&args),
        Command::Check(args) => check(&args),
        Command::Dev(args) => dev::run(&args),
    };
    let exit = ended.map_or_else(
        |trouble| {
            lines::say_last(&trouble.to_string());
            trouble.exit
        },
        |()| Exit::Done,
    );
    lines::finish();
    exit.into()
}

fn run(args: &RunArgs) -> Result<(), Trouble> {
    let config = Config::read(&args.config)?;
    telemetry::start(args.log_level.as_deref(), &config.log)?;
    let threads =
        tokio::runtime::Builder::new_multi_thread().worker_threads(config.threads()).enable_all().build();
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

fn check(args: &CheckArgs) -> Result<(), Trouble> {
    let config = Config::read(&args.config)?;
    let credentials = Daemon::check(&config)?;
    let identity = credentials.identity();
    let believed = credentials.authorities().iter().map(|authority| ["  believes ", authority, "\n"]);
    let ended = credentials.ended_authorities().iter().map(|ended| ["  believes no more ", ended, "\n"]);
    let believed: String = believed.chain(ended).flatten().collect();
    // A closed pipe is a quiet end.
    let _ = write!(
        std::io::stdout(),
        "{} is fine: {identity} of cluster {} would listen on {} and keep its data in {}\n{believed}",
        args.config.display(),
        identity.cluster,
        config.listen,
        config.data_dir.display(),
    );
    Ok(())
}
