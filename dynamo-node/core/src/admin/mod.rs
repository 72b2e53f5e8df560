//! What administrators declare: the founding of a cluster, and changes of the one that there is.
//!
//! `plan` says what changes would do, `draft` makes them a version to come (`buckets` those of buckets,
//! `cluster` those of settings, `certificates` those that are revoked, `upgrade` the protocol that all have to speak), `agenda` has it
//! decided, and `conductor` takes the steps that follow. What is decided is the state's (`state/transition`).

mod access;
pub(crate) mod agenda;
mod buckets;
mod certificates;
mod cluster;
mod command;
pub(crate) mod conductor;
pub(crate) mod draft;
pub(crate) mod founding;
pub(crate) mod plan;
mod upgrade;
