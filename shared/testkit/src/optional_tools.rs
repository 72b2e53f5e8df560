//! Hides the tools that the README does not require, until a test declares them.
//!
//! A test that forgets to check for a tool therefore fails on every machine, including those that have it.

use std::env;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

/// What CI installs, and other common programs that a minimal system lacks.
const PROGRAMS: &str = "bc bzip2 curl fish git haproxy ip jq lsof make man mandoc nc node npm openssl perl pgrep \
    pkill prometheus promtool ps python python3 redis-benchmark redis-cli redis-server rsync rubocop ruby shellcheck socat \
    ss strace unzip weed wget xxd xz zip zsh zstd";

const PYTHON_PACKAGES: &str = "django django_redis dogpile flask flask_caching flask_session limits openapi_python_client \
    openapi_spec_validator redis";

/// A directory of failing stubs, which goes first in `PATH` and `PYTHONPATH`.
#[derive(Debug)]
pub(crate) struct OptionalTools(TempDir);

impl OptionalTools {
    pub(crate) fn hide(parent: &Path) -> Self {
        let directory = TempDir::with_prefix_in("dynamo-stubs-", parent).expect("a temporary directory");
        let stubs = Path::new(env!("CARGO_MANIFEST_DIR")).join("stubs");
        for (names, stub, suffix) in [(PROGRAMS, "program", ""), (PYTHON_PACKAGES, "package.py", ".py")] {
            for name in names.split(' ') {
                symlink(stubs.join(stub), directory.path().join(format!("{name}{suffix}")))
                    .expect("a new link");
            }
        }
        Self(directory)
    }

    /// The directories of a search path variable, with the stubs first.
    pub(crate) fn search_path(&self, variable: &str) -> Vec<PathBuf> {
        let mut path = vec![self.0.path().to_owned()];
        path.extend(env::var_os(variable).iter().flat_map(env::split_paths));
        path
    }

    /// Reveals the tools that a shell command names.
    pub(crate) fn declare(&self, probe: &str) {
        for word in words(probe) {
            // Most words name no tool.
            _ = fs::remove_file(self.0.path().join(word));
            _ = fs::remove_file(self.0.path().join(format!("{word}.py")));
        }
    }
}

impl Drop for OptionalTools {
    /// A pipeline may have hidden the stub's exit status.
    fn drop(&mut self) {
        let used = fs::read_to_string(self.0.path().join("used")).unwrap_or_default();
        assert!(used.is_empty() || std::thread::panicking(), "{used}");
    }
}

fn words(probe: &str) -> impl Iterator<Item = &str> {
    probe.split(|character: char| !character.is_alphanumeric() && !"-_".contains(character))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Lab;

    #[test]
    #[should_panic(expected = "jq is optional")]
    fn an_undeclared_tool_fails_the_test_even_inside_a_pipeline() {
        _ = Lab::new().shell("jq -n 1 | sort");
    }

    #[test]
    #[ignore = "needs Python"]
    fn python_does_not_reveal_its_packages() {
        let lab = Lab::new();
        lab.require("type python3");
        assert!(lab.shell("python3 -c 'import redis'").stderr.contains("redis is optional"));
    }

    #[test]
    fn every_program_that_ci_installs_is_hidden() {
        let script = include_str!("../../../.ci/install");
        let tools = script.split_once("for tool in ").unwrap().1.split_once(';').unwrap().0;
        for tool in words(tools) {
            assert!(PROGRAMS.split(' ').any(|program| program == tool), "{tool}");
        }
    }
}
