//! The options that every command takes.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Args};
use dynamo_types::id::Name;

use crate::output::{Colour, Format, Shape};
use crate::units;

/// What every command understands.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
pub struct Global {
    /// The profile to use: a cluster's addresses and certificates.
    #[arg(long, global = true, value_name = "NAME", env = "DYNAMO_PROFILE")]
    pub profile: Option<Name>,
    /// The configuration file [default: $XDG_CONFIG_HOME/dynamo/config.toml].
    #[arg(long, global = true, value_name = "FILE", env = "DYNAMO_CONFIG")]
    pub config: Option<PathBuf>,
    /// Timeout for network requests [default: 10s].
    #[arg(long, global = true, value_name = "DURATION", env = "DYNAMO_TIMEOUT", value_parser = units::duration)]
    pub timeout: Option<Duration>,
    /// Output format.
    #[arg(short, long, global = true, value_name = "FORMAT", env = "DYNAMO_OUTPUT")]
    pub output: Option<Format>,
    /// What of a result is shown.
    #[command(flatten)]
    pub shape: Shape,
    /// Filter the JSON output with a jq expression; strings are printed raw. Implies -o json; with -o jsonl it filters each
    /// line.
    #[arg(long, global = true, value_name = "FILTER")]
    pub jq: Option<String>,
    /// When to use colour.
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto", hide_possible_values = false)]
    pub color: Colour,
    /// Print more detail on standard error; repeat to also log connections.
    #[arg(short, long, global = true, action = ArgAction::Count)]
    pub verbose: u8,
}
