//! The subcommands of `dynamo-ctl audit`.

mod line;
mod list;
mod read;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry =
    group("audit", "Inspect the audit log", &[subcommand::<list::AuditList>("list")]);
