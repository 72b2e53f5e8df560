//! `--watch` and `--until`: repeats a command, and redraws the terminal or appends to the pipe each time.

use std::time::Duration;

use clap::Args;
use tokio::time::timeout;

use crate::app::App;
use crate::exit::Exit;
use crate::output::{Filter, Format, Frame};
use crate::poll::Poller;
use crate::problem::{Problem, Stop};
use crate::stdio;
use crate::subcommand::AnySubcommand;
use crate::units::duration;

/// The default interval between iterations.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Options that repeat a command.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Watching")]
pub(crate) struct WatchOptions {
    /// Repeat every two seconds, or at this interval, until Ctrl-C. Redraws on a terminal, and writes one JSON line each
    /// time to a pipe.
    #[arg(long, value_name = "INTERVAL", num_args = 0..=1, require_equals = true, default_missing_value = "2s", value_parser = duration)]
    watch: Option<Duration>,
    /// Repeat until this jq condition is true for the JSON output, then exit 0 with the last result.
    /// --timeout limits the whole wait: exit 8 if the condition is still false, 7 if it could not be checked.
    #[arg(long, value_name = "CONDITION")]
    until: Option<String>,
}

impl WatchOptions {
    /// Whether the command is to be repeated.
    pub(crate) fn is_enabled(&self) -> bool {
        self.watch.is_some() || self.until.is_some()
    }
}

/// Runs the command until its condition holds, or for ever.
pub(crate) async fn run(
    watching: &WatchOptions,
    subcommand: &dyn AnySubcommand,
    app: &mut App,
) -> Result<Exit, Stop> {
    tokio::select! {
        ended = watch(watching, subcommand, app) => ended,
        () = stdio::stdout_closed() => Err(Stop::ClosedPipe),
    }
}

async fn watch(watching: &WatchOptions, subcommand: &dyn AnySubcommand, app: &mut App) -> Result<Exit, Stop> {
    let condition = watching.until.as_deref().map(Filter::new).transpose()?;
    let wait_max = if condition.is_some() { app.take_timeout() } else { None };
    let interval = watching.watch.unwrap_or(POLL_INTERVAL);
    if watching.watch.is_some() && !app.output.is_terminal && app.output.format.is_none() {
        // A sequence of tables is hard to parse, so pipes default to JSON.
        app.output.format = Some(Format::Json);
    }
    let mut show =
        WatchDisplay { is_shown: watching.watch.is_some(), iterations: 0, notes: String::new(), interval };
    let poller = Poller::new(interval, wait_max);
    let mut last_condition = None;
    loop {
        app.output.begin_frame();
        // `None` if the deadline passes first.
        let result = timeout(poller.left().unwrap_or(Duration::MAX), subcommand.run(app)).await.ok();
        let frame = app.output.end_frame();
        let result = match result {
            Some(Err(Stop::ClosedPipe)) => return Err(Stop::ClosedPipe),
            Some(Err(Stop::Problem(problem))) if show.iterations == 0 && is_permanent(&problem) => {
                app.output.write_frame(&frame, &frame.notes)?;
                return Err(Stop::Problem(problem));
            }
            result => result,
        };
        let holds = match (&condition, &frame.document) {
            (Some(condition), Some(document)) => Some(condition.holds(document)?),
            _ => None,
        };
        show.step(app, &frame, result.as_ref(), holds == Some(true))?;
        if holds == Some(true) {
            return Ok(Exit::Ok);
        }
        // If the deadline cut this iteration short, keep the previous result.
        if result.is_some() {
            last_condition = holds;
        }
        if !poller.again().await {
            let text = condition.as_ref().map_or("", Filter::text);
            return Err(timeout_error(text, last_condition, result).into());
        }
    }
}

/// Whether an error in the first iteration makes retrying pointless.
fn is_permanent(problem: &Problem) -> bool {
    matches!(problem.exit, Exit::Usage | Exit::NotFound | Exit::NotAuthorised)
        || problem.code == "filter-failed"
}

fn timeout_error(condition: &str, holds: Option<bool>, result: Option<Result<Exit, Stop>>) -> Problem {
    let why = match result {
        Some(Err(Stop::Problem(problem))) => problem.error,
        Some(_) => "the command produced no output to evaluate".to_owned(),
        None => "no node responded before the timeout".to_owned(),
    };
    match holds {
        Some(_) => Problem::new(Exit::NotFinished, "not-yet", format!("timed out waiting for `{condition}`"))
            .with_hint("only the wait has ended; use --timeout to wait longer"),
        None => {
            Problem::new(Exit::Unknown, "cannot-tell", format!("cannot evaluate `{condition}`")).because(why)
        }
    }
}

/// Displays the output of each iteration.
struct WatchDisplay {
    /// Whether to display every iteration, or only the last.
    is_shown: bool,
    iterations: u64,
    /// The previous notes, so that identical ones are not repeated.
    notes: String,
    interval: Duration,
}

impl WatchDisplay {
    fn step(
        &mut self,
        app: &mut App,
        frame: &Frame,
        result: Option<&Result<Exit, Stop>>,
        is_last: bool,
    ) -> Result<(), Stop> {
        let mut notes = frame.notes.clone();
        if let Some(Err(Stop::Problem(problem))) = result {
            notes.push_str(&problem.to_string());
        }
        self.iterations += 1;
        if self.is_shown && app.output.is_terminal && app.output.format().is_table() {
            let title = format!("{}  every {}", frame.at, humantime::format_duration(self.interval));
            app.output.draw(&title, frame, &notes, self.iterations == 1)?;
        } else if self.is_shown || is_last {
            let is_new = std::mem::replace(&mut self.notes, notes.clone()) != notes;
            let notes = if is_new { notes } else { String::new() };
            app.output.write_frame(frame, &notes)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_distinguishes_false_from_unknown() {
        let late = timeout_error(".x", Some(false), Some(Ok(Exit::Degraded)));
        assert_eq!((late.exit.code(), late.error.as_str()), (8, "timed out waiting for `.x`"));
        let no_node = Problem::new(Exit::NoNode, "no-node", "no node can be reached");
        let unknown = timeout_error(".x", None, Some(Err(no_node.into())));
        assert_eq!((unknown.exit.code(), unknown.cause.as_deref()), (7, Some("no node can be reached")));
        assert_eq!(timeout_error(".x", None, None).exit.code(), 7);
    }
}
