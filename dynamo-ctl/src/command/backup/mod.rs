//! The `backup` commands and `restore`. `folder` describes the format.

mod announce;
mod copier;
mod create;
mod dates;
mod delta;
mod differences;
mod folder;
#[cfg(fuzzing)]
pub mod fuzz;
mod inspect;
mod leaves;
mod loader;
mod manifest_settings;
mod prune;
pub(super) mod restore;
mod retention;
mod salvage;
mod selection;
mod settings;
mod source;
mod storage;
mod value_limit;
mod volatile;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "backup",
    "Create, verify and prune backups",
    &[
        subcommand::<create::BackupCreate>("create"),
        subcommand::<inspect::BackupList>("list"),
        subcommand::<inspect::BackupVerify>("verify"),
        subcommand::<inspect::BackupCat>("cat"),
        subcommand::<prune::BackupPrune>("prune"),
    ],
);
