//! Tests of ring change planning.

mod blocked;
mod fixture;
mod laws;
mod plans;
mod proposals;
mod reassignments;
mod refusals;
