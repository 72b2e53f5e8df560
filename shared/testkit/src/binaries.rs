//! Locates the workspace's programs.
//!
//! Cargo tells a test only about its own package's programs, and builds no others for it. A test never builds them
//! either: with other features or another profile, that would compile every dependency again.

use std::env;
use std::path::PathBuf;

/// The path of a program, in the nearest directory above the test that has it. Cargo does not promise how deep a test is.
pub(crate) fn path(name: &str) -> PathBuf {
    let test = env::current_exe().expect("a running test has a path");
    let program = test.ancestors().map(|directory| directory.join(name)).find(|path| path.is_file());
    program.unwrap_or_else(|| panic!("{name} is missing; run `cargo build --workspace` first"))
}
