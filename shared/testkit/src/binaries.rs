//! Locates the workspace's binaries, and rebuilds stale ones.
//!
//! Cargo tells a test only about its own package's binaries, so the others are found two directories above
//! the test executable. A binary is fresh if it is at least as new as the sources in the dep-info file from
//! `cargo build`. `cargo test` writes no such file, and then all workspace sources count. The check takes a
//! few hundred `stat` calls and no Cargo lock.
//!
//! A missing or stale binary is built once per process, by the Cargo that runs the test. `--workspace` keeps
//! dependency features the same as the tests', so dependencies are not compiled twice. A change to a manifest
//! alone goes unnoticed, but `cargo test --workspace` builds everything first. `DYNAMO_PROGRAMS_ARE_BUILT=1`
//! skips the check.

use std::collections::BTreeSet;
use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::PoisonError;
use std::time::SystemTime;

/// The binaries that this process has checked. The lock is held during a build, so that it runs once.
static KNOWN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// The path of an up-to-date workspace binary, which is named after its package.
pub(crate) fn path(name: &str) -> PathBuf {
    let dir = folder();
    let program = dir.join(name);
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if !known.contains(name) {
        if env::var_os("DYNAMO_PROGRAMS_ARE_BUILT").is_none() && !is_fresh(&program) {
            build(name, &dir);
        }
        assert!(program.is_file(), "cargo built {name}, but {} is not there", program.display());
        known.insert(name.to_owned());
    }
    program
}

/// The profile directory: `target/debug` for the test `target/debug/deps/dev-0123456789abcdef`.
fn folder() -> PathBuf {
    let test = env::current_exe().expect("a running test has a path");
    test.ancestors().nth(2).expect("cargo puts tests two folders deep").to_owned()
}

fn is_fresh(program: &Path) -> bool {
    let Some(built) = modified(program) else { return false };
    let sources = match fs::read_to_string(program.with_extension("d")) {
        Ok(list) => sources(&list),
        Err(_) => workspace_sources(),
    };
    !sources.is_empty() && sources.iter().all(|source| modified(source).is_some_and(|at| at <= built))
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).ok()?.modified().ok()
}

/// Every source file of the workspace's programs and libraries.
fn workspace_sources() -> Vec<PathBuf> {
    let testkit = Path::new(env!("CARGO_MANIFEST_DIR"));
    let root = testkit.ancestors().nth(2).expect("the testkit lies two folders deep");
    let mut sources = Vec::new();
    let mut dirs = vec![(root.to_owned(), false)];
    while let Some((dir, is_source)) = dirs.pop() {
        for entry in fs::read_dir(&dir).into_iter().flatten().flatten() {
            let (path, name) = (entry.path(), entry.file_name());
            if path.is_dir() && name != "target" && !name.to_string_lossy().starts_with('.') {
                dirs.push((path, is_source || name == "src"));
            } else if is_source && path.extension().is_some_and(|extension| extension == "rs") {
                sources.push(path);
            }
        }
    }
    sources
}

/// Parses the sources from a dep-info line, `program: source source ...`. Spaces in paths are escaped with a
/// backslash.
fn sources(list: &str) -> Vec<PathBuf> {
    let Some((_, right)) = list.lines().next().and_then(|line| line.split_once(": ")) else {
        return Vec::new();
    };
    right
        .replace("\\ ", "\0")
        .split_ascii_whitespace()
        .map(|path| PathBuf::from(path.replace('\0', " ")))
        .collect()
}

fn build(name: &str, dir: &Path) {
    let profile = match dir.file_name().and_then(|profile| profile.to_str()) {
        None | Some("debug") => "dev",
        Some(other) => other,
    };
    let cargo = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut cargo = Command::new(cargo);
    // Build scripts watch the variables that Cargo set for this test, and would rerun.
    for (name, _) in env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|start| name.to_string_lossy().starts_with(start)) {
            cargo.env_remove(name);
        }
    }
    let built = cargo
        .args(["build", "--quiet", "--workspace", "--bin", name, "--profile", profile])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .stdin(Stdio::null())
        .output()
        .expect("cargo can be started");
    assert!(built.status.success(), "cannot build {name}:\n{}", String::from_utf8_lossy(&built.stderr));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_dep_info_with_escaped_spaces() {
        let list = "/t/debug/dynamo-node: /s/a.rs /s/with\\ blank/b.rs\n\n/s/a.rs:\n";
        assert_eq!(sources(list), [Path::new("/s/a.rs"), Path::new("/s/with blank/b.rs")]);
        assert_eq!(sources(""), Vec::<PathBuf>::new());
    }

    #[test]
    fn binary_is_stale_if_a_source_is_newer_or_missing() {
        let dir = tempfile::tempdir().unwrap();
        let [source, program] = ["a.rs", "program"].map(|name| dir.path().join(name));
        fs::write(&source, "").unwrap();
        fs::write(&program, "").unwrap();
        assert!(is_fresh(&program), "without a list it is as new as the whole workspace");
        fs::File::open(&program).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        assert!(!is_fresh(&program), "and here it is older");
        fs::write(dir.path().join("program.d"), format!("{}: {}\n", program.display(), source.display()))
            .unwrap();
        let built = modified(&program).unwrap();
        let set = |at: SystemTime| fs::File::open(&source).unwrap().set_modified(at).unwrap();
        set(built);
        assert!(is_fresh(&program));
        set(built + std::time::Duration::from_secs(1));
        assert!(!is_fresh(&program));
        fs::remove_file(&source).unwrap();
        assert!(!is_fresh(&program));
    }
}
