//! Explains the errors that come from nodes, or from reaching them.

use crate::command::explain::entry::{Entry, UNCHANGED, entry};

const READ_BEFORE: &str = "Read the key before writing it again, and write with the context that was read.";

pub(super) const ENTRIES: &[Entry] = &[
    entry(
        "malformed",
        "A node could not parse the request.",
        UNCHANGED,
        "The client and the nodes may be incompatible. Use the same version for both.",
    ),
    entry(
        "not-authorised",
        "The certificate is not trusted, or its role does not permit this request.",
        UNCHANGED,
        "`dynamo-ctl profile show` shows which certificate is used; `dynamo-ctl cert inspect` shows its cluster, role and expiry.",
    ),
    entry(
        "waiting",
        "The node has an empty store and has not joined a cluster yet.",
        UNCHANGED,
        "Create the cluster with `dynamo-ctl cluster init`, or add the node with `dynamo-ctl node join`.",
    ),
    entry(
        "unknown-bucket",
        "The bucket does not exist.",
        UNCHANGED,
        "List buckets with `dynamo-ctl bucket list`, or create one with `bucket set`.",
    ),
    entry(
        "value-too-long",
        "The value exceeds the size limit of the bucket or the cluster.",
        UNCHANGED,
        "`dynamo-ctl bucket show` shows the limit. Store large objects elsewhere.",
    ),
    entry("bad-quorum", "R or W is zero or greater than N.", UNCHANGED, "`dynamo-ctl cluster show` shows N."),
    entry(
        "context-forged",
        "The context was modified, or was not issued by this cluster.",
        UNCHANGED,
        "Read the key again and pass its context unchanged.",
    ),
    entry(
        "context-foreign",
        "The context belongs to another key or bucket.",
        UNCHANGED,
        "Use the context from a read of the same key.",
    ),
    entry(
        "quorum-not-met",
        "Fewer than R or W replicas responded.",
        "No write was acknowledged or stored on any replica.",
        "Run `dynamo-ctl status` to see which nodes are down. A restarted replica counts for reads once anti-entropy repair has caught it up, which is automatic.",
    ),
    entry(
        "outcome-unknown",
        "The write was sent, but too few replicas acknowledged it before the timeout.",
        "The write may have been applied, or may still be applied later.",
        READ_BEFORE,
    ),
    entry(
        "deadline-passed",
        "A read timed out before R replicas responded.",
        UNCHANGED,
        "Run `dynamo-ctl status` to see which nodes are down, or raise --timeout.",
    ),
    entry(
        "store-failed",
        "A node's store failed.",
        "Nothing was written on that node.",
        "The node exits after a store failure. Check its log and restart it.",
    ),
    entry(
        "full",
        "The node is rejecting writes because its disk or hint store is nearly full.",
        UNCHANGED,
        "Free disk space or add a node. Reads still work.",
    ),
    entry(
        "busy",
        "The node is overloaded: too many requests are in flight.",
        UNCHANGED,
        "Retry shortly, with lower concurrency.",
    ),
    entry(
        "stopping",
        "The node is shutting down.",
        UNCHANGED,
        "Retry; another node will handle the request.",
    ),
    entry(
        "conflict",
        "The change conflicts with the current cluster metadata.",
        UNCHANGED,
        "See the error message, `dynamo-ctl plan show` and `op list`.",
    ),
    entry("refused", "The change is not allowed in the current state.", UNCHANGED, "See the error message."),
    entry(
        "partition-unreachable",
        "A partition's keys cannot be listed, because it has no reachable replica that has caught up.",
        UNCHANGED,
        "Run `dynamo-ctl status` to see which nodes are down or catching up.",
    ),
    entry(
        "no-majority",
        "A cluster change needs a majority of the voting members, and too few responded.",
        "The outcome is unknown until a majority is back.",
        "Bring the nodes back, then check `dynamo-ctl plan show` and `dynamo-ctl op list`. If they are permanently lost, use `dynamo-ctl plan commit --without-majority`.",
    ),
    entry(
        "blocked",
        "The plan has blockers.",
        "Nothing was committed. The changes remain staged.",
        "`dynamo-ctl plan show` lists the blockers. Fix them, or commit with --insist where that is allowed.",
    ),
    entry(
        "left",
        "The node has left the cluster and no longer serves requests.",
        UNCHANGED,
        "Remove its address from the profile and stop it.",
    ),
    entry(
        "too-many-siblings",
        "The key is at the sibling limit, and the write would add a sibling.",
        UNCHANGED,
        "Replace the siblings with `dynamo-ctl put --update` or `dynamo-ctl conflict resolve`. Every write without a context adds a sibling.",
    ),
    entry(
        "siblings-too-large",
        "The key's siblings have reached their total size limit.",
        UNCHANGED,
        "Replace the siblings with `dynamo-ctl put --update` or `dynamo-ctl conflict resolve`.",
    ),
    entry(
        "credentials",
        "The profile's certificate, key or CA cannot be used.",
        UNCHANGED,
        "Run `dynamo-ctl cert inspect FILE` on the file in the error message.",
    ),
    entry(
        "profile",
        "The profile is missing or unreadable.",
        UNCHANGED,
        "List profiles with `dynamo-ctl profile list`, or create one with `profile add`.",
    ),
    entry(
        "bad-address",
        "An address cannot be resolved, or none was given.",
        UNCHANGED,
        "Use host:port. `dynamo-ctl profile show` lists the configured addresses.",
    ),
    entry(
        "endpoint",
        "A local UDP socket cannot be opened.",
        UNCHANGED,
        "Check whether a sandbox blocks sockets.",
    ),
    entry(
        "node-unreachable",
        "The target node is unreachable, but other nodes respond.",
        UNCHANGED,
        "Check `dynamo-ctl status`. Restart the node, or use another one.",
    ),
    entry(
        "no-node-reachable",
        "No node responded at any known address.",
        UNCHANGED,
        "Check that nodes are running at the addresses in `dynamo-ctl profile show`, and that firewalls allow UDP.",
    ),
    entry(
        "no-answer",
        "Nodes were reachable, but none responded in time.",
        UNCHANGED,
        "Run `dynamo-ctl status` to see which nodes are down, or raise --timeout.",
    ),
    entry(
        "strange-answer",
        "A node's response does not match the request.",
        UNCHANGED,
        "The client and the nodes may be incompatible. Use the same version for both.",
    ),
    entry(
        "no-randomness",
        "The system's random number generator failed.",
        UNCHANGED,
        "Check that /dev/urandom is available.",
    ),
    entry(
        "precondition-failed",
        "The key's version does not match If-Match (HTTP 412).",
        UNCHANGED,
        "Read the key without If-Match to get its current value and ETag.",
    ),
];
