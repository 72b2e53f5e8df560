//! The subcommands of `dynamo-ctl client`.

mod errors;
mod list;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "client",
    "Show which applications cause load and errors",
    &[subcommand::<list::ClientList>("list"), subcommand::<errors::ClientErrorList>("errors")],
);
