//! The verbs of `dynamo-ctl audit`.

mod line;
mod list;
mod read;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry =
    group("audit", "Show who changed what, and who was refused", &[verb::<list::AuditList>("list")]);
