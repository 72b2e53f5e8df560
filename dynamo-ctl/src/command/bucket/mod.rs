//! The `bucket` commands.

pub(super) mod convert;
mod delete;
pub(super) mod key_count;
mod largest;
mod list;
pub(super) mod set;
pub(super) mod setting;
mod show;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "bucket",
    "Create, configure, measure and delete buckets",
    &[
        subcommand::<list::BucketList>("list"),
        subcommand::<show::BucketShow>("show"),
        subcommand::<largest::BucketLargest>("largest"),
        subcommand::<set::BucketSet>("set"),
        subcommand::<delete::BucketDelete>("delete"),
    ],
);
