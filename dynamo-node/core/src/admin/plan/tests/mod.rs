//! What plans promise, as examples and as laws.

mod blocked;
mod fixture;
mod laws;
mod plans;
mod proposals;
mod refusals;
