//! The verbs of `dynamo-ctl hint`.

mod drop;
mod follow;
mod list;
mod read;
mod send;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "hint",
    "List, deliver or drop the writes kept for absent owners",
    &[verb::<list::HintList>("list"), verb::<send::HintSend>("send"), verb::<drop::HintDrop>("drop")],
);
