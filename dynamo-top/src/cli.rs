//! The command line: the only source of the man page and of the completions.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use shared::id::Name;
use shared::quantity;

use crate::glyphs::Glyphs;
use crate::pane::Pane;
use crate::theme::{Depth, Scheme};

/// Live ring load and quorum latency of a Dynamo cluster, in the terminal.
///
/// dynamo-top is read-only. It starts even if the cluster is down, and keeps running when nodes die. It loads earlier history
/// from the nodes: 15 minutes in steps of a second, 6 hours in steps of ten. Without a terminal it prints text, as with --batch.
#[derive(Debug, Clone, Parser)]
#[command(name = "dynamo-top", version)]
pub struct Cli {
    /// The profile to use [default: the current one]
    #[arg(short, long, value_name = "NAME", env = "DYNAMO_PROFILE")]
    pub profile: Option<Name>,

    /// The file of profiles [default: dynamo/config.toml in the XDG configuration folder]
    #[arg(long, value_name = "FILE", env = "DYNAMO_CONFIG")]
    pub config: Option<PathBuf>,

    /// Seconds between two updates, at least 0.1
    #[arg(short, long, value_name = "SECS", default_value = "1", value_parser = interval)]
    pub delay: Duration,

    /// The latency objective, in milliseconds. If given, it is also the threshold of the finding `objective` [default: 20]
    #[arg(long, value_name = "MS", value_parser = milliseconds)]
    pub objective: Option<Duration>,

    /// The pane to begin with; with --batch: the pane that is written
    #[arg(long, value_name = "PANE", default_value = "overview", value_parser = pane)]
    pub pane: Pane,

    /// Record the nodes' answers in this file, which must not exist yet; compressed if its name ends in .gz
    #[arg(long, value_name = "FILE", conflicts_with = "replay")]
    pub record: Option<PathBuf>,

    /// Play a recording instead of asking a cluster
    #[arg(long, value_name = "FILE", group = "played", conflicts_with_all = ["profile", "config"])]
    pub replay: Option<PathBuf>,

    /// Play a built-in recording over and over: a tour, or one of ten incidents to practise on. Times are shown in UTC
    #[arg(long, value_name = "NAME", num_args = 0..=1, default_missing_value = "tour")]
    #[arg(group = "played", conflicts_with_all = ["profile", "config", "record"])]
    pub demo: Option<crate::demo::Demo>,

    /// With --replay or --demo: how many times as fast as it was recorded [default: 1; with --batch as fast as it can be read]
    #[arg(long, value_name = "TIMES", requires = "played", value_parser = speed)]
    pub speed: Option<f64>,

    /// Print text instead of drawing the screen
    #[arg(short, long)]
    pub batch: bool,

    /// With --batch: stop after this many updates
    #[arg(short = 'n', long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub iterations: Option<u64>,

    /// With --batch: the output format
    #[arg(short, long, value_name = "FORMAT", default_value = "table")]
    pub output: Output,

    /// The colour theme
    #[arg(long, value_name = "THEME", default_value = "dark")]
    pub theme: Scheme,

    /// How many colours are used [default: what the terminal has]
    #[arg(long, value_name = "COLORS")]
    pub colors: Option<Depth>,

    /// The character set to draw with [default: what the terminal can show]
    #[arg(long, value_name = "GLYPHS")]
    pub glyphs: Option<Glyphs>,

    /// The file of key bindings [default: dynamo/top.toml in the XDG configuration folder]
    #[arg(long, value_name = "FILE")]
    pub keys: Option<PathBuf>,

    /// Leave the mouse to the terminal
    #[arg(long)]
    pub no_mouse: bool,

    /// Show times in UTC, not in the zone of this machine
    #[arg(long)]
    pub utc: bool,
}

/// How a batch is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// For people.
    Table,
    /// One JSON object a line for each update.
    #[value(alias = "jsonl")]
    Json,
    /// One line for each row of the pane, with the time first.
    Csv,
}

fn interval(text: &str) -> Result<Duration, String> {
    let delay = counted(text, 1.0)?;
    if !(Duration::from_millis(100)..=Duration::from_hours(1)).contains(&delay) {
        return Err("between 0.1 and 3600 seconds are wanted".to_owned());
    }
    Ok(delay)
}

fn milliseconds(text: &str) -> Result<Duration, String> {
    let objective = counted(text, 0.001)?;
    if !(Duration::from_micros(1)..=Duration::from_mins(1)).contains(&objective) {
        return Err("between 0.001 and 60000 milliseconds are wanted".to_owned());
    }
    Ok(objective)
}

/// A length of time, or a number without a unit, which counts so many seconds.
fn counted(text: &str, seconds: f64) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(number) => Duration::try_from_secs_f64(number * seconds).map_err(|error| error.to_string()),
        Err(_) => quantity::duration(text).map_err(|error| error.to_string()),
    }
}

fn speed(text: &str) -> Result<f64, String> {
    let times: f64 = text.parse().map_err(|_| "a number is wanted".to_owned())?;
    if (0.1..=1_000.0).contains(&times) {
        Ok(times)
    } else {
        Err("between 0.1 and 1000 is wanted".to_owned())
    }
}

fn pane(text: &str) -> Result<Pane, String> {
    let known = || Pane::ALL.map(Pane::name).join(", ");
    let found = Pane::ALL.into_iter().find(|pane| pane.name() == text);
    found.ok_or_else(|| format!("there is no such pane; there are {}", known()))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn a_delay_is_neither_nothing_nor_endless() {
        assert_eq!(interval("0.5"), Ok(Duration::from_millis(500)));
        assert_eq!(interval("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(milliseconds("1.5s"), Ok(Duration::from_millis(1500)));
        for wrong in ["0", "-1", "nan", "inf", "3601", "soon"] {
            assert!(interval(wrong).is_err(), "{wrong}");
            assert!(speed(wrong).is_err() || wrong == "3601", "{wrong}");
        }
        assert_eq!(milliseconds("2.5"), Ok(Duration::from_micros(2_500)));
        assert!(milliseconds("0").is_err());
    }

    #[test]
    fn panes_have_the_names_of_the_palette() {
        assert_eq!(pane("latency"), Ok(Pane::Latency));
        assert!(pane("laten").is_err_and(|error| error.contains("latency")));
    }
}
