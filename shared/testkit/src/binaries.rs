//! Locates the workspace's programs.
//!
//! Cargo tells a test only about its own package's programs, and builds no others for it. A test never builds them
//! either: with other features or another profile, that would compile every dependency again.

use std::env;
use std::path::PathBuf;

/// The path of a program: in `target/debug` for the test `target/debug/deps/dev-0123456789abcdef`.
pub(crate) fn path(name: &str) -> PathBuf {
    let test = env::current_exe().expect("a running test has a path");
    let program = test.ancestors().nth(2).expect("Cargo puts tests two directories deep").join(name);
    assert!(program.is_file(), "{} is missing; run `cargo build --workspace` first", program.display());
    program
}
