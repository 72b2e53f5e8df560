//! Checks that the man pages and completions of `dynamo-node` are current. `UPDATE=1` regenerates them.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic here is a finding")]

mod configuration;

use std::path::Path;

use clap::CommandFactory;
use dynamo_node::cli::Cli;
use dynamo_testkit::generated::{Generated, Section};

const SUCCESS: (&str, &str) = ("0", "Success.");
const INVALID: (&str, &str) =
    ("2", "Invalid command line, configuration or certificate, or an unusable pid file.");
const DATA_DIRECTORY: (&str, &str) = ("3", "The data directory cannot be used, or belongs to another node.");

const EXIT_STATUS: Section = Section::Terms(
    "EXIT STATUS",
    &[
        SUCCESS,
        ("1", "Unexpected failure."),
        INVALID,
        DATA_DIRECTORY,
        ("4", "An address is in use or cannot be bound, or the node is already running."),
        ("5", "The store failed at run time. Restart the node."),
    ],
);

const ENVIRONMENT: Section = Section::Terms(
    "ENVIRONMENT",
    &[
        ("DYNAMO_NODE_CONFIG", "Path to the configuration file, unless `--config` is given."),
        (
            "DYNAMO_NODE_ADVERTISE",
            "The advertised address, unless `--advertise` is given. Overrides the configuration.",
        ),
        ("DYNAMO_NODE_TABLE_KEY", "Any other setting; see `dynamo-node.toml`(5)."),
        ("DYNAMO_LOG", "Log level, unless `--log-level` is given. Overrides the configuration."),
    ],
);

const STATE_HOME: (&str, &str) =
    ("XDG_STATE_HOME", "Base of the default cluster directory. Defaults to `~/.local/state`.");

const DEV_ENVIRONMENT: Section = Section::Terms(
    "ENVIRONMENT",
    &[
        STATE_HOME,
        ("XDG_CONFIG_HOME", "Base directory of the profiles file. Defaults to `~/.config`."),
        ("DYNAMO_CONFIG", "Path to the profiles file. Overrides `XDG_CONFIG_HOME`."),
    ],
);

const CONFIGURATION: Section = Section::Terms(
    "FILES",
    &[("/etc/dynamo/node.toml", "The default configuration file; see `dynamo-node.toml`(5).")],
);

const PROGRAM: &[Section] = &[
    Section::Examples(&[
        ("Start a three-node development cluster:", "dynamo-node dev"),
        (
            "Validate a configuration, then run the node:",
            "dynamo-node check -c node.toml\ndynamo-node run -c node.toml",
        ),
    ]),
    EXIT_STATUS,
    ENVIRONMENT,
    CONFIGURATION,
    Section::SeeAlso(&[
        "dynamo-node-run",
        "dynamo-node-check",
        "dynamo-node-install",
        "dynamo-node-dev",
        "dynamo-node.toml(5)",
        "dynamo(7)",
        "dynamo-first-cluster(7)",
        "dynamo-ctl",
        "dynamo-top",
    ]),
];

const RUN: &[Section] = &[
    Section::Examples(&[
        ("Run a node with a custom configuration file:", "dynamo-node run --config /srv/dynamo/node.toml"),
        ("Reload the configuration:", "kill -HUP \"$(cat /run/dynamo/node.pid)\""),
    ]),
    Section::Terms(
        "SIGNALS",
        &[
            (
                "SIGTERM, SIGINT",
                "Drain for `drain_ms`, finish the requests in flight, and exit within 35 seconds.",
            ),
            (
                "SIGHUP",
                "Reload the log level, limits, CA, certificates and keys, and log each changed setting that needs a restart. On error, the current ones stay in use.",
            ),
        ],
    ),
    EXIT_STATUS,
    ENVIRONMENT,
    Section::Terms(
        "FILES",
        &[
            ("/etc/dynamo/node.toml", "The default configuration file; see `dynamo-node.toml`(5)."),
            ("data_dir", "The configured data directory. Each node needs its own."),
            ("pid_file", "If configured, holds the process id and is locked while the node runs."),
        ],
    ),
    Section::SeeAlso(&["dynamo-node-check", "dynamo-node.toml(5)", "dynamo-ctl"]),
];

const INSTALL: &[Section] = &[
    Section::Examples(&[(
        "Install a node from your workstation:",
        "ssh root@192.0.2.1 dynamo-node install - < bundles/node-a.bundle",
    )]),
    Section::Terms(
        "EXIT STATUS",
        &[
            SUCCESS,
            ("1", "A file cannot be written, or the service did not start."),
            INVALID,
            DATA_DIRECTORY,
            ("4", "An address is in use, or cannot be bound or resolved."),
        ],
    ),
    ENVIRONMENT,
    CONFIGURATION,
    Section::SeeAlso(&["dynamo-first-cluster(7)", "dynamo-node-check", "dynamo-node.toml(5)"]),
];

const CHECK: &[Section] = &[
    Section::Examples(&[(
        "Restart only if the configuration is valid:",
        "dynamo-node check && systemctl restart dynamo-node",
    )]),
    Section::Terms(
        "EXIT STATUS",
        &[
            ("0", "The node could start."),
            INVALID,
            DATA_DIRECTORY,
            ("4", "An address is in use, or cannot be bound or resolved."),
        ],
    ),
    ENVIRONMENT,
    CONFIGURATION,
    Section::SeeAlso(&["dynamo-node-run", "dynamo-node.toml(5)"]),
];

const DEV: &[Section] = &[
    Section::Examples(&[
        (
            "Start three nodes, then write a value from another terminal:",
            "dynamo-node dev\ndynamo-ctl put cart:42 milk",
        ),
        (
            "Start a second cluster on free ports:",
            "dynamo-node dev --name second --base-port 0\ndynamo-ctl --profile dev-second status",
        ),
        ("Delete the cluster and recreate it with five nodes:", "dynamo-node dev --clean --nodes 5"),
        (
            "Start a fourth node in another terminal, and join it to the ring:",
            "dynamo-node dev --join\ndynamo-ctl node join node-4\ndynamo-ctl plan show\ndynamo-ctl plan commit",
        ),
        (
            "Start three zones with a round trip of 80 ms, then cut one off from another terminal:",
            "dynamo-node dev --clean --zones 3 --latency 40ms\ndynamo-node dev cut c\ndynamo-ctl status\ndynamo-node dev heal",
        ),
        (
            "Crash a node and restart it:",
            "kill -9 \"$(cat ~/.local/state/dynamo/dev/node-3/pid)\"\ndynamo-node run --config ~/.local/state/dynamo/dev/node-3/node.toml",
        ),
    ]),
    Section::Terms(
        "OUTPUT",
        &[
            (
                "ready PROFILE ADDRESSES",
                "The first line on standard output, printed once all nodes have caught up. Addresses are comma-separated. Scripts should not parse later lines.",
            ),
            ("ready PROFILE NODE ADDRESS", "The first line with --join, printed once the node is listening."),
            (
                "standard error",
                "Reports each node that exits, with the command to restart it. Nodes are not restarted automatically.",
            ),
        ],
    ),
    Section::Terms(
        "SIGNALS",
        &[(
            "SIGINT, SIGTERM, SIGHUP",
            "Stop all nodes, including those restarted by hand, and exit with 0. With --join, stop only the extra node.",
        )],
    ),
    Section::Terms(
        "EXIT STATUS",
        &[
            ("0", "Stopped by a signal."),
            ("1", "Startup failed. With --join, also: the cluster is stopped, or the node exited."),
            ("2", "Invalid command line or profile, or a flag conflicts with the existing cluster."),
            ("3", "The directory is unusable or already in use, or --join found no cluster in it."),
            ("4", "A port is in use, or no free port was found."),
        ],
    ),
    DEV_ENVIRONMENT,
    Section::Terms(
        "FILES",
        &[
            (
                "$XDG_STATE_HOME/dynamo/dev",
                "The default cluster directory (DIR). With --name NAME, it is dynamo/dev-NAME.",
            ),
            ("DIR/dev.toml", "The cluster's initial settings. Without this file, --clean deletes nothing."),
            CONTROL_SOCKET,
            ("DIR/certificates/", "The CA, and the admin, operator and client certificates."),
            (
                "DIR/node-1/node.toml, pid, log, data/",
                "Each node's configuration (which you may edit), pid file, log and data.",
            ),
            (
                "DIR/node-4/",
                "A node added with --join. Deleting the directory deletes its data, and `dynamo-node dev` no longer starts it.",
            ),
            (
                "$XDG_CONFIG_HOME/dynamo/config.toml",
                "The profiles file. The new profile becomes current, unless the current one belongs to a non-development cluster.",
            ),
        ],
    ),
    Section::SeeAlso(&[
        "dynamo-node-dev-cut",
        "dynamo-node-dev-zones",
        "dynamo-node-run",
        "dynamo-ctl",
        "dynamo-top",
        "dynamo-first-cluster(7)",
    ]),
];

const CONTROL_SOCKET: (&str, &str) =
    ("DIR/control", "The socket through which the subcommands reach a running cluster with zones.");

const DEV_ZONES: &[Section] = &[
    Section::Examples(&[(
        "Cut zone c off, look at the cluster from inside that zone, and reconnect it:",
        "dynamo-node dev cut c\ndynamo-node dev clients c\ndynamo-ctl status\ndynamo-node dev heal\ndynamo-node dev zones",
    )]),
    Section::Terms(
        "EXIT STATUS",
        &[
            SUCCESS,
            ("1", "The cluster is not running."),
            ("2", "Invalid command line, an unknown zone, or a cluster without zones."),
            ("3", "The directory is unusable, or holds no cluster."),
        ],
    ),
    Section::Terms("ENVIRONMENT", &[STATE_HOME]),
    Section::Terms("FILES", &[CONTROL_SOCKET]),
    Section::SeeAlso(&["dynamo-node-dev", "dynamo-ctl"]),
];

const VERSION: &[Section] = &[
    Section::Examples(&[("Print the version of the installed binary:", "dynamo-node version")]),
    Section::Terms("EXIT STATUS", &[SUCCESS, ("2", "Invalid command line.")]),
    Section::Terms("ENVIRONMENT", &[("None", "No variable affects the output.")]),
    Section::Terms("FILES", &[("None", "No configuration or data is read.")]),
    Section::SeeAlso(&["dynamo-node-run"]),
];

fn generated() -> Generated {
    Generated {
        command: Cli::command(),
        sections: |page| {
            let sections = match page {
                "dynamo-node-run" => RUN,
                "dynamo-node-check" => CHECK,
                "dynamo-node-install" => INSTALL,
                "dynamo-node-dev" => DEV,
                "dynamo-node-version" => VERSION,
                _ if page.starts_with("dynamo-node-dev-") => DEV_ZONES,
                _ => PROGRAM,
            };
            sections.to_vec()
        },
        pages: vec![configuration::page()],
    }
}

#[test]
fn man_pages_and_completions_are_current() {
    generated().compare(Path::new(env!("CARGO_MANIFEST_DIR")));
}

#[test]
#[ignore = "needs mandoc, zsh and fish"]
fn man_pages_and_completions_are_valid() {
    generated().check();
}
