//! What a test needs of the machine. A check that is skipped says so, and fails in CI.

use std::env;
use std::io::{self, Write};

/// Reports a skipped check, and why. Panics if `DYNAMO_TOOLS_ARE_INSTALLED` is set.
pub fn skip(reason: &str) {
    assert!(env::var_os("DYNAMO_TOOLS_ARE_INSTALLED").is_none(), "no check may be skipped here: {reason}");
    // The test harness would capture `eprintln!`.
    _ = writeln!(io::stderr(), "SKIPPED a check: {reason}");
}
