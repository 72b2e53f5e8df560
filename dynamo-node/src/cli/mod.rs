//! The command-line definition, from which the man page and shell completions are generated.
//!
//! [`commands`], [`install`] and [`dev`] run the subcommands.

pub mod commands;
pub mod dev;
mod help;
pub mod install;

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};

use self::dev::DevArgs;
use self::help::TEMPLATE;
use crate::config::{Advertise, Config, ConfigError, DEFAULT_PATH, Environment};

const AFTER_HELP: &str = "\
Exit status:
  0  success
  1  unexpected failure
  2  invalid command line, configuration or certificate
  3  the data directory cannot be used
  4  an address is in use, or cannot be bound
  5  the store failed at run time; restart the node

Signals:
  SIGTERM, SIGINT  drain for drain_ms, finish the requests in flight, and stop
  SIGHUP           reload the log level, limits, CA, certificates and keys";

/// A storage node of a Dynamo cluster.
#[derive(Debug, Parser)]
#[command(
    name = "dynamo-node",
    version,
    help_template = TEMPLATE,
    before_help = "Examples:\n  dynamo-node dev\n  dynamo-node check -c node.toml\n  dynamo-node run -c node.toml",
    after_help = AFTER_HELP,
    propagate_version = true
)]
pub struct Cli {
    /// The subcommand.
    #[command(subcommand)]
    pub command: Command,
}

/// The subcommands of `dynamo-node`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a node in the foreground.
    #[command(
        help_template = TEMPLATE,
        before_help = "Examples:\n  dynamo-node run --config /srv/dynamo/node.toml\n  dynamo-node run --log-level info,dynamo_node=debug"
    )]
    Run(RunArgs),
    /// Validate the configuration without starting a node.
    ///
    /// Checks the configuration file, certificates, listen addresses, data directory and pid file. Changes
    /// nothing, and works while the node is running. Exits with 0 if the node could start, and otherwise with
    /// the status that `run` would return. An advertised name that does not resolve, for which `run` waits, gives 4.
    #[command(
        help_template = TEMPLATE,
        before_help = "Examples:\n  dynamo-node check\n  dynamo-node check && systemctl restart dynamo-node"
    )]
    Check(ConfigArgs),
    /// Install a bundle from `dynamo-ctl cluster prepare`, and start the service.
    ///
    /// Sets the node's addresses, seeds, zone and certificates, and keeps all other settings and comments. It first runs the
    /// checks of `check`, and changes nothing if one fails. It can be repeated: a certificate or CA that is newer than the
    /// bundle's is kept, and a running node is never restarted.
    #[command(
        help_template = TEMPLATE,
        before_help = "Examples:\n  dynamo-node install node-a.bundle\n  ssh root@192.0.2.1 dynamo-node install - < bundles/node-a.bundle"
    )]
    Install(InstallArgs),
    /// Run a development cluster on this machine.
    ///
    /// Creates a CA and certificates, starts the nodes, bootstraps the cluster, and writes a profile for
    /// dynamo-ctl and dynamo-top. Certificates, data and ports are reused on the next start. Ctrl-C stops the
    /// cluster.
    #[command(
        help_template = TEMPLATE,
        before_help = "Examples:\n  dynamo-node dev\n  dynamo-node dev --name second --base-port 0\n  dynamo-node dev --clean --nodes 5\n  dynamo-node dev --join\n  dynamo-node dev --clean --zones 3 --latency 40ms",
        disable_help_subcommand = true
    )]
    Dev(DevArgs),
    /// Print the version.
    #[command(help_template = TEMPLATE, before_help = "Examples:\n  dynamo-node version")]
    Version,
}

/// Arguments of `dynamo-node run`.
#[derive(Debug, Args)]
pub struct RunArgs {
    /// The configuration.
    #[command(flatten)]
    pub source: ConfigArgs,
    /// Log level: error, warn, info, debug, trace, or directives such as `info,dynamo_node=debug`.
    ///
    /// Overrides DYNAMO_LOG, which overrides `[log] level` in the configuration until that is edited and
    /// reloaded. Logs go to standard error.
    #[arg(long, value_name = "LEVEL")]
    pub log_level: Option<String>,
}

/// Where `run` and `check` take the configuration from.
#[derive(Debug, Args)]
pub struct ConfigArgs {
    /// Path to the configuration file.
    #[arg(
        short,
        long,
        value_name = "FILE",
        env = "DYNAMO_NODE_CONFIG",
        default_value = DEFAULT_PATH
    )]
    pub config: PathBuf,
    /// Address advertised to peers and clients: an IP address or a host name, with an optional port.
    ///
    /// Overrides `advertise` in the configuration. The port defaults to that of `listen`.
    #[arg(long, value_name = "ADDRESS", env = "DYNAMO_NODE_ADVERTISE")]
    pub advertise: Option<Advertise>,
}

impl ConfigArgs {
    pub(crate) fn read(&self) -> Result<Config, ConfigError> {
        Config::read_with(&self.config, self.advertise.clone(), &Environment::new(std::env::vars_os()))
    }
}

/// Arguments of `dynamo-node install`.
#[derive(Debug, Args)]
pub struct InstallArgs {
    /// The node's bundle; `-` for standard input.
    #[arg(value_name = "BUNDLE")]
    pub bundle: PathBuf,
    /// The configuration file to create or update. Its directory gets the certificates.
    #[arg(short, long, value_name = "FILE", env = "DYNAMO_NODE_CONFIG", default_value = DEFAULT_PATH)]
    pub config: PathBuf,
    /// Do not start the service, for hosts without systemd.
    #[arg(long)]
    pub no_start: bool,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }
}
