//! The subcommands of `dynamo-ctl audit`.

mod line;
mod list;
mod read;
mod record;

pub(super) use self::record::{record_deletion, record_resolve};
use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry =
    group("audit", "Inspect the audit log", &[subcommand::<list::AuditList>("list")]);
