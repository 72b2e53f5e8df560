//! Simulates the loss of a node's disk.

use std::fs;

use crate::fixture::Fixture;

impl Fixture {
    /// Kills a node and deletes its data directory.
    pub(crate) fn wipe(&mut self, n: usize) {
        self.cluster.kill9(n);
        fs::remove_dir_all(self.cluster.node(n).join("data")).unwrap();
    }
}
