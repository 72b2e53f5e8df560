//! The `bucket` commands.

mod delete;
mod list;
mod set;
mod setting;
mod show;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "bucket",
    "Create, configure and delete buckets",
    &[
        verb::<list::BucketList>("list"),
        verb::<show::BucketShow>("show"),
        verb::<set::BucketSet>("set"),
        verb::<delete::BucketDelete>("delete"),
    ],
);
