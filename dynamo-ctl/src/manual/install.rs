//! Installs and uninstalls man pages and completions, for one user or system-wide.
//!
//! Only files with this program's marker are overwritten or removed. Shell configuration is never edited.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::Args;
use dynamo_cli::page::{LINK, MANUAL};
use dynamo_cli::script;
use dynamo_files::{Writers, replace};
use etcetera::BaseStrategy;
use serde::Serialize;

use crate::app::App;
use crate::exit::Exit;
use crate::manual::PROGRAM;
use crate::problem::{Problem, Stop};
use crate::units::count;

/// The options of `man` and `completion` that install files.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct Install {
    /// Install for this user.
    #[arg(id = "install", long = "install", conflicts_with = "uninstall")]
    is_wanted: bool,
    /// Remove the installed files.
    #[arg(long)]
    uninstall: bool,
    /// Install system-wide, under /usr/local.
    #[arg(long)]
    system: bool,
    /// Use this prefix instead of /usr/local.
    #[arg(
        long,
        value_name = "DIR",
        requires = "system",
        default_value = "/usr/local",
        hide_default_value = true
    )]
    prefix: PathBuf,
    /// Only show what would be done.
    #[arg(short = 'n', long)]
    pub dry_run: bool,
}

/// The base directories of an installation.
pub struct InstallDirs {
    /// `~/.local/share` or `/usr/local/share`.
    pub data: PathBuf,
    /// `~/.config`, or `None` for a system-wide installation.
    pub config: Option<PathBuf>,
}

/// A file to install.
pub struct InstallFile {
    pub path: PathBuf,
    pub contents: String,
}

/// The result of installing or uninstalling.
#[derive(Debug, Serialize)]
struct InstallReport {
    what: &'static str,
    action: &'static str,
    dry_run: bool,
    files: Vec<PathBuf>,
    /// Manual steps that remain for the user.
    left: Vec<String>,
}

impl Install {
    /// Whether anything is to be installed or removed.
    pub fn is_wanted(&self) -> bool {
        self.is_wanted || self.uninstall
    }

    pub fn places(&self) -> Result<InstallDirs, Problem> {
        if self.system {
            return Ok(InstallDirs { data: self.prefix.join("share"), config: None });
        }
        let base = etcetera::choose_base_strategy().map_err(|_| {
            Problem::usage("cannot find the home directory")
                .with_hint("set HOME, or use --system --prefix DIR")
        })?;
        Ok(InstallDirs { data: base.data_dir(), config: Some(base.config_dir()) })
    }

    /// Installs or removes `files`, and prints the result.
    pub fn run(
        &self,
        app: &mut App,
        what: &'static str,
        files: &[InstallFile],
        left: &[String],
    ) -> Result<Exit, Stop> {
        let (action, done, left) = if self.uninstall {
            ("removed", self.remove(files)?, Vec::new())
        } else {
            ("installed", self.put(files)?, left.to_vec())
        };
        let would = if self.dry_run { "would be " } else { "" };
        let mut lines = vec![format!("{what}: {} {would}{action}", count(done.len() as u64, "file"))];
        let dirs: BTreeSet<&Path> = done.iter().filter_map(|path| path.parent()).collect();
        lines.extend(dirs.iter().map(|dir| format!("  {}", dir.display())));
        lines.extend(left.iter().cloned());
        let head = InstallReport { what, action, dry_run: self.dry_run, files: done, left };
        app.output.summary("installation", head, lines, action)?;
        Ok(Exit::Ok)
    }

    fn put(&self, files: &[InstallFile]) -> Result<Vec<PathBuf>, Problem> {
        if let Some(other) =
            files.iter().find(|file| file.path.symlink_metadata().is_ok() && !is_ours(&file.path))
        {
            let path = other.path.display();
            return Err(Problem::new(
                Exit::Refused,
                "exists",
                format!("{path} already exists and was not installed by dynamo-ctl"),
            )
            .because("nothing was installed")
            .with_hint("move or delete the file, then retry"));
        }
        if !self.dry_run {
            for file in files {
                let dir = file.path.parent().unwrap_or(Path::new("."));
                fs::create_dir_all(dir).map_err(|error| file_error("create", dir, &error))?;
                // A file that a crash has emptied would no longer be recognised as ours.
                replace(&file.path, 0o666, Writers::One, |new| new.write_all(file.contents.as_bytes()))
                    .map_err(|error| file_error("write", &file.path, &error))?;
            }
        }
        Ok(files.iter().map(|file| file.path.clone()).collect())
    }

    /// Removes `files`, and any that another release installed in the same directories.
    fn remove(&self, files: &[InstallFile]) -> Result<Vec<PathBuf>, Problem> {
        let dirs: BTreeSet<&Path> = files.iter().filter_map(|file| file.path.parent()).collect();
        let mut removed = Vec::new();
        for dir in dirs {
            let entries = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
            for path in entries.filter(|path| has_our_name(path) && is_ours(path)).collect::<BTreeSet<_>>() {
                if !self.dry_run {
                    fs::remove_file(&path).map_err(|error| file_error("remove", &path, &error))?;
                }
                removed.push(path);
            }
        }
        Ok(removed)
    }
}

/// Whether the file is named like one of our man pages or completion scripts.
fn has_our_name(path: &Path) -> bool {
    let name = path.file_name().map_or_default(|name| name.to_string_lossy().into_owned());
    let name = name.trim_start_matches('_');
    name.starts_with("dynamo-") || name.starts_with("dynamo.")
}

/// Whether the file has our marker: the completion subcommand in a script, the manual's title in a man
/// page, or our name in a link.
fn is_ours(path: &Path) -> bool {
    let text = fs::read_to_string(path).unwrap_or_default();
    let title = text.lines().take(5).find(|line| line.starts_with(".TH "));
    match title {
        Some(title) => title.ends_with(&format!("\"{MANUAL}\"")),
        None if text.starts_with(&format!("{LINK}{PROGRAM}-")) => true,
        None => text.contains("Completions of dynamo-") && text.contains(script::COMPLETE_SUBCOMMAND),
    }
}

fn file_error(verb: &str, path: &Path, error: &io::Error) -> Problem {
    let problem = Problem::file(verb, path, error);
    if error.kind() == io::ErrorKind::PermissionDenied {
        problem.with_hint("use `sudo`, or omit --system to install for this user")
    } else {
        problem
    }
}
