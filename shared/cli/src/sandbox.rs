//! Advice for errors that the sandbox of a systemd unit causes.

use std::io::{Error, ErrorKind};
use std::path::Path;

/// Whether systemd started this process. Its children inherit the variable, but have other ids.
pub fn is_service() -> bool {
    std::env::var("SYSTEMD_EXEC_PID").is_ok_and(|pid| pid == std::process::id().to_string())
}

/// How to give `unit` access to a path, if the packaged sandbox explains the error.
pub fn remedy(unit: &str, path: &Path, error: &Error) -> Option<String> {
    let is_below = |roots: &[&str]| roots.iter().any(|root| path.starts_with(root));
    let setting = match error.kind() {
        _ if !is_service() => return None,
        ErrorKind::ReadOnlyFilesystem if is_below(&["/usr", "/etc", "/boot"]) => {
            format!("ReadWritePaths={}", path.ancestors().find(|above| above.is_dir())?.display())
        }
        _ if is_below(&["/home", "/root"]) && Path::new("/home").read_dir().is_err() => {
            "ProtectHome=no".to_owned()
        }
        _ => return None,
    };
    Some(format!(
        "the service's sandbox forbids this path; run `systemctl edit {unit}`, and add `{setting}` under [Service]"
    ))
}
