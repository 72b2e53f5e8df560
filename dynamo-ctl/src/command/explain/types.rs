//! Explains the errors of counters, sets, maps and scripts.

use crate::command::explain::entry::{Entry, UNCHANGED, entry};

pub(super) const ENTRIES: &[Entry] = &[
    entry(
        "wrong-type",
        "The key holds another type than the operation is for, such as a string where a set is expected (Redis: WRONGTYPE).",
        UNCHANGED,
        "Run `dynamo-ctl inspect KEY` to see its type. A put or a delete resets a key of any type.",
    ),
    entry(
        "not-an-integer",
        "The key or field to increment does not hold a decimal number, or one beyond 64 bits.",
        UNCHANGED,
        "Read it with `dynamo-ctl get`. To start over, use `dynamo-ctl put KEY 0 --update`.",
    ),
    entry(
        "overflow",
        "The sum would not fit into a signed 64-bit integer, or would not be finite.",
        UNCHANGED,
        "Reset the counter with a put, or count in larger units.",
    ),
    entry(
        "collection-too-large",
        "The set or map would grow beyond a limit of its bucket: by default 4,096 entries, and 256KiB or a lower value limit.",
        UNCHANGED,
        "Remove members or fields, spread them over several keys, or raise the limit with `dynamo-ctl bucket set`. Removals and merges are never refused.",
    ),
    entry(
        "script-limit",
        "A Lua script exceeded its limit of time, instructions or memory, or used a second key.",
        UNCHANGED,
        "Find it with `dynamo-ctl slowlog`, and do less in one script.",
    ),
    entry(
        "bucket-keeps-siblings",
        "Sets and maps need a last-writer-wins or linearizable bucket, and this one keeps siblings.",
        UNCHANGED,
        "Create one with `dynamo-ctl bucket set NAME --create --conflicts lww`. Do not convert a bucket that is in use: its concurrent puts would overwrite each other.",
    ),
    entry(
        "no-such-member",
        "The set lacks at least one of the members given to `set contains`.",
        UNCHANGED,
        "Run `dynamo-ctl set members KEY`.",
    ),
    entry("no-such-field", "The map has no such field.", UNCHANGED, "Run `dynamo-ctl map fields KEY`."),
    entry(
        "entries-left-out",
        "Some members or fields were not printed, because a reader would take them for something else.",
        "Nothing was changed. All others were printed.",
        "Use -0 for line breaks, --encoding hex for NUL, or -o jsonl for any bytes.",
    ),
    entry(
        "increments-pending",
        "A node is unreachable or holds a hint, so `counter compact` could drop increments that the owners lack.",
        UNCHANGED,
        "Wait until all nodes are up and `dynamo-ctl hint list` is empty, or accept the loss with --force.",
    ),
    entry(
        "replicas-missing",
        "Some replicas did not respond to `inspect`.",
        "Nothing was changed. The merge shown lacks whatever only they hold.",
        "Run `dynamo-ctl status` to see which nodes are down.",
    ),
];
