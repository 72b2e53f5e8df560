//! Explains the errors of `export`, `import` and `bench`.

use crate::command::explain::entry::{Entry, UNCHANGED, entry};

pub(super) const ENTRIES: &[Entry] = &[
    entry(
        "export-partial",
        "The export or backup is incomplete: some partitions or keys were unreadable, the list of buckets was not confirmed, or its last line is missing.",
        "The available records were exported or imported.",
        "Once the nodes are back, rerun `export` with --resume, or take another backup.",
    ),
    entry(
        "site-behind",
        "A bulk delete read one site, while another was unreachable or still had writes to deliver.",
        "The keys that this site has were deleted. Writes that had not arrived remain.",
        "Run the command again when `dynamo-ctl status` shows every zone up and without lag.",
    ),
    entry(
        "import-partial",
        "Some lines failed to import, or the import stopped after too many consecutive failures.",
        "The other lines were imported. Each failed line is reported.",
        "Rerun the import. Records already imported are unchanged, and --resume skips completed work.",
    ),
    entry(
        "redis-source",
        "The Redis server cannot be read, or does not have all of its keys.",
        "The source is never changed. Keys that were already copied stay.",
        "Check the URL, the password and the TLS options. Then repeat the import: it writes only differences.",
    ),
    entry(
        "differs",
        "A key is not the same in the Redis source and in the cluster.",
        "The key was not changed.",
        "Unless applications have switched over, stop the writes to the source, and import again. --delete removes keys that only the cluster has.",
    ),
    entry(
        "bad-line",
        "An input line is not a valid record.",
        "The line was not imported.",
        "The error gives the column. A minimal record is `{\"key\": \"cart:42\", \"value\": \"milk\"}`.",
    ),
    entry(
        "occupied",
        "An imported key already exists with a different value.",
        "The key is unchanged.",
        "Use --if-absent to skip such keys, --update to overwrite them, or --siblings to keep both values.",
    ),
    entry(
        "keeps-one",
        "The import would create siblings, but the bucket is last-writer-wins or the key is a counter, set or map.",
        "The key is unchanged.",
        "Import into another bucket with --bucket, or replace a single value with --update.",
    ),
    entry(
        "keys-left-out",
        "Some keys were omitted because they contain the output delimiter.",
        UNCHANGED,
        "Use --key-encoding hex or -o jsonl to print every key.",
    ),
    entry(
        "keys-taken",
        "The benchmark's keys hold values that `bench` did not write.",
        "Those values are unchanged.",
        "Use another --prefix, or omit it to get new keys.",
    ),
    entry(
        "other-checkpoint",
        "The checkpoint belongs to another export or import.",
        UNCHANGED,
        "Rerun the original command line, or use a new checkpoint file to start over.",
    ),
    entry(
        "randomness",
        "The system's random number generator failed.",
        UNCHANGED,
        "Check whether a sandbox blocks `getrandom`.",
    ),
    entry(
        "gate-missed",
        "The cluster missed a `bench --gate` target.",
        "The benchmark ran to completion.",
        "The error's cause lists each target and its measured value.",
    ),
    entry(
        "too-much",
        "The cluster cannot sustain the requested `bench` rate: too many operations were queued.",
        "The benchmark stopped early.",
        "Lower --rate, or omit it to measure maximum throughput.",
    ),
    entry(
        "nothing-done",
        "No `bench` operation succeeded.",
        "Writes with an unknown outcome may have been applied.",
        "Run `dynamo-ctl status` to see which nodes are down.",
    ),
    entry(
        "protected-profile",
        "The profile is protected, so changes require naming it explicitly.",
        UNCHANGED,
        "Pass `--profile NAME`. `profile list` shows which profiles are protected.",
    ),
    entry(
        "config",
        "The profiles file is invalid.",
        UNCHANGED,
        "`dynamo-ctl config check` lists each problem with its line number.",
    ),
    entry("interrupted", "The command was interrupted before it started.", UNCHANGED, "Nothing."),
];
