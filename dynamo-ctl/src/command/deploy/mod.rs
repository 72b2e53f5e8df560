//! The commands that work from a cluster file: `cluster prepare`, `apply` and `cluster export`.
//!
//! | Module | Purpose |
//! |---|---|
//! | `file`, `bucket` | The file's format and validation |
//! | `prepare` | The CA, the admin profile and the nodes' bundles |
//! | `bootstrap`, `difference`, `ring_change`, `apply` | Making a cluster match the file |
//! | `declared` | What files have declared, and so what `apply` may reset or delete |
//! | `export`, `listeners` | The file of a running cluster |

pub(super) mod apply;
mod bootstrap;
pub(super) mod bucket;
mod declared;
mod difference;
pub(super) mod export;
mod file;
#[cfg(fuzzing)]
pub mod fuzz;
mod listeners;
pub(super) mod prepare;
mod ring_change;
