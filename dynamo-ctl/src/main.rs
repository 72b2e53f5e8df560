//! The `dynamo-ctl` binary. The implementation is in the library, so that tests can use it.

use std::process::ExitCode;

fn main() -> ExitCode {
    dynamo_ctl::run(&std::env::args_os().collect::<Vec<_>>())
}
