//! The man page and completions of `dynamo-top` match its command line. `UPDATE=1` regenerates them.

use std::path::Path;

use clap::CommandFactory;
use dynamo_testkit::generated::{Generated, Section};
use dynamo_top::cli::Cli;

const SECTIONS: &[Section] = &[
    Section::Examples(&[
        ("Monitor the cluster of the current profile:", "dynamo-top"),
        ("Try the dashboard without a cluster:", "dynamo-top --demo"),
        ("Print ten updates, two seconds apart, as JSON lines:", "dynamo-top --batch -n 10 -d 2 -o json"),
        ("Export node statistics as CSV:", "dynamo-top --batch --pane nodes -o csv > nodes.csv"),
        ("Record a session:", "dynamo-top --record night.jsonl"),
        ("Replay it at ten times the speed:", "dynamo-top --replay night.jsonl --speed 10"),
    ]),
    Section::Terms(
        "PANES",
        &[
            (
                "overview",
                "The ring, the nodes, the busiest ranges, and the p50 and p99 of writes and reads. With more than four nodes, those in trouble come first, and then those above their fair share. Spare space shows moves, links between zones, conditional writes, events, clients and buckets.",
            ),
            (
                "ring",
                "Load across 256 token ranges, the busiest ranges and the hottest keys. The ring starts at the top and runs clockwise, and the length of a bar is proportional to its load. Ranges that differ only by chance are drawn at their mean, and those with three times the mean load are numbered. A track inside the ring marks the ranges that are moving or have no spare replica, or those of the selected node. The cursor starts on the busiest range. The ASCII and console character sets get a bar chart instead.",
            ),
            (
                "range-detail",
                "The partitions, owners and hottest keys of the range under the cursor. Each node reports only its 20 hottest keys, so a quiet range may list none.",
            ),
            (
                "nodes",
                "State, ownership, load, request rates, latency, hints, CPU, memory, disk space and disk I/O of each node, with down nodes first. Rates and percentiles cover five seconds. OWNED is the share of partitions with a replica on the node, as in dynamo-ctl status. The load bar draws SERVED/S, the responses that the node gives as a replica; a get or put takes up to N, an update of a counter, set or map up to 2N, and a conditional write up to 4N. Listings are not counted, but writes from another site are. REPLY-P99 covers those responses. COORD/S and the other percentiles cover the requests that it coordinates. WAITED-ON (decides in batch output) is the share of quorums that its response completed. CPU% is 100 for one core; it and disk I/O need nodes of release 0.4 or later. Load skew is the highest rate of replica responses divided by the mean, which with replicas per zone is that of the same zone; dynamo-ctl rebalance reduces it.",
            ),
            (
                "latency",
                "Heat maps of read and write latency, the latency of each replica response in arrival order, and how often each replica completed the quorum. Percentiles cover the last 60 time steps at any terminal width: one minute, unless the time axis is zoomed out. A row is labelled with its lower bound. The dashed line is the target of 300 ms, or the alert threshold if one is set. While there are conditional writes, their latency and contention appear below.",
            ),
            (
                "matrix",
                "Latency from each coordinator (row) to each replica (column), and each node's view of its peers.",
            ),
            ("moves", "Staged ring changes, operations, partition transfers and other background work."),
            (
                "maintenance",
                "Hinted handoff, anti-entropy repair, siblings and tombstone collection. Its alias upkeep is the name used in JSON output.",
            ),
            ("events", "Node starts and outages, ring changes and audit log entries."),
            (
                "findings",
                "The findings of dynamo-ctl doctor, in the same order: each cause, its symptoms and the command that fixes it.",
            ),
            (
                "conflicts",
                "Up to 500 keys with siblings from all buckets, most siblings first, with their age and likely cause. Enter reads a key's versions once, and shows the first 2 KiB of each value, what each version changed by path, and the command that resolves them. An operator certificate shows the keys; the versions need a client or admin certificate in the profile. Values are never recorded or printed in batch mode.",
            ),
            (
                "clients",
                "Connections, requests, errors, bytes and latency by credential, address and protocol, and the recent errors of the selected client. WORK% is its share of the estimated CPU time of the last minute, including listings and scripts, as in dynamo-ctl client list.",
            ),
            (
                "buckets",
                "Keys, bytes and quota of each bucket. Sizes count one replica, uncompressed, without tombstones.",
            ),
            (
                "slowlog",
                "Slow requests with their time in queue, disk and network, and the replica that completed the quorum. While time is frozen, it shows those of the heat map's last column, slowest first.",
            ),
            (
                "node-detail",
                "How the selected node differs from its peers, and five minutes of its reply times, disk syncs, load, CPU, memory and traffic beside their median. Its links, clients and events follow. The keys h and l show other nodes. Batch mode lists the resources and links of all nodes.",
            ),
            (
                "zones",
                "Round-trip time, traffic and replication backlog of each link between zones. The overview and the nodes pane use spare rows for links that are down, behind or between sites.",
            ),
            (
                "largest-keys",
                "The 50 largest keys of the selected bucket (or of all). Opening this pane scans the data once; leaving it cancels the scan.",
            ),
        ],
    ),
    Section::Terms(
        "VERDICT",
        &[
            (
                "99.97% within 300 ms",
                "The share of the last minute's reads or writes that succeeded in time, counted at the node that the client called. It is green from 99.9%, the Dynamo paper's target. Failures and refusals are misses, but answers such as \"not found\" or a false condition are not. Listings are not counted. In recordings of releases before 0.7, and for times before dynamo-top started, it comes from the coordinators and lacks refusals.",
            ),
            (
                "stalled, not reporting, refused connections",
                "A node with clients may have kept them waiting without counting it, so the verdict is not green. A stall is 300 ms or more in which the node did not run. A silent node is named unless its last report showed no clients.",
            ),
        ],
    ),
    Section::Terms(
        "KEYS",
        &[
            ("?", "Show all current key bindings."),
            ("q, Ctrl-C", "Quit."),
            (
                "1 to 9, C, B, L, F, Z, Tab, z",
                "Open a pane (the letters are clients, buckets, slowlog, conflicts and zones); go to the next pane; toggle zoom on the focused pane.",
            ),
            (
                "Enter, Esc",
                "Open the detail of a node or ring range, a key's versions, a bucket's largest keys or the heat map's slow requests, and otherwise toggle zoom; go back.",
            ),
            (
                "Space, Left, Right, Home, End",
                "Freeze or resume; step back or forward in time; go to the oldest data; return to live data. All panes show the same point in time.",
            ),
            ("+, -, [, ]", "Zoom the time axis in or out; go to the previous or next event."),
            (
                "@",
                "Go to a time, such as 10:42:07, 11-23 10:42 or 5m ago. In a recording this can also skip ahead.",
            ),
            (
                "Up, Down",
                "Select a node, which highlights its ranges until Esc. On the ring: step through the busiest ranges.",
            ),
            ("h, l, n", "On the ring: move the cursor left or right; go to the next hot range."),
            ("b", "Set or clear a baseline for comparison."),
            (
                "/, s, o",
                "Filter; sort; switch between reads and writes, or on the ring between requests and bytes.",
            ),
            ("y", "Copy the displayed dynamo-ctl command."),
        ],
    ),
    Section::Terms(
        "STATES",
        &[
            (
                "U, S, D, ?",
                "First letter of the ST column in batch output: up; stale (no data for 3 seconds); down (no data for 10 seconds, or reported down by a finding); awaiting its first response.",
            ),
            (
                "N, C, J, L, X, W, ?",
                "Second letter: normal; catching up (anti-entropy repair has not checked all its partitions since startup); joining; leaving; removed; waiting to join; unknown.",
            ),
        ],
    ),
    Section::Terms(
        "RECORDINGS",
        &[
            (
                "first line",
                "A JSON object with \"format\":\"dynamo-recording\", \"version\":1, \"wire\" (the protocol version of the responses), \"profile\", \"began_ms\" and \"addresses\".",
            ),
            (
                "following lines",
                "A JSON object with \"at_ms\" (Unix time in milliseconds), \"from\" (the node's address) and either \"reports\" (its responses in wire encoding, as base64) or \"silent\" (the error, if the request failed). A \"scan\" for the largest keys, and the \"seen\" responses of releases before 0.4, are encoded likewise. They contain key names, but no values.",
            ),
            (
                "--demo",
                "Plays a built-in recording of a real four-node cluster under load: a node joins, three keys become hot, and a node crashes and recovers. With a name, plays one of ten incidents instead.",
            ),
            (
                "truncated files",
                "Playback stops at the last complete line. dynamo-top reports the line number and exits with status 1.",
            ),
        ],
    ),
    Section::Terms(
        "EXIT STATUS",
        &[
            ("0", "Success, even if the cluster has problems or the output pipe was closed."),
            (
                "1",
                "An I/O error on the terminal, standard output or a recording, or a recording that is corrupt or truncated after its header.",
            ),
            (
                "2",
                "Invalid arguments, profile, credentials or key bindings, or a recording that cannot be opened or created.",
            ),
            ("12", "In batch mode, no node responded during the whole run."),
            ("101", "Internal error (panic)."),
        ],
    ),
    Section::Terms(
        "ENVIRONMENT",
        &[
            ("DYNAMO_PROFILE, DYNAMO_CONFIG", "Defaults for --profile and --config."),
            ("NO_COLOR", "Disables colour if set and not empty."),
            ("TERM, COLORTERM, LC_ALL, LC_CTYPE, LANG", "Used to detect the colour depth and character set."),
            ("TZ", "The time zone of displayed times."),
        ],
    ),
    Section::Terms(
        "FILES",
        &[
            ("$XDG_CONFIG_HOME/dynamo/config.toml", "Connection profiles."),
            (
                "$XDG_CONFIG_HOME/dynamo/top.toml",
                "Custom key bindings, in sections named everywhere, help or after a pane. For example: [everywhere] quit = \"x\". Ctrl-C always quits.",
            ),
        ],
    ),
    Section::SeeAlso(&["dynamo-ctl", "dynamo-node", "dynamo(7)"]),
];

fn generated() -> Generated {
    Generated { command: Cli::command(), sections: |_| SECTIONS.to_vec(), pages: Vec::new() }
}

#[test]
fn man_pages_and_completions_are_fresh() {
    generated().compare(Path::new(env!("CARGO_MANIFEST_DIR")));
}

#[test]
#[ignore = "needs mandoc, zsh and fish"]
fn man_pages_and_completions_are_understood_by_mandoc_and_the_shells() {
    generated().check();
}
