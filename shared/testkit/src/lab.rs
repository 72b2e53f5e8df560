//! An isolated home directory for a test's configuration, state and data. Dropping it kills every process
//! started in it, including orphans, even if the test panics.

use std::env;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use rustix::fs::{StatVfsMountFlags, statvfs};
use tempfile::TempDir;

use crate::binaries;
use crate::cluster::Cluster;
use crate::optional_tools::OptionalTools;
use crate::output::{Output, once_unblocked, run};
use crate::process::{self, MARK, Signal};
use crate::wait::{TIMEOUT, await_until};

/// Each node reserves some disk space, and several clusters run concurrently.
const MEMORY_FREE_BYTES_MIN: u64 = 8 << 30;

/// A temporary home directory. Clusters started in it keep it alive until they are dropped.
#[derive(Debug)]
pub struct Lab {
    home: Arc<Home>,
}

impl Default for Lab {
    fn default() -> Self {
        Self::new()
    }
}

impl Lab {
    /// Creates an empty home. It is in memory, where syncs are free, if there is enough space and `TMPDIR` is
    /// unset.
    pub fn new() -> Self {
        Self { home: Arc::new(Home::new()) }
    }

    /// Creates an empty home in the system's temporary directory, for tests that need a real disk.
    pub fn on_disk() -> Self {
        Self { home: Arc::new(Home::within(&env::temp_dir())) }
    }

    /// `$HOME` of programs started here.
    pub fn path(&self) -> &Path {
        self.home.path()
    }

    /// `$XDG_CONFIG_HOME` of programs started here.
    pub fn config_home(&self) -> PathBuf {
        self.home.place("config")
    }

    /// `$XDG_STATE_HOME` of programs started here.
    pub fn state_home(&self) -> PathBuf {
        self.home.place("state")
    }

    /// The path of a workspace binary.
    pub fn bin(&self, name: &str) -> PathBuf {
        binaries::path(name)
    }

    /// A command that runs a workspace binary in this home.
    pub fn command(&self, name: &str) -> Command {
        self.home.command(name)
    }

    /// Runs a workspace binary to completion.
    pub fn run(&self, name: &str, arguments: &[&str]) -> Output {
        self.run_with_stdin(name, arguments, b"")
    }

    /// Like [`Self::run`], with standard input.
    pub fn run_with_stdin(&self, name: &str, arguments: &[&str], stdin: &[u8]) -> Output {
        let mut command = self.command(name);
        command.args(arguments);
        run(command, stdin)
    }

    /// Runs `dynamo-ctl`.
    pub fn ctl(&self, arguments: &[&str]) -> Output {
        self.run("dynamo-ctl", arguments)
    }

    /// Runs `dynamo-ctl` with standard input.
    pub fn ctl_with_stdin(&self, arguments: &[&str], stdin: &[u8]) -> Output {
        self.run_with_stdin("dynamo-ctl", arguments, stdin)
    }

    /// Waits until the cluster of the current profile is healthy.
    #[track_caller]
    pub fn await_health(&self) {
        self.ctl(&["status", "--until", ".health == \"healthy\"", "--watch=200ms"]).expect_code(0);
    }

    /// Commits the staged changes, once no suspected node blocks that.
    #[track_caller]
    pub fn commit_plan(&self, arguments: &[&str]) -> Output {
        once_unblocked(|| self.ctl(&[&["plan", "commit", "--yes"], arguments].concat())).expect_code(0)
    }

    /// Builds `clock.c`, which shifts a node's clock and slows down its syncs. Returns a path for `LD_PRELOAD`.
    pub fn clock_library(&self) -> String {
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/src/clock.c");
        self.shell(&format!("cc -std=gnu23 -shared -fPIC -O1 -o clock.so '{source}'")).expect_code(0);
        self.path().join("clock.so").display().to_string()
    }

    /// Runs a line with `sh -c` in this home.
    pub fn shell(&self, line: &str) -> Output {
        let mut command = self.home.prepared(Command::new("sh"));
        command.args(["-c", line]);
        run(command, b"")
    }

    /// Runs a line with bash in the given directory, with the workspace's binaries in `PATH` and extra
    /// environment variables.
    pub fn shell_in(&self, dir: &Path, line: &str, settings: &[(&str, &str)]) -> Output {
        let programs: Vec<PathBuf> = ["dynamo-ctl", "dynamo-node", "dynamo-top"]
            .iter()
            .filter_map(|name| binaries::path(name).parent().map(Path::to_owned))
            .take(1)
            .collect();
        let path =
            joined([vec![self.path().join("bin")], programs, self.home.tools.search_path("PATH")].concat());
        let mut command = self.home.prepared(Command::new("bash"));
        command.args(["-c", line]).current_dir(dir).env("PATH", path).envs(settings.iter().copied());
        run(command, b"")
    }

    /// Like [`Self::shell_in`], in the home directory.
    pub fn bash(&self, line: &str) -> Output {
        self.shell_in(self.path(), line, &[])
    }

    /// Fails the test unless the shell command `probe` finds its optional tools.
    ///
    /// Optional programs and Python packages work in this lab only after a probe has named them. CI sets
    /// `DYNAMO_NO_OPTIONAL_TOOLS` for plain `cargo test`, which must need none.
    #[track_caller]
    pub fn require(&self, probe: &str) {
        assert!(
            env::var_os("DYNAMO_NO_OPTIONAL_TOOLS").is_none(),
            "mark this test #[ignore]: it needs `{probe}`"
        );
        self.home.tools.declare(probe);
        let probed = self.shell(probe);
        assert!(
            probed.code == 0,
            "`{probe}` failed; run .ci/install, then `source .ci/env`
{probed:?}"
        );
    }

    /// Starts `dynamo-node dev` on free ports with extra arguments, and waits until it is ready.
    pub fn dev(&self, arguments: &[&str]) -> Cluster {
        Cluster::start(&self.home, arguments)
    }
}

/// The state shared by a lab and its clusters.
#[derive(Debug)]
pub(crate) struct Home {
    path: PathBuf,
    tools: OptionalTools,
    /// Removes the directory on drop. `path` is its canonical path.
    _folder: TempDir,
}

impl Home {
    fn new() -> Self {
        let memory = Path::new("/dev/shm");
        let is_usable = statvfs(memory).is_ok_and(|found| {
            let is_restricted =
                found.f_flag.intersects(StatVfsMountFlags::NOEXEC | StatVfsMountFlags::RDONLY);
            !is_restricted && found.f_bavail.saturating_mul(found.f_frsize) >= MEMORY_FREE_BYTES_MIN
        });
        if is_usable && env::var_os("TMPDIR").is_none() {
            Self::within(memory)
        } else {
            Self::within(&env::temp_dir())
        }
    }

    fn within(parent: &Path) -> Self {
        let dir =
            tempfile::Builder::new().prefix("dynamo-lab-").tempdir_in(parent).expect("a temporary folder");
        let path = fs::canonicalize(dir.path()).expect("it was just made");
        let home = Self { path, tools: OptionalTools::hide(parent), _folder: dir };
        for place in ["config", "state", "cache", "data"] {
            fs::create_dir(home.place(place)).expect("the folder is empty");
        }
        home
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// One of the XDG base directories.
    pub(crate) fn place(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// A command that uses this home and inherits none of the user's settings.
    pub(crate) fn command(&self, name: &str) -> Command {
        self.prepared(Command::new(binaries::path(name)))
    }

    fn prepared(&self, mut command: Command) -> Command {
        for (variable, _) in env::vars_os().filter(|(variable, _)| is_a_setting(variable)) {
            command.env_remove(variable);
        }
        command
            .current_dir(&self.path)
            .env("HOME", &self.path)
            .env("XDG_CONFIG_HOME", self.place("config"))
            .env("XDG_STATE_HOME", self.place("state"))
            .env("XDG_CACHE_HOME", self.place("cache"))
            .env("XDG_DATA_HOME", self.place("data"))
            .envs(["PATH", "PYTHONPATH"].map(|variable| (variable, joined(self.tools.search_path(variable)))))
            .env(MARK, &self.path);
        command
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        // Repeat until none remain, because a process may have spawned another since the last scan.
        await_until(TIMEOUT, || {
            let left = process::marked(&self.path);
            for pid in &left {
                process::signal(*pid, Signal::KILL);
            }
            left.is_empty()
        });
    }
}

fn joined(directories: Vec<PathBuf>) -> OsString {
    env::join_paths(directories).expect("no path of ours has a colon in it")
}

/// Whether a variable would change what the programs do.
fn is_a_setting(variable: &OsStr) -> bool {
    let Some(variable) = variable.to_str() else { return false };
    ["AWS_", "DYNAMO_", "XDG_"].iter().any(|prefix| variable.starts_with(prefix))
        || ["NO_COLOR", "CLICOLOR", "CLICOLOR_FORCE", "RUST_LOG", "COLUMNS", "LINES"].contains(&variable)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Stdio;

    #[test]
    fn dropping_a_home_kills_its_processes() {
        let home = Home::new();
        let mut child = Command::new("sh")
            .args(["-c", "sleep 600 & wait"])
            .env(MARK, &home.path)
            .stdin(Stdio::null())
            .spawn()
            .unwrap();
        assert!(await_until(TIMEOUT, || process::marked(&home.path).len() == 2), "the shell and its child");
        let left = process::marked(&home.path);
        drop(home);
        child.wait().unwrap();
        assert!(left.iter().all(|pid| !process::is_alive(*pid)));
    }

    #[test]
    fn dropping_a_lab_removes_its_directory() {
        let lab = Lab::new();
        let path = lab.path().to_owned();
        assert!(lab.config_home().is_dir() && lab.state_home().is_dir());
        drop(lab);
        assert!(!path.exists());
    }

    #[test]
    fn user_settings_are_not_inherited() {
        for setting in ["DYNAMO_PROFILE", "XDG_CONFIG_HOME", "NO_COLOR"] {
            assert!(is_a_setting(OsStr::new(setting)), "{setting}");
        }
        assert!(!is_a_setting(OsStr::new("PATH")));
    }
}
