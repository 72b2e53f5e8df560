//! The command line. The man page and shell completions are generated from it.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use dynamo_types::id::Name;
use dynamo_types::quantity;

use crate::tui::glyphs::Glyphs;
use crate::tui::pane::Pane;
use crate::tui::theme::{Depth, Scheme};

/// Live ring load and quorum latency of a Dynamo cluster, in the terminal
///
/// dynamo-top is read-only. It starts even if the cluster is down and keeps running when nodes fail. It loads
/// history from the nodes: 15 minutes at 1-second resolution and 6 hours at 10-second resolution. Without a
/// terminal it runs in batch mode.
#[derive(Debug, Clone, Parser)]
#[command(name = "dynamo-top", version)]
pub struct Cli {
    /// Profile to use [default: the current profile]
    #[arg(short, long, value_name = "NAME", env = "DYNAMO_PROFILE")]
    pub profile: Option<Name>,

    /// Profiles file [default: dynamo/config.toml in the XDG configuration directory]
    #[arg(long, value_name = "FILE", env = "DYNAMO_CONFIG")]
    pub config: Option<PathBuf>,

    /// Seconds between updates, at least 0.1
    #[arg(short, long, value_name = "SECS", default_value = "1", value_parser = interval)]
    pub delay: Duration,

    /// Alert threshold for p99 latency in milliseconds, for the heat maps and the `objective` finding [default: that finding's
    /// threshold]
    #[arg(long, value_name = "MS", value_parser = milliseconds)]
    pub objective: Option<Duration>,

    /// Pane to open, or to print with --batch
    #[arg(long, value_name = "PANE", default_value = "overview")]
    pub pane: Pane,

    /// Record node responses to a new file, compressed if its name ends in .gz
    #[arg(long, value_name = "FILE", conflicts_with = "replay")]
    pub record: Option<PathBuf>,

    /// Replay a recording instead of connecting to a cluster
    #[arg(long, value_name = "FILE", group = "played", conflicts_with_all = ["profile", "config"])]
    pub replay: Option<PathBuf>,

    /// Loop a built-in recording, with times in UTC: a tour, or one of ten incidents to practise on
    #[arg(long, value_name = "NAME", num_args = 0..=1, default_missing_value = "tour")]
    #[arg(group = "played", conflicts_with_all = ["profile", "config", "record"])]
    pub demo: Option<crate::input::demo::Demo>,

    /// Playback speed multiplier for --replay and --demo [default: 1; unlimited with --batch]
    #[arg(long, value_name = "TIMES", requires = "played", value_parser = speed)]
    pub speed: Option<f64>,

    /// Print updates as text instead of running interactively
    #[arg(short, long)]
    pub batch: bool,

    /// Exit after this many updates in batch mode
    #[arg(short = 'n', long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub iterations: Option<u64>,

    /// Output format in batch mode
    #[arg(short, long, value_name = "FORMAT", default_value = "table")]
    pub output: Output,

    /// Colour theme
    #[arg(long, value_name = "THEME", default_value = "dark")]
    pub theme: Scheme,

    /// Colour depth [default: detected from the terminal]
    #[arg(long, value_name = "COLORS")]
    pub colors: Option<Depth>,

    /// Character set for charts [default: detected from the terminal]
    #[arg(long, value_name = "GLYPHS")]
    pub glyphs: Option<Glyphs>,

    /// Key bindings file [default: dynamo/top.toml in the XDG configuration directory]
    #[arg(long, value_name = "FILE")]
    pub keys: Option<PathBuf>,

    /// Disable mouse capture
    #[arg(long)]
    pub no_mouse: bool,

    /// Show times in UTC instead of local time
    #[arg(long)]
    pub utc: bool,
}

/// The output format of batch mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// Human-readable table.
    Table,
    /// One line of JSON per update.
    #[value(alias = "jsonl")]
    Json,
    /// One line per row of the pane, starting with a timestamp.
    Csv,
}

fn interval(text: &str) -> Result<Duration, String> {
    let delay = parse_duration(text, 1.0)?;
    if !(Duration::from_millis(100)..=Duration::from_hours(1)).contains(&delay) {
        return Err("must be between 0.1 and 3600 seconds".to_owned());
    }
    Ok(delay)
}

fn milliseconds(text: &str) -> Result<Duration, String> {
    let objective = parse_duration(text, 0.001)?;
    if !(Duration::from_micros(1)..=Duration::from_mins(1)).contains(&objective) {
        return Err("must be between 0.001 and 60000 milliseconds".to_owned());
    }
    Ok(objective)
}

/// Parses a duration. A bare number is multiplied by `seconds`.
fn parse_duration(text: &str, seconds: f64) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(number) => Duration::try_from_secs_f64(number * seconds).map_err(|error| error.to_string()),
        Err(_) => quantity::duration(text).map_err(|error| error.to_string()),
    }
}

fn speed(text: &str) -> Result<f64, String> {
    let times: f64 = text.parse().map_err(|_| "expected a number".to_owned())?;
    if (0.1..=1_000.0).contains(&times) { Ok(times) } else { Err("must be between 0.1 and 1000".to_owned()) }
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
    fn rejects_out_of_range_durations() {
        assert_eq!(interval("0.5"), Ok(Duration::from_millis(500)));
        assert_eq!(interval("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(milliseconds("1.5s"), Ok(Duration::from_millis(1500)));
        for invalid in ["0", "-1", "nan", "inf", "3601", "soon"] {
            assert!(interval(invalid).is_err(), "{invalid}");
            assert!(speed(invalid).is_err() || invalid == "3601", "{invalid}");
        }
        assert_eq!(milliseconds("2.5"), Ok(Duration::from_micros(2_500)));
        assert!(milliseconds("0").is_err());
    }

    #[test]
    fn accepts_pane_names_and_ids() {
        let pane = |name| {
            let parsed = Cli::try_parse_from(["dynamo-top", "--pane", name]);
            parsed.map(|cli| cli.pane).map_err(|error| error.to_string())
        };
        for known in Pane::all() {
            assert_eq!(pane(known.name()), Ok(known));
            assert_eq!(pane(known.id()), Ok(known));
        }
        assert!(pane("laten").is_err_and(|error| error.contains("latency")));
    }
}
