//! What is handed out beside `dynamo-top` is what its command line says. `UPDATE=1` writes it anew.

use std::path::Path;

use clap::CommandFactory;
use dynamo_testkit::handout::{Handouts, Section};
use dynamo_top::cli::Cli;

const SECTIONS: &[Section] = &[
    Section::Examples(&[
        ("Look at the current cluster:", "dynamo-top"),
        ("Look at it without a cluster:", "dynamo-top --demo"),
        ("Ten looks, two seconds apart, as JSON lines:", "dynamo-top --batch -n 10 -d 2 -o json"),
        ("The nodes as CSV, for a spreadsheet:", "dynamo-top --batch --pane nodes -o csv > nodes.csv"),
        ("Keep what happens tonight, and look at it tomorrow:", "dynamo-top --record night.jsonl"),
        ("Ten times as fast as it was:", "dynamo-top --replay night.jsonl --speed 10"),
    ]),
    Section::Terms(
        "PANES",
        &[
            ("overview", "Ring, nodes and latency at a glance."),
            (
                "ring",
                "The token space unrolled in 256 ranges, shaded by load (a shade for each doubling of the median, the darkest from three times the median on), with marks and a cursor; the hottest keys.",
            ),
            (
                "nodes",
                "A row a node, who is down first: what it owns (OWN% is OWNED in dynamo-ctl status), carries and should own, its rates, percentiles and hints.",
            ),
            (
                "latency",
                "Heat maps of reads and writes; over the same time how late each acknowledgement came, and who decided the quorum.",
            ),
            ("matrix", "Coordinator by replica; who sees whom."),
            ("moves", "What is staged, the operation under way, its transfers."),
            ("upkeep", "Hints, comparing, siblings, reaping."),
            ("events", "Nodes that went down and came back, starts, plans, operations, the audit."),
            (
                "findings",
                "What dynamo-ctl doctor finds, in the same order: each cause with its symptoms, and the command that mends it.",
            ),
        ],
    ),
    Section::Terms(
        "KEYS",
        &[
            ("?", "Every key that works, made from what is bound."),
            ("q, Ctrl-C", "Quit."),
            (
                "1 to 9, Tab, Enter",
                "A pane by its digit; the next one; the pane that has the keys alone, and back.",
            ),
            (
                "Space, Left, Right, Home, End",
                "Freeze; a step back or on in time; the oldest; back to now. All panes show the same moment.",
            ),
            ("+, -, [, ]", "Shorter or longer columns of time; to the mark before or behind."),
            (
                "@",
                "To a time that is typed: 10:42:07, 11-23 10:42, 5m ago. In a recording also to what is still to come.",
            ),
            ("b", "Compare with what is shown now, or stop that."),
            ("/, s, o", "Filter, sort, reads or writes."),
            ("y", "Copy the dynamo-ctl command for what is shown."),
        ],
    ),
    Section::Terms(
        "STATES",
        &[
            (
                "U, S, D, ?",
                "The first letter: the node is up, its numbers are stale (3 seconds), it is down (10 seconds, or a finding says so), it was only just asked.",
            ),
            (
                "N, C, J, L, X, W, ?",
                "The second letter: normal, comparing what it holds with other owners, joining, leaving, given up, waiting for a cluster, not known.",
            ),
        ],
    ),
    Section::Terms(
        "RECORDINGS",
        &[
            (
                "first line",
                "A JSON object with \"format\":\"dynamo-recording\", \"version\":1, \"wire\" (the protocol of the answers), \"profile\", \"began_ms\" and \"addresses\".",
            ),
            (
                "every other line",
                "A JSON object with \"at_ms\" (milliseconds since 1970), \"from\" (the node's address) and either \"seen\" (its answer on the look plane, encoded as it travels, in base64) or \"silent\" (why it did not answer).",
            ),
            (
                "--demo",
                "A recording that is built in. Its cluster is real: three nodes under load, one that joins, one that dies and comes back, a hot key. With a name it plays one of ten incidents instead.",
            ),
            ("a cut-off end", "What comes before it is played; the line is named, and the exit status is 1."),
        ],
    ),
    Section::Terms(
        "EXIT STATUS",
        &[
            ("0", "It showed what there was to see."),
            ("1", "The terminal, the pipe or the recording cannot be used any more."),
            ("2", "The command line, the profile, the keys or the recording is wrong."),
            ("12", "With --batch: no node has ever answered."),
        ],
    ),
    Section::Terms(
        "ENVIRONMENT",
        &[
            ("DYNAMO_PROFILE, DYNAMO_CONFIG", "What --profile and --config say, where they are not given."),
            ("NO_COLOR", "If it is set, no colours are used."),
            ("TERM, COLORTERM, LC_ALL, LC_CTYPE, LANG", "How many colours are used, and which characters."),
            ("TZ", "The zone in which times are told."),
        ],
    ),
    Section::Terms(
        "FILES",
        &[
            ("$XDG_CONFIG_HOME/dynamo/config.toml", "The profiles."),
            (
                "$XDG_CONFIG_HOME/dynamo/top.toml",
                "Keys that are bound otherwise, by context and action: [everywhere] quit = \"x\". Ctrl-C always quits.",
            ),
        ],
    ),
    Section::SeeAlso(&["dynamo-ctl", "dynamo-node", "dynamo(7)"]),
];

fn handouts() -> Handouts {
    Handouts { command: Cli::command(), sections: |_| SECTIONS.to_vec(), pages: Vec::new() }
}

#[test]
fn handouts_are_fresh() {
    handouts().compare(Path::new(env!("CARGO_MANIFEST_DIR")));
}

#[test]
fn handouts_are_understood_by_mandoc_and_the_shells() {
    handouts().check();
}
