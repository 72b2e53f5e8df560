//! Cluster diagnostics, shared by `status`, `health`, `doctor` and `dynamo-top`.
//!
//! The rules are pure functions of one snapshot of the cluster. Each finding is a [`Diagnosis`] whose kind is a
//! [`Check`], and [`Criteria`] holds the thresholds.
//!
//! A new finding needs a row in [`codes`], any thresholds in [`thresholds`], and a function in `rules`.
//! Advice that changes something also needs a test in `dynamo-ctl/tests/commands/doctor`.
//!
//! | Module | Purpose |
//! |---|---|
//! | `snapshot`, [`facts`], [`viewpoint`], `local_certificates` | The input: node reports and the observer's local state |
//! | `checkup` | More input, which only `doctor` collects |
//! | [`thresholds`], [`units`] | Configurable thresholds |
//! | `rules` | The rules, by topic |
//! | [`codes`] | Finding codes and their explanations |
//! | `diagnosis`, `remedy` | The output: a finding, and the commands that fix it |
//! | `renewal`, `deployment` | The commands that replace a certificate. They read the cluster file that they name. |
//! | `causes` | Grouping by root cause |
//! | [`loss_risk`] | The text for the writes that lost nodes put at risk |
//! | [`background`] | The progress of background work |

pub mod action;
pub mod background;
pub(crate) mod causes;
pub mod checkup;
pub mod codes;
pub mod deployment;
mod diagnosis;
pub mod facts;
mod local_certificates;
pub mod loss_risk;
mod remedy;
mod renewal;
mod rules;
#[cfg(test)]
pub(crate) mod sample;
pub mod snapshot;
pub mod thresholds;
pub mod units;
pub mod viewpoint;

pub use codes::Check;
pub use diagnosis::{Diagnosis, Severity};
pub use facts::{AuthorityFacts, CertificateFacts, DiskTrend, Recent};
pub use remedy::{Risk, Step};
pub use rules::{absence, authorities, clocks};
pub use snapshot::{ClusterSnapshot, Member, Observed};
pub use thresholds::{Adjustment, Adjustments, Criteria};
pub use viewpoint::Viewpoint;
