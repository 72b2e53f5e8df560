//! The `backup` commands and `restore`. `folder` describes the format.

mod announce;
mod copier;
mod create;
mod delta;
mod differences;
mod folder;
mod inspect;
mod loader;
mod lock;
mod prune;
pub(super) mod restore;
mod salvage;
mod selection;
mod settings;
mod source;
pub(super) mod throttle;
mod value_limit;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "backup",
    "Create, verify and prune backups",
    &[
        verb::<create::BackupCreate>("create"),
        verb::<inspect::BackupList>("list"),
        verb::<inspect::BackupVerify>("verify"),
        verb::<inspect::BackupCat>("cat"),
        verb::<prune::BackupPrune>("prune"),
    ],
);
