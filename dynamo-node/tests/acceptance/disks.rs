//! Disks: nodes that lose theirs.

use std::fs;

use crate::fixture::Fixture;

impl Fixture {
    /// Kills a node, and takes its disk away.
    pub(crate) fn wipe(&mut self, n: usize) {
        self.cluster.kill9(n);
        fs::remove_dir_all(self.cluster.node(n).join("data")).unwrap();
    }
}
