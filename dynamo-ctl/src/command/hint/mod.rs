//! The subcommands of `dynamo-ctl hint`.

mod drop;
mod follow;
mod list;
mod read;
mod send;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "hint",
    "Inspect and control hinted handoff",
    &[
        subcommand::<list::HintList>("list"),
        subcommand::<send::HintSend>("send"),
        subcommand::<drop::HintDrop>("drop"),
    ],
);
