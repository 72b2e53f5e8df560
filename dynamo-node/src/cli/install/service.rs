//! Hands the installed files to the service's user, and starts the service.

use std::path::Path;
use std::process::{Command, Stdio};

const UNIT: &str = "dynamo-node";
const USER: &str = "dynamo";

/// The node needs to own these to renew its certificate. Does nothing without root or the package's user.
pub(super) fn give_to_user(paths: &[&Path]) -> Result<(), String> {
    if rustix::process::geteuid().is_root() && run(Command::new("id").arg(USER)).is_ok() {
        run(Command::new("chown").args(["--no-dereference", &format!("{USER}:"), "--"]).args(paths))?;
    }
    Ok(())
}

/// Returns once the node is listening. A running node is left alone.
pub(super) fn start() -> Result<(), String> {
    run(Command::new("systemctl").args(["enable", "--now", UNIT]))
}

/// Lets a running node report the settings that need a restart.
pub(super) fn reload() -> Result<(), String> {
    run(Command::new("systemctl").args(["reload", UNIT]))
}

fn run(command: &mut Command) -> Result<(), String> {
    let program = command.get_program().display().to_string();
    let output =
        command.stdin(Stdio::null()).output().map_err(|error| format!("cannot run {program}: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("{program} failed ({}): {}", output.status, String::from_utf8_lossy(&output.stderr).trim()))
}
