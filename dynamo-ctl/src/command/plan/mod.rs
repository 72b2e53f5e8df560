//! The subcommands of `dynamo-ctl plan`.

pub(crate) mod apply;
mod clear;
mod commit;
pub(crate) mod diff;
mod export;
mod propose;
mod show;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "plan",
    "Review and commit the staged changes",
    &[
        subcommand::<show::PlanShow>("show"),
        subcommand::<diff::PlanDiff>("diff"),
        subcommand::<commit::PlanCommit>("commit"),
        subcommand::<clear::PlanClear>("clear"),
        subcommand::<export::PlanExport>("export"),
        subcommand::<apply::PlanApply>("apply"),
        subcommand::<propose::PlanPropose>("propose"),
    ],
);
