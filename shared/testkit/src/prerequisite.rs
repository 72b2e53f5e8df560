//! Reports checks that are skipped for lack of a prerequisite. In CI, a skip is a failure.

use std::env;
use std::io::{self, Write};

/// Reports a skipped check with the test's name. Panics if `DYNAMO_TOOLS_ARE_INSTALLED` is set.
pub fn skip(reason: &str) {
    assert!(env::var_os("DYNAMO_TOOLS_ARE_INSTALLED").is_none(), "no check may be skipped here: {reason}");
    // The harness names each thread after its test.
    let line = format!("SKIPPED {}: {reason}\n", std::thread::current().name().unwrap_or("a check"));
    // The test harness would capture `eprintln!`.
    _ = io::stderr().write_all(line.as_bytes());
}
