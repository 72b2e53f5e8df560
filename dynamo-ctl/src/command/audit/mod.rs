//! The subcommands of `dynamo-ctl audit`.

mod deletion;
mod line;
mod list;
mod read;

pub(super) use self::deletion::record_deletion;
use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry =
    group("audit", "Inspect the audit log", &[subcommand::<list::AuditList>("list")]);
