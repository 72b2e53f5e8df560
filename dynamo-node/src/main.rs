//! The entry point of `dynamo-node`.

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches};
use dynamo_cli::environment;
use dynamo_node::cli::{Cli, Command, commands, dev, install};
use dynamo_node::daemon::fatal::Exit;
use dynamo_node::diagnostics::stderr;
use mimalloc::MiMalloc;

/// A put makes around a hundred allocations on four threads, and often frees them on a different thread.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    if let Some(exit_code) = dynamo_cli::script::serve(&arguments, Cli::command, &mut |_| None) {
        return exit_code;
    }
    let cli = environment::matches(Cli::command, &arguments).and_then(|found| Cli::from_arg_matches(&found));
    let _flush = stderr::FlushOnExit;
    let result = match cli.unwrap_or_else(|error| error.exit()).command {
        Command::Run(args) => commands::run(&args),
        Command::Check(args) => commands::check(&args),
        Command::Install(args) => install::run(&args),
        Command::Dev(args) => dev::run(&args),
        Command::Version => {
            commands::version();
            Ok(())
        }
    };
    if let Err(fatal) = &result {
        stderr::write_last(&fatal.to_string());
    }
    result.map_or_else(|fatal| fatal.exit, |()| Exit::Done).into()
}
