//! Parses the command line, runs, and ends with the exit code that says how it went.

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches};
use dynamo_handouts::environment;
use dynamo_node::cli::{Cli, Command};
use dynamo_node::trouble::Exit;
use dynamo_node::{dev, lines, verbs};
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
        Command::Run(args) => verbs::run(&args),
        Command::Check(args) => verbs::check(&args),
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
