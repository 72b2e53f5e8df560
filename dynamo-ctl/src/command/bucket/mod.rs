//! The `bucket` commands.

mod delete;
mod largest;
mod list;
pub(super) mod set;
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
