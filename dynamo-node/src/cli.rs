//! The command line: the only source of the man page and of the completions.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};

use crate::config::Advertise;
use crate::dev::DevArgs;

const AFTER_HELP: &str = "\
Exit status:
  0  it did what it was told
  1  something that has no code of its own
  2  configuration: a key, a value, a certificate, or the command line
  3  the data directory cannot be used
  4  the address is taken or cannot be bound
  5  the store failed while it ran: start the node again

Signals:
  SIGTERM, SIGINT  drain for drain_ms, finish the requests in flight, and stop
  SIGHUP           reload the CA, and the certificates and keys of the node and the gateway";

/// Examples first: they answer most questions.
const TEMPLATE: &str = "{about-with-newline}\n{before-help}{usage-heading} {usage}\n\n{all-args}{after-help}";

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
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// What `dynamo-node` can do.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a node until it is told to stop.
    #[command(
        help_template = TEMPLATE,
        before_help = "Examples:\n  dynamo-node run --config /srv/dynamo/node.toml\n  dynamo-node run --log-level info,dynamo_node=debug"
    )]
    Run(RunArgs),
    /// Say whether a configuration could be run, and change nothing.
    ///
    /// Looks at the file, at the certificates that it names, and at whether address, data directory and pid file can be used; a node that runs
    /// with them is not in the way. Exits 0 if a node could start, and as `run` would if not.
    #[command(
        help_template = TEMPLATE,
        before_help = "Examples:\n  dynamo-node check\n  dynamo-node check && systemctl restart dynamo-node"
    )]
    Check(ConfigArgs),
    /// Run a whole cluster on this machine, to try things out.
    ///
    /// Makes an authority and certificates, starts nodes, creates the cluster, and writes a profile through which
    /// dynamo-ctl and dynamo-top find it. Certificates, data and ports are kept for the next start. Ctrl-C stops it.
    #[command(
        help_template = TEMPLATE,
        before_help = "Examples:\n  dynamo-node dev\n  dynamo-node dev --name second --base-port 0\n  dynamo-node dev --clean --nodes 5\n  dynamo-node dev --join"
    )]
    Dev(DevArgs),
}

/// What `run` is told.
#[derive(Debug, Args)]
pub struct RunArgs {
    /// The configuration.
    #[command(flatten)]
    pub source: ConfigArgs,
    /// What is logged to standard error: error, warn, info, debug, trace, or directives such as `info,dynamo_node=debug`.
    ///
    /// Goes before the environment's DYNAMO_LOG, and that before the configuration's `[log] level`.
    #[arg(long, value_name = "LEVEL")]
    pub log_level: Option<String>,
}

/// Where `run` and `check` take the configuration from.
#[derive(Debug, Args)]
pub struct ConfigArgs {
    /// Where the configuration is.
    #[arg(
        short,
        long,
        value_name = "FILE",
        env = "DYNAMO_NODE_CONFIG",
        default_value = "/etc/dynamo/node.toml"
    )]
    pub config: PathBuf,
    /// The address at which others reach this node: an IP address or a host name, with an optional port.
    ///
    /// Overrides `advertise` in the configuration. The port defaults to that of `listen`.
    #[arg(long, value_name = "ADDRESS", env = "DYNAMO_NODE_ADVERTISE")]
    pub advertise: Option<Advertise>,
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
