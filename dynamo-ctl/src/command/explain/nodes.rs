//! Explains the errors that come from nodes, or from reaching them.

use crate::command::explain::entry::{Entry, UNCHANGED, entry};

const READ_BEFORE: &str = "Read the key before writing it again, and write with the context that was read.";

pub(super) const ENTRIES: &[Entry] = &[
    entry(
        "malformed",
        "A node could not understand the request.",
        UNCHANGED,
        "Tool and nodes are of versions that do not understand each other; use the same one.",
    ),
    entry(
        "not-authorised",
        "The certificate is not believed, or its role may not do this.",
        UNCHANGED,
        "`dynamo-ctl cert inspect` tells its cluster, role and last day; `dynamo-ctl profile show` which one is used.",
    ),
    entry(
        "waiting",
        "The node has a certificate and an empty store, and belongs to no cluster yet.",
        UNCHANGED,
        "Create the cluster with `dynamo-ctl cluster init`, or let the node in with `dynamo-ctl node join`.",
    ),
    entry(
        "unknown-bucket",
        "No bucket has that name.",
        UNCHANGED,
        "`dynamo-ctl bucket list` shows which there are; `bucket set` creates one.",
    ),
    entry(
        "value-too-long",
        "The value is longer than the bucket or the cluster allows.",
        UNCHANGED,
        "`dynamo-ctl bucket show` tells the limit. Large objects belong elsewhere.",
    ),
    entry("bad-quorum", "r or w is zero, or more than N.", UNCHANGED, "`dynamo-ctl cluster show` tells N."),
    entry(
        "context-forged",
        "The context was not sealed by this cluster, or was changed since.",
        UNCHANGED,
        "Get the key again, and use the context as it comes.",
    ),
    entry(
        "context-foreign",
        "The context belongs to another key or bucket.",
        UNCHANGED,
        "Get the very key that is to be written.",
    ),
    entry(
        "quorum-not-met",
        "Fewer replicas answered than R or W asks for.",
        "A write was not acknowledged; no replica keeps any of it.",
        "`dynamo-ctl status` tells which nodes are down. Replicas that were not compared since they started do not count for reads; that passes by itself.",
    ),
    entry(
        "outcome-unknown",
        "Replicas were asked, and too few of them confirmed before the time was over.",
        "The write may be there, now or later, or not.",
        READ_BEFORE,
    ),
    entry(
        "deadline-passed",
        "The deadline of a read passed before R replicas had answered.",
        UNCHANGED,
        "`dynamo-ctl status` tells which nodes are down; --timeout waits longer.",
    ),
    entry(
        "store-failed",
        "The store of a node failed.",
        "Nothing was written on that node.",
        "Its log tells why; a node whose store failed ends by itself, and is to be started again.",
    ),
    entry(
        "full",
        "The node's disk or its store of hints is nearly full, and it takes no more writes.",
        UNCHANGED,
        "Free space on that disk, or let another node in; reads go on meanwhile.",
    ),
    entry(
        "busy",
        "The node has more requests under way than it takes.",
        UNCHANGED,
        "Try again in a moment, from fewer clients at once.",
    ),
    entry("stopping", "The node is being stopped.", UNCHANGED, "Try again: another node takes the request."),
    entry(
        "conflict",
        "A change does not fit what is declared now.",
        UNCHANGED,
        "The message says what is in the way; look at `dynamo-ctl plan show` and `op list`.",
    ),
    entry("refused", "A change is not allowed as things are.", UNCHANGED, "The message says why."),
    entry(
        "partition-unreachable",
        "No owner of a partition that has compared itself can be reached, so that its keys cannot be listed.",
        UNCHANGED,
        "`dynamo-ctl status` tells what is down and what is not compared yet.",
    ),
    entry(
        "no-majority",
        "A change of the cluster needs a majority of the voting members, and too few answered.",
        "It is not known whether it was made until a majority is back.",
        "Bring members back, then look: `dynamo-ctl plan show`, `dynamo-ctl op list`. If they are lost for good: `dynamo-ctl plan commit --without-majority`.",
    ),
    entry(
        "blocked",
        "The plan has blockers.",
        "Nothing was committed; what is staged stays staged.",
        "`dynamo-ctl plan show` names each with its node; mend them, or commit with --insist where that is allowed.",
    ),
    entry(
        "left",
        "The node was removed from its cluster, and serves nothing.",
        UNCHANGED,
        "Take its address out of the profile; stop it.",
    ),
    entry(
        "too-many-siblings",
        "The key has as many siblings as it may have, and the write would add one.",
        UNCHANGED,
        "Replace what is there: `dynamo-ctl put --update`, or `dynamo-ctl conflict resolve`. A program that never hands contexts back makes siblings with every write.",
    ),
    entry(
        "siblings-too-large",
        "The key's siblings have as many bytes together as they may have.",
        UNCHANGED,
        "Replace what is there: `dynamo-ctl put --update`, or `dynamo-ctl conflict resolve`.",
    ),
    entry(
        "credentials",
        "The certificate, its key or the authority of the profile cannot be used.",
        UNCHANGED,
        "The message names the file; `dynamo-ctl cert inspect FILE` shows what is in it.",
    ),
    entry(
        "profile",
        "The profile is not there, or cannot be read.",
        UNCHANGED,
        "`dynamo-ctl profile list` shows which there are; `profile add` makes one.",
    ),
    entry(
        "bad-address",
        "An address cannot be resolved, or none was given.",
        UNCHANGED,
        "Addresses are written host:port; `dynamo-ctl profile show` tells which are used.",
    ),
    entry(
        "endpoint",
        "This machine gives no UDP port to dial from.",
        UNCHANGED,
        "Are sockets forbidden here, as in a sandbox?",
    ),
    entry(
        "node-unreachable",
        "The one node that this is about cannot be reached; others can.",
        UNCHANGED,
        "`dynamo-ctl status` tells which nodes are down; start it again, or ask another one.",
    ),
    entry(
        "no-node-reachable",
        "No node answered at any address that is known.",
        UNCHANGED,
        "Do nodes run there? Is UDP let through? `dynamo-ctl profile show` tells which addresses are tried.",
    ),
    entry(
        "no-answer",
        "Nodes were reached, and none answered in time.",
        UNCHANGED,
        "`dynamo-ctl status` tells which nodes are down; --timeout waits longer.",
    ),
    entry(
        "strange-answer",
        "A node answered something else than was asked.",
        UNCHANGED,
        "Tool and nodes are of versions that do not understand each other; use the same one.",
    ),
    entry("no-randomness", "This machine has no random numbers.", UNCHANGED, "Is /dev/urandom there?"),
    entry(
        "precondition-failed",
        "The version of the key is not the one in If-Match (HTTP 412).",
        UNCHANGED,
        "Read the key without If-Match to get its current value and ETag.",
    ),
];
