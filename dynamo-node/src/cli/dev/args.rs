//! The arguments of `dynamo-node dev`.
//!
//! They have no clap defaults: saved settings take precedence, and an omitted flag must not conflict with
//! them.

use std::path::PathBuf;

use dynamo_types::id::Name;
use dynamo_types::token::Partitions;

use super::zones::{ZONES_MAX, parse_bandwidth, parse_latency, parse_loss};
use crate::cli::help::TEMPLATE;

/// Flags that conflict with `--join`, because they configure the whole cluster, which already exists.
const CLUSTER_FLAGS: [&str; 10] = [
    "nodes",
    "replicas",
    "replicas_per_zone",
    "partitions",
    "zones",
    "latency_ms",
    "bits_per_second",
    "loss_ppm",
    "base_port",
    "clean",
];

/// Arguments of `dynamo-node dev`.
#[derive(Debug, Clone, Default, PartialEq, Eq, clap::Args)]
pub struct DevArgs {
    /// Number of nodes [default: 3, or the number of zones if higher]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=64))]
    pub nodes: Option<u8>,

    /// Initial replication factor [default: 3, or the number of nodes if lower]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=16))]
    pub replicas: Option<u8>,

    /// Use local quorums, with this many replicas in each zone
    ///
    /// Each zone then serves plain reads and writes by itself. Without --nodes, each zone gets N nodes.
    #[arg(long, value_name = "N", conflicts_with = "replicas", value_parser = clap::value_parser!(u8).range(1..=16))]
    pub replicas_per_zone: Option<u8>,

    /// Number of ring partitions, a power of two [default: 1024]
    #[arg(long, value_name = "Q", value_parser = partitions)]
    pub partitions: Option<Partitions>,

    /// Number of zones, named a, b, c and so on; nodes take them in turn [default: no zones]
    ///
    /// All QUIC traffic then passes through a relay in this process, which can delay packets between zones and
    /// cut a zone off. Tools and QUIC clients are in zone a. HTTP and Redis clients connect directly, so they
    /// are in the zone of their node.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(2..=i64::from(ZONES_MAX)))]
    pub zones: Option<u8>,

    /// One-way delay between zones, up to 250ms; it can differ from one start to the next [default: as last time, or 0ms]
    #[arg(long = "latency", value_name = "DURATION", value_parser = parse_latency)]
    pub latency_ms: Option<u64>,

    /// Bandwidth between each two zones in each direction, such as 10Mbit, or none [default: as last time, or none]
    ///
    /// Packets queue for up to 100ms at a full link, and are dropped beyond that.
    #[arg(long = "bandwidth", value_name = "RATE", value_parser = parse_bandwidth)]
    pub bits_per_second: Option<u64>,

    /// Share of the packets between zones that is lost, from 0% to 50% [default: as last time, or 0%]
    #[arg(long = "loss", value_name = "PERCENT", value_parser = parse_loss)]
    pub loss_ppm: Option<u32>,

    /// Directory for certificates, data and logs [default: dynamo/dev in the XDG state directory]
    #[arg(long, value_name = "DIR", global = true)]
    pub dir: Option<PathBuf>,

    /// First of the nodes' consecutive UDP ports, or 0 to pick free ports [default: 7700]
    #[arg(long, value_name = "P")]
    pub base_port: Option<u16>,

    /// Name for an additional cluster; its profile and default directory are called dev-NAME
    #[arg(long, value_name = "NAME", global = true)]
    pub name: Option<Name>,

    /// Start an extra node for the running cluster (node-4, or the next unused name)
    ///
    /// The node gets a certificate, a free port and seeds, then waits for `dynamo-ctl node join`. Ctrl-C
    /// stops only this node. If an extra node exists but is stopped, it is restarted with its data instead;
    /// give NODE to choose one, or --new to create another.
    ///
    /// Plain `dynamo-node dev` starts every node that has a directory, including extra nodes. Delete the
    /// directory of a node that you no longer need.
    #[arg(long, value_name = "NODE", require_equals = true, conflicts_with_all = CLUSTER_FLAGS)]
    pub join: Option<Option<Name>>,

    /// With --join: create a new node instead of restarting a stopped one
    #[arg(long, requires = "join")]
    pub new: bool,

    /// With --join: failure zone of the new node [default: default, or with --zones the next in turn]
    #[arg(long, value_name = "ZONE", requires = "join")]
    pub zone: Option<Name>,

    /// Delete the existing cluster, including its data, and start a new one
    #[arg(long)]
    pub clean: bool,

    /// Acts on a running cluster instead of starting one.
    #[command(subcommand)]
    pub command: Option<ZoneCommand>,
}

/// The subcommands for a running cluster that was created with `--zones`.
#[derive(Debug, Clone, PartialEq, Eq, clap::Subcommand)]
pub enum ZoneCommand {
    /// Cut a zone of the running cluster off from the others.
    ///
    /// Drops every packet between this zone and the others, until `heal` or a restart of the cluster. The
    /// zone's nodes keep running, and still reach each other and the clients in their zone.
    #[command(help_template = TEMPLATE, before_help = "Examples:\n  dynamo-node dev cut c")]
    Cut {
        /// The zone to cut off
        zone: Name,
    },
    /// Reconnect zones that were cut off.
    #[command(help_template = TEMPLATE, before_help = "Examples:\n  dynamo-node dev heal\n  dynamo-node dev heal c")]
    Heal {
        /// The zone to reconnect [default: all]
        zone: Option<Name>,
    },
    /// Choose the zone of tools and QUIC clients that start from now on.
    ///
    /// Running clients stay in their zone. After a restart of the cluster, clients are in the first zone again.
    #[command(help_template = TEMPLATE, before_help = "Examples:\n  dynamo-node dev clients c")]
    Clients {
        /// The zone of new clients
        zone: Name,
    },
    /// Show the zones of the running cluster, and the traffic between them.
    ///
    /// SENT and RECEIVED count the UDP payload that nodes and QUIC clients exchanged with other zones since the
    /// cluster started.
    #[command(help_template = TEMPLATE, before_help = "Examples:\n  dynamo-node dev zones\n  dynamo-node dev zones --json")]
    Zones {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

fn partitions(text: &str) -> Result<Partitions, String> {
    let count = text.parse().map_err(|_| "expected a number".to_owned())?;
    Partitions::new(count).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct CommandLine {
        #[command(flatten)]
        dev: DevArgs,
    }

    fn parsed(arguments: &[&str]) -> Result<DevArgs, String> {
        let line = [&["dev"], arguments].concat();
        CommandLine::try_parse_from(line).map(|line| line.dev).map_err(|error| error.to_string())
    }

    #[test]
    fn omitted_flags_stay_unset() {
        assert_eq!(parsed(&[]).unwrap(), DevArgs::default());
    }

    #[test]
    fn join_takes_an_optional_name() {
        assert_eq!(parsed(&["--join"]).unwrap().join, Some(None));
        let named = parsed(&["--join=node-4", "--zone", "b"]).unwrap();
        assert_eq!(named.join, Some(Some("node-4".parse().unwrap())));
        assert_eq!(named.zone, Some("b".parse().unwrap()));
        assert!(parsed(&["--join", "--new"]).unwrap().new);
    }

    #[test]
    fn numbers_out_of_range_are_refused_with_the_range() {
        for (arguments, reason) in [
            (["--nodes", "0"], "1..=64"),
            (["--replicas", "17"], "1..=16"),
            (["--partitions", "100"], "power of two"),
            (["--partitions", "many"], "a number"),
            (["--name", "a b"], "not a valid name"),
            (["--join", "--clean"], "cannot be used with"),
            (["--zone", "a"], "--join"),
            (["--zones", "1"], "2..=26"),
            (["--latency", "40"], "such as 40ms"),
            (["--latency", "40s"], "to 250ms"),
            (["--bandwidth", "10MB"], "such as 10Mbit"),
            (["--loss", "1"], "such as 1%"),
            (["--join", "--loss=1%"], "cannot be used with"),
            (["--join", "--zones=3"], "cannot be used with"),
        ] {
            let refused = parsed(&arguments).unwrap_err();
            assert!(refused.contains(reason), "{arguments:?}: {refused}");
        }
    }
}
