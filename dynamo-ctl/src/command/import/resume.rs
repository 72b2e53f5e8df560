//! The import checkpoint: the completed lines. Failed lines are not included, so a resumed import retries
//! them.

use std::path::{Path, PathBuf};

use dynamo_types::id::{ClusterId, Name};
use serde::{Deserialize, Serialize};

use crate::bulk::checkpoint;
use crate::bulk::policy::Policy;
use crate::bulk::ranges::Ranges;
use crate::problem::{Problem, SCHEMA};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ImportCheckpoint {
    schema: u32,
    kind: Kind,
    cluster_id: String,
    /// The input file; `-` for standard input.
    from: PathBuf,
    /// The export id; null if the input has no header, or none was read yet.
    export: Option<String>,
    policy: Policy,
    bucket: Option<Name>,
    /// The lines that have been imported.
    pub(super) done: Ranges,
    /// Whether every line has been imported.
    pub(super) is_finished: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Kind {
    ImportCheckpoint,
}

impl ImportCheckpoint {
    /// A checkpoint at the start of an import.
    pub(super) fn new(cluster: ClusterId, from: &Path, policy: Policy, bucket: Option<Name>) -> Self {
        Self {
            schema: SCHEMA,
            kind: Kind::ImportCheckpoint,
            cluster_id: cluster.to_string(),
            from: from.to_owned(),
            export: None,
            policy,
            bucket,
            done: Ranges::default(),
            is_finished: false,
        }
    }

    /// Fails unless this checkpoint belongs to the requested import.
    pub(super) fn check_matches(&self, asked: &Self) -> Result<(), Problem> {
        let differs = [
            ("cluster", self.cluster_id != asked.cluster_id),
            ("input", self.from != asked.from),
            ("bucket", self.bucket != asked.bucket),
            ("policy", self.policy != asked.policy),
        ];
        checkpoint::check_same("import", &differs)
    }

    /// Records the export id from a header. Fails if lines of another export were already imported.
    pub(super) fn bind_export(&mut self, export: &str) -> Result<(), Problem> {
        let differs = self.export.as_ref().is_some_and(|known| known != export) && self.done.count() > 0;
        checkpoint::check_same("import", &[("export", differs)])?;
        self.export = Some(export.to_owned());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_of_another_import_is_refused() {
        let reached = |from: &str, policy| ImportCheckpoint::new(ClusterId(7), Path::new(from), policy, None);
        let mut left = reached("a", Policy::Update);
        assert_eq!(left.check_matches(&reached("a", Policy::Update)), Ok(()));
        assert!(
            left.check_matches(&reached("b", Policy::Update)).unwrap_err().error.ends_with("different input")
        );
        assert_eq!(left.check_matches(&reached("a", Policy::Siblings)).unwrap_err().exit.code(), 5);
        left.bind_export("01").unwrap();
        left.done.insert(2);
        let mut left: ImportCheckpoint =
            serde_json::from_str(&serde_json::to_string(&left).unwrap()).unwrap();
        assert!(left.bind_export("02").is_err() && left.bind_export("01").is_ok());
    }
}
