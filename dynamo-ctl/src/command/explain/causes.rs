//! Explains the causes of conflicts, as `conflict list` and `conflict show` name them.

use crate::command::explain::entry::{Entry, entry};

const KEPT: &str = "No write was lost: the key keeps each as a sibling.";

pub(super) const ENTRIES: &[Entry] = &[
    entry(
        "concurrent-clients",
        "Several clients read the key and wrote it back, and none had seen the other's write.",
        KEPT,
        "This is normal. Have the application merge siblings when it reads, or run `dynamo-ctl conflict resolve KEY`.",
    ),
    // The error of `put --context-out` has the same code.
    entry(
        "no-context",
        "As the cause of a conflict: a write had no context, so it replaced nothing. Its client did not read first, or it \
         was an import or a restore. As an error: the write left siblings, so it returned no context to save.",
        "The value was written as another sibling. After the error, the context file holds no context.",
        "`dynamo-ctl client list --sort siblings` names the clients, which must send the context of their last read. \
         `dynamo-ctl get KEY --all --context-out FILE` saves a context that covers all siblings.",
    ),
    entry(
        "split",
        "Partition or outage: a sibling was written while some of the key's replicas were unreachable.",
        KEPT,
        "Check with `dynamo-ctl doctor` that the outage is over, then merge with `dynamo-ctl conflict resolve --all`.",
    ),
    entry(
        "truncated-clock",
        "The key's vector clock grew too long and lost its oldest entries, so a version that was replaced may have returned.",
        KEPT,
        "Compare the siblings with `dynamo-ctl conflict show KEY`. If one is an old version, keep the other.",
    ),
];

/// The code of a cause that is given as tables print it.
pub(super) fn code_of(words: &str) -> String {
    match words.replace(' ', "-") {
        code if code == "partition-or-outage" => "split".to_owned(),
        code => code,
    }
}
