//! Entry points for `shared/fuzz`.

use std::path::Path;

use crate::cluster_file::ClusterFile;

/// Writes a valid cluster file out again.
pub fn rewritten(text: &str) -> Option<String> {
    let file = ClusterFile::parse(Path::new("cluster.toml"), text.to_owned()).ok()?;
    Some(toml::to_string(&file.contents).expect("a cluster file can be written"))
}
