//! The pages and completions of the other two programs, embedded from the repository.

use dynamo_cli::Page;

/// A file's name and contents.
type File = (&'static str, &'static str);

macro_rules! files {
    ($folder:literal: $($name:literal),+ $(,)?) => {
        &[$(($name, include_str!(concat!("../../../", $folder, "/", $name)))),+]
    };
}

/// The manual pages.
pub(super) const MANUAL: &[File] = files![
    "man":
    "dynamo-node.1",
    "dynamo-node-check.1",
    "dynamo-node-dev.1",
    "dynamo-node-dev-clients.1",
    "dynamo-node-dev-cut.1",
    "dynamo-node-dev-heal.1",
    "dynamo-node-dev-zones.1",
    "dynamo-node-install.1",
    "dynamo-node-run.1",
    "dynamo-node-version.1",
    "dynamo-node.toml.5",
    "dynamo-top.1",
];

/// The completion scripts.
pub(super) const COMPLETIONS: &[File] = files![
    "completions":
    "_dynamo-node",
    "_dynamo-top",
    "dynamo-node.bash",
    "dynamo-node.fish",
    "dynamo-top.bash",
    "dynamo-top.fish",
];

pub(super) fn page((name, contents): &File) -> Page {
    Page { name: (*name).to_owned(), contents: (*contents).to_owned() }
}
