//! The exit codes of `dynamo-ctl`, and those of `dynamo-node`.

use crate::command::explain::entry::{Entry, UNCHANGED, entry};

const SEE_ERROR_CODE: &str = "See the error's own code; -o json shows it.";

pub(super) const ENTRIES: &[Entry] = &[
    entry("0", "The command succeeded.", "Any requested change was made.", "Nothing."),
    entry(
        "1",
        "An error occurred that has no specific exit status.",
        SEE_ERROR_CODE,
        "Read the error's cause, and pass its code to `dynamo-ctl explain`.",
    ),
    entry(
        "2",
        "The command line, a file it names, or the profile is invalid.",
        UNCHANGED,
        "See `--help` for examples. `dynamo-ctl config show --origin` shows where each setting came from.",
    ),
    entry(
        "3",
        "Partial success: some nodes, partitions or keys were unreachable.",
        "Completed work is kept, and is listed in the output.",
        "Check `dynamo-ctl status`, then rerun the command for the rest.",
    ),
    entry(
        "4",
        "The key, bucket, node, operation, plan or profile was not found.",
        UNCHANGED,
        "Check the name; the hint suggests similar ones.",
    ),
    entry(
        "5",
        "Conflict: the key has siblings where one value was expected, or a context, plan or change is stale.",
        UNCHANGED,
        "Read the current state and try again.",
    ),
    entry(
        "6",
        "Too few replicas responded.",
        "No write was applied or acknowledged.",
        "Run `dynamo-ctl status` to see which nodes are down, and retry when they are back.",
    ),
    entry(
        "7",
        "The request timed out, or the connection was lost before the response arrived.",
        "The write or change may have been applied, or may still be applied later.",
        "Read before writing again. A write with the context of that read is safe to repeat.",
    ),
    entry(
        "8",
        "Timed out waiting for an operation.",
        "The operation continues in the cluster.",
        "Run `dynamo-ctl op wait` to keep waiting.",
    ),
    entry(
        "9",
        "The command was refused: a precondition failed, or it was not confirmed.",
        UNCHANGED,
        "See the error's cause.",
    ),
    entry(
        "10",
        "The cluster is degraded: a node is down or catching up, or corruption remains.",
        "The check changed nothing.",
        "See the findings, or run `dynamo-ctl doctor`.",
    ),
    entry(
        "11",
        "The cluster is unavailable: nodes are uninitialised, full, overloaded or stopping.",
        UNCHANGED,
        "Retry shortly. `dynamo-ctl status` shows which nodes reject requests and why.",
    ),
    entry(
        "12",
        "No node is reachable.",
        UNCHANGED,
        "Check that nodes are running at the addresses in `dynamo-ctl profile show`, and that firewalls allow UDP.",
    ),
    entry(
        "13",
        "The certificate is not authorised for this command.",
        UNCHANGED,
        "Check its cluster, role and expiry with `dynamo-ctl cert inspect`.",
    ),
    entry(
        "14",
        "The operation was cancelled in the cluster.",
        "Partitions already handed off stay on their new replicas; the rest did not move.",
        "`dynamo-ctl ring show` shows the current ring.",
    ),
    entry(
        "15",
        "The cluster missed a `bench --gate` target.",
        "Data written by the benchmark remains.",
        "`dynamo-ctl latency` shows where the time goes.",
    ),
    entry(
        "16",
        "The condition of --if-absent or --if-match was false.",
        UNCHANGED,
        "Read the current value and version with `dynamo-ctl get KEY --version-out FILE`.",
    ),
    entry(
        "130",
        "Interrupted by Ctrl-C.",
        "Operations already started continue. A write may or may not have been applied.",
        "The last line of output says how to resume.",
    ),
    entry(
        "143",
        "Terminated by SIGTERM, which is handled like Ctrl-C.",
        "Operations already started continue. A write may or may not have been applied.",
        "The last line of output says how to resume.",
    ),
    entry(
        "dynamo-node-0",
        "dynamo-node exited normally.",
        "All acknowledged writes are on its disk.",
        "Nothing.",
    ),
    entry(
        "dynamo-node-1",
        "dynamo-node failed with an error that has no specific exit status.",
        "All acknowledged writes are on its disk.",
        "Read the last lines of its log.",
    ),
    entry(
        "dynamo-node-2",
        "dynamo-node has an invalid command line, configuration, certificate or key.",
        UNCHANGED,
        "Run `dynamo-node check` to locate the error. Restarting does not help.",
    ),
    entry(
        "dynamo-node-3",
        "dynamo-node cannot use its data directory, or the directory belongs to another node.",
        UNCHANGED,
        "Check the directory's owner, that it matches the node's certificate, and that no other process is using it.",
    ),
    entry(
        "dynamo-node-4",
        "dynamo-node cannot bind its listen address.",
        UNCHANGED,
        "Check that the port is free and that `listen` is an address of this host.",
    ),
    entry(
        "dynamo-node-5",
        "The store failed while dynamo-node was running.",
        "All acknowledged writes are on its disk. Writes in flight were not acknowledged.",
        "Restart it, unless a service manager already has. Check the disk if the failure recurs.",
    ),
];
