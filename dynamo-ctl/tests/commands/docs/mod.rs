//! Runs the commands that the README, the manual and the man pages show.

pub(crate) mod examples;
pub(crate) mod first_cluster;
pub(crate) mod readme;
pub(crate) mod sites_manual;
