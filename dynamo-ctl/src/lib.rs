//! Dynamo's administration tool, as a library for its own `main.rs` and its tests.
//!
//! | module | purpose |
//! |---|---|
//! | `subcommand`, `command`, `prelude` | the trait that a subcommand implements; the subcommands, one per file; their common imports |
//! | [`cli`] | builds the parser from the list of commands, checks the output options, and implements `--watch` |
//! | `args` | the arguments that several commands take, and the check for remote paths |
//! | [`app`] | the context of a command: global options, profile, connections, confirmation and Ctrl-C |
//! | [`members`], `cluster` | queries the cluster through any member; collects and combines the state of all members |
//! | `data`, `bulk`, [`dump`] | reads and writes one key; many keys; the format of `export` and `import` |
//! | `staging`, `operation` | stages and commits a ring change; follows it to its end |
//! | `settings`, `cluster_file` | changes the settings of buckets and the cluster; the file that declares them |
//! | `authority`, `random` | the CA on disk; random bytes |
//! | [`output`], [`schema`] | prints tables, JSON and CSV; output schemas that several commands share |
//! | [`progress`], `poll` | shows the progress of long operations; waits for a condition |
//! | [`problem`], [`exit`] | errors; exit statuses |
//! | [`text`], [`units`], `expiry`, [`stdio`] | bytes as text; counts, sizes, durations and dates; expiry times as TTLs; files and pipes |
//! | [`manual`], [`completion`] | generates and installs man pages and completions; handles completion requests |
//!
//! Commands do not import each other: what two of them need belongs in a module outside `command`.
//! The wire protocol is handled by `dynamo-client`.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod app;
mod args;
mod authority;
mod bulk;
pub mod cli;
mod cluster;
mod cluster_file;
mod command;
pub mod completion;
mod data;
pub mod dump;
pub mod exit;
mod expiry;
#[cfg(fuzzing)]
pub mod fuzz;
pub mod manual;
pub mod members;
mod operation;
pub mod output;
mod poll;
mod prelude;
pub mod problem;
pub mod progress;
mod random;
pub mod schema;
mod settings;
mod staging;
pub mod stdio;
mod subcommand;
#[cfg(test)]
mod tests;
pub mod text;
pub mod units;

use std::ffi::OsString;
use std::process::ExitCode;
use std::slice;

use clap::ArgMatches;
use clap::parser::ValueSource;

use crate::app::App;
use crate::args::remote;
use crate::cli::Invocation;
use crate::cli::change::{self, Change};
use crate::cluster::survey;
use crate::exit::Exit;
use crate::output::{Filter, Format, Output};
use crate::problem::{Problem, Stop};

/// Runs the program. `arguments` starts with the program name.
pub fn run(arguments: &[OsString]) -> ExitCode {
    if let Some(answered) = completion::serve(arguments) {
        return answered;
    }
    let arguments = &rewrite_help(arguments);
    let matches = match cli::usage::parse(arguments) {
        Ok(matches) => matches,
        Err(error) => return cli::usage::report(arguments, &error),
    };
    let invocation = match Invocation::new(&matches) {
        Ok(invocation) => invocation,
        Err(error) => return cli::usage::report(arguments, &error),
    };
    let global = &invocation.global;
    let mut output = Output::of_process(global.output, global.color, global.verbose > 0);
    let change = Change::of(&invocation);
    let checked = shape(&mut output, &invocation, &matches)
        .and_then(|()| remote::refuse(&matches))
        .and_then(|()| change.as_ref().map_or(Ok(()), |change| change.check(&output.shape, output.format())));
    if let Err(problem) = checked {
        output.problem(&problem);
        return problem.exit.code().into();
    }
    log_to_stderr(global.verbose);
    let mut app = App::new(cli::command, global.clone(), &matches, output);
    app.aim_advice();
    let mut runtime = if invocation.subcommand.is_parallel() {
        tokio::runtime::Builder::new_multi_thread()
    } else {
        tokio::runtime::Builder::new_current_thread()
    };
    let interrupt = app.interrupt.clone();
    let (Ok(runtime), Ok(must_exit)) = (runtime.enable_all().build(), interrupt.watch()) else {
        app.output.problem(&Problem::new(Exit::Other, "runtime", "cannot start the I/O runtime"));
        return Exit::Other.code().into();
    };
    let exit = runtime.block_on(async {
        let exit = tokio::select! {
            done = invocation.run(&mut app) => done,
            () = must_exit => Ok(Exit::Interrupted),
        };
        if let (Ok(Exit::Interrupted), Some(word)) = (&exit, app.if_interrupted.take()) {
            app.output.interrupted(&word);
        }
        app.close().await;
        exit
    });
    // A thread that is blocked on standard input must not delay the exit.
    runtime.shutdown_background();
    let exit = exit.and_then(|exit| app.output.flush().map(|()| exit).map_err(Stop::from));
    match exit {
        Ok(Exit::Interrupted) => interrupt.exit().code().into(),
        Ok(exit) => exit.code().into(),
        Err(Stop::ClosedPipe) => Exit::Ok.code().into(),
        Err(Stop::Problem(problem)) => {
            let problem = change.as_ref().map_or(*problem.clone(), |change| change.annotate(*problem));
            // Flush earlier output so that it precedes the error.
            let _ = app.output.flush();
            let problem = survey::with_recovery_hint(&app, problem);
            app.output.problem(&problem);
            problem.exit.code().into()
        }
    }
}

/// Rewrites `help plan commit` to `plan commit --help`.
fn rewrite_help(arguments: &[OsString]) -> Vec<OsString> {
    match arguments {
        [program, help, command @ ..] if help == "help" => {
            [slice::from_ref(program), command, &["--help".into()]].concat()
        }
        _ => arguments.to_vec(),
    }
}

/// Applies the column, sorting and `--jq` options to `output`.
fn shape(output: &mut Output, invocation: &Invocation, matches: &ArgMatches) -> Result<(), Problem> {
    let global = &invocation.global;
    output.shape = global.shape.clone();
    if output.format() == Format::Csv {
        output.fields = change::fields_of(invocation);
    }
    let Some(filter) = &global.jq else { return Ok(()) };
    let is_explicit = matches.value_source("output") == Some(ValueSource::CommandLine);
    match output.format {
        Some(format) if is_explicit && !format.is_json() => {
            return Err(
                Problem::usage("--jq requires JSON output").with_hint("omit -o, or use -o json or -o jsonl")
            );
        }
        Some(Format::Jsonl) => {}
        _ => output.format = Some(Format::Json),
    }
    output.filter = Some(Filter::new(filter)?);
    Ok(())
}

/// Enables library logging from `-vv` upwards.
fn log_to_stderr(verbose: u8) {
    let level = match verbose {
        0 | 1 => return,
        2 => tracing::Level::INFO,
        3 => tracing::Level::DEBUG,
        _ => tracing::Level::TRACE,
    };
    // This fails only if called twice.
    let _ = tracing_subscriber::fmt()
        .with_max_level(level)
        .with_writer(std::io::stderr)
        .log_internal_errors(false)
        .try_init();
}
