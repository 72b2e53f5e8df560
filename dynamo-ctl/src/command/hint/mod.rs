//! The subcommands of `dynamo-ctl hint`.

mod drop;
mod follow;
mod list;
mod read;
mod send;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "hint",
    "Inspect and control hinted handoff",
    &[verb::<list::HintList>("list"), verb::<send::HintSend>("send"), verb::<drop::HintDrop>("drop")],
);
