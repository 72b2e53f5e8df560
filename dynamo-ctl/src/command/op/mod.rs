//! The subcommands of `dynamo-ctl op`.

mod cancel;
mod list;
mod show;
pub(crate) mod wait;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "op",
    "Follow or cancel long-running operations",
    &[
        verb::<list::OpList>("list"),
        verb::<show::OpShow>("show"),
        verb::<wait::OpWait>("wait"),
        verb::<cancel::OpCancel>("cancel"),
    ],
);
