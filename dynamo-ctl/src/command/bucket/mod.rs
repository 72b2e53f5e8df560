//! The `bucket` commands.

mod convert;
mod delete;
mod largest;
mod list;
mod options;
mod set;
mod setting;
mod show;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "bucket",
    "Create, configure, measure and delete buckets",
    &[
        verb::<list::BucketList>("list"),
        verb::<show::BucketShow>("show"),
        verb::<largest::BucketLargest>("largest"),
        verb::<set::BucketSet>("set"),
        verb::<delete::BucketDelete>("delete"),
    ],
);
