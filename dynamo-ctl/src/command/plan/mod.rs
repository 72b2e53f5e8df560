//! The subcommands of `dynamo-ctl plan`.

mod apply;
mod clear;
mod commit;
pub(crate) mod diff;
mod export;
mod file;
mod propose;
mod report;
mod show;
pub(crate) mod staging;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "plan",
    "Review and commit the staged changes",
    &[
        verb::<show::PlanShow>("show"),
        verb::<diff::PlanDiff>("diff"),
        verb::<commit::PlanCommit>("commit"),
        verb::<clear::PlanClear>("clear"),
        verb::<export::PlanExport>("export"),
        verb::<apply::PlanApply>("apply"),
        verb::<propose::PlanPropose>("propose"),
    ],
);
