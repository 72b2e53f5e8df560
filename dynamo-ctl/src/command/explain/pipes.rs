//! Explains the errors of `export`, `import` and `bench`.

use crate::command::explain::entry::{Entry, UNCHANGED, entry};

pub(super) const ENTRIES: &[Entry] = &[
    entry(
        "export-partial",
        "An export is not whole: partitions or keys could not be read, or its last line is missing.",
        "What could be read was written, and what was there was imported.",
        "Once the nodes are back, the same `export` with --resume goes on with what is missing.",
    ),
    entry(
        "import-partial",
        "Lines of an import failed, or so many in a row that it was ended.",
        "The other lines were imported; each that was not is named.",
        "Import again: what is there already is left as it is, and --resume remembers what is done.",
    ),
    entry(
        "bad-line",
        "A line that is to be imported is no record.",
        "Nothing of that line was written.",
        "`{\"key\": \"cart:42\", \"value\": \"milk\"}` is the shortest record; the error says at which column it goes wrong.",
    ),
    entry(
        "occupied",
        "A key that is to be imported has other values already.",
        "The key is as it was.",
        "--if-absent leaves such keys alone, --update replaces what they have, --siblings writes beside it.",
    ),
    entry(
        "keeps-one",
        "The bucket keeps the newest value only, and the import would make several.",
        "The key is as it was.",
        "Import into another bucket with --bucket, or replace a single value with --update.",
    ),
    entry(
        "keys-left-out",
        "Keys have the character in them that is to end them, and would be taken for others.",
        UNCHANGED,
        "--key-encoding hex writes every key, and -o jsonl does.",
    ),
    entry(
        "keys-taken",
        "The keys that a bench is to use have values that no bench has written.",
        "Those values are as they were.",
        "Name another --prefix, or leave it out: then the keys are new.",
    ),
    entry(
        "other-checkpoint",
        "The checkpoint is that of another export or import.",
        UNCHANGED,
        "Give the command line that it was begun with, or name a checkpoint that is not there yet to begin anew.",
    ),
    entry(
        "randomness",
        "This machine gives no random numbers.",
        UNCHANGED,
        "Is the process kept from `getrandom` by a sandbox?",
    ),
    entry(
        "gate-missed",
        "A number that `bench --gate` was to hold did not hold.",
        "The load was carried out.",
        "The cause has each gate with the number that was measured.",
    ),
    entry(
        "too-much",
        "The cluster does not take the rate that `bench` was told: too many operations waited to be begun.",
        "The load was carried out until then.",
        "A lower --rate, or no --rate to find out what it takes.",
    ),
    entry(
        "nothing-done",
        "No operation of a `bench` succeeded.",
        "Writes whose outcome is unknown may be there.",
        "`dynamo-ctl status` tells which nodes are down.",
    ),
    entry(
        "protected-profile",
        "The profile is protected, and a change was to be made without its being spelled out.",
        UNCHANGED,
        "Name it on the command line: `--profile NAME`. `profile list` tells which are protected.",
    ),
    entry(
        "config",
        "Something in the file of profiles is wrong.",
        UNCHANGED,
        "Each finding names its line; `dynamo-ctl config check` lists them again.",
    ),
    entry("interrupted", "It was ended before it began.", UNCHANGED, "Nothing."),
];
