//! How a metadata version relates to those of other lineages (rule P12).
//!
//! - A node returns to the old lineage if so many voters have continued it that its override can never be confirmed. It
//!   then catches up as after data loss, since it may have stopped waiting for the lost members.
//! - An eviction notice names a version of its receiver's lineage. A lost node that has decided later ones is not evicted,
//!   but *suspended*: it serves nothing while such notices keep arriving. Nodes keep contacting the members that an
//!   override removed, since those may have removed them too.

use super::{ClusterState, VersionId};

impl ClusterState {
    /// Whether this version overrides a lost majority, and so is the first of its lineage.
    pub(crate) fn is_override(&self) -> bool {
        self.ancestors.last().is_some_and(|branch| branch.version + 1 == self.version)
    }

    /// Whether a version is of this lineage, or precedes it.
    pub fn is_related(&self, other: VersionId) -> bool {
        other.lineage == self.lineage || self.branch_from(other.lineage).is_some_and(|at| at >= other.version)
    }

    /// Whether a version is this one or an earlier one.
    pub(crate) fn includes(&self, other: VersionId) -> bool {
        self.is_related(other) && other.version <= self.version
    }

    /// The last version that this lineage shares with an earlier one.
    pub(crate) fn branch_from(&self, lineage: u64) -> Option<u64> {
        self.ancestors.iter().find(|branch| branch.lineage == lineage).map(|branch| branch.version)
    }
}
