//! The subcommands of `dynamo-ctl audit`.

mod line;
mod list;
mod read;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group("audit", "Inspect the audit log", &[verb::<list::AuditList>("list")]);
