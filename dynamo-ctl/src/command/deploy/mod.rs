//! The commands that work from a cluster file: `cluster prepare`, `apply` and `cluster export`.
//!
//! | Module | Purpose |
//! |---|---|
//! | `file`, `bucket` | The file's format and validation |
//! | `prepare` | The CA, the admin profile and the nodes' bundles |
//! | `bootstrap`, `difference`, `ring_change`, `apply` | Making a cluster match the file |
//! | `export`, `listeners` | The file of a running cluster |

pub(super) mod apply;
mod bootstrap;
mod bucket;
mod difference;
pub(super) mod export;
mod file;
mod listeners;
pub(super) mod prepare;
mod ring_change;
