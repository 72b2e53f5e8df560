//! Writes the files that set up nodes and tools, for `dynamo-ctl` and `dynamo-node`.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod node_bundle;
mod profile_editor;

pub use node_bundle::NodeBundle;
pub use profile_editor::ProfileEditor;
