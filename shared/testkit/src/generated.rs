//! Checks that the committed man pages and completions are current. `UPDATE=1` regenerates them.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command as Process;

use clap::Command;
use dynamo_cli::{Manual, Page, Shell};

use crate::Lab;

pub use dynamo_cli::Section;

/// The sources of a program's man pages and completions.
pub struct Generated {
    pub command: Command,
    /// Returns the extra sections of a page, such as `dynamo-node-run`. They follow the generated ones.
    pub sections: fn(&str) -> Vec<Section>,
    /// Additional man pages.
    pub pages: Vec<Page>,
}

impl Generated {
    /// The completion scripts for bash, zsh and fish.
    pub fn completions(&self) -> Vec<Page> {
        Shell::ALL.map(|shell| shell.script(self.command.get_name())).to_vec()
    }

    /// The man pages of the program and its subcommands, followed by the additional ones.
    pub fn manual(&self) -> Vec<Page> {
        let mut pages = Manual { command: self.command.clone(), sections: &self.sections }.pages();
        pages.extend(self.pages.iter().cloned());
        pages
    }

    /// Compares the files in `completions/` and `man/` next to the package directory, or rewrites them if
    /// `UPDATE` is set.
    pub fn compare(&self, package: &Path) {
        let program = self.command.get_name().to_owned();
        let top = package.parent().expect("a package lies in the workspace");
        compare(&top.join("completions"), &[&program], &self.completions());
        compare(&top.join("man"), &[&program], &self.manual());
    }

    /// Runs [`check`] on this program's files.
    pub fn check(&self) {
        check(&self.manual(), &self.completions());
    }
}

/// Lints man pages with mandoc, and checks the syntax of the bash, zsh and fish scripts, given in that order.
pub fn check(manual: &[Page], completions: &[Page]) {
    let lab = Lab::new();
    lab.require("type mandoc zsh fish");
    // Links name their targets relative to the root of an installed manual.
    std::os::unix::fs::symlink(".", lab.path().join("man1")).expect("the folder is ours");
    let check_syntax = |reader: &str, arguments: &[&str], pages: &[Page]| {
        let paths = pages.iter().map(|page| {
            let path = lab.path().join(&page.name);
            fs::write(&path, &page.contents).expect("the folder is ours");
            path
        });
        let read = Process::new(reader).current_dir(lab.path()).args(arguments).args(paths).output();
        let read = read.expect("it is installed");
        let text = [read.stdout, read.stderr].concat();
        assert!(read.status.success(), "{reader}: {}", String::from_utf8_lossy(&text));
    };
    check_syntax("mandoc", &["-T", "lint", "-W", "error"], manual);
    for (page, shell) in completions.iter().zip(Shell::ALL) {
        check_syntax(shell.as_str(), &["-n"], std::slice::from_ref(page));
    }
}

/// Compares each page with its file, and detects obsolete files whose names start with one of `programs`.
pub fn compare(dir: &Path, programs: &[&str], pages: &[Page]) {
    let wanted: BTreeSet<&str> = pages.iter().map(|page| page.name.as_str()).collect();
    let stale: Vec<PathBuf> = files_of(dir, programs)
        .into_iter()
        .filter(|path| path.file_name().is_none_or(|name| !wanted.contains(&*name.to_string_lossy())))
        .collect();
    if std::env::var_os("UPDATE").is_some() {
        stale.iter().for_each(|path| fs::remove_file(path).expect("it was just there"));
        for page in pages {
            let path = dir.join(&page.name);
            // Leave current files untouched, so that programs which embed them are not rebuilt.
            if fs::read_to_string(&path).ok().as_deref() != Some(&page.contents) {
                fs::write(path, &page.contents).expect("the repository can be written to");
            }
        }
        return;
    }
    assert!(stale.is_empty(), "nothing makes {stale:?} any more; UPDATE=1 removes them");
    for page in pages {
        let there = fs::read_to_string(dir.join(&page.name)).unwrap_or_default();
        assert!(there == page.contents, "{} is old; run the tests with UPDATE=1", page.name);
    }
}

fn files_of(dir: &Path, programs: &[&str]) -> Vec<PathBuf> {
    let is_theirs = |path: &PathBuf| {
        let name = path.file_name().map_or_default(|name| name.to_string_lossy().into_owned());
        programs.iter().any(|program| name.trim_start_matches('_').starts_with(program))
    };
    let entries = fs::read_dir(dir).expect("the folder is in the repository");
    entries.flatten().map(|entry| entry.path()).filter(is_theirs).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Arg;

    fn generated() -> Generated {
        let child = Command::new("walk").about("Walks.").arg(Arg::new("far").long("far").help("How far"));
        Generated {
            command: Command::new("tool").version("1.2").about("Does things.").subcommand(child),
            sections: |name| match name {
                "tool-walk" => vec![
                    Section::Examples(&[("Walk far:", "tool walk --far .5\ntool walk 'it'")]),
                    Section::Terms("EXIT STATUS", &[("0", "It walked.")]),
                    Section::SeeAlso(&["true"]),
                ],
                _ => vec![],
            },
            pages: vec![dynamo_cli::prose::page(
                "tool.toml",
                "5",
                "# tool.toml - settings\n\n## Keys\n\nNone.\n",
            )],
        }
    }

    #[test]
    #[ignore = "needs mandoc, zsh and fish"]
    fn generated_files_pass_syntax_checks() {
        generated().check();
    }

    #[test]
    fn detects_outdated_and_obsolete_pages() {
        let top = tempfile::tempdir().unwrap();
        let package = top.path().join("tool");
        for (dir, pages) in [("completions", generated().completions()), ("man", generated().manual())] {
            fs::create_dir(top.path().join(dir)).unwrap();
            for page in pages {
                fs::write(top.path().join(dir).join(&page.name), &page.contents).unwrap();
            }
        }
        fs::write(top.path().join("man/other.1"), "").unwrap();
        let is_fresh = || std::panic::catch_unwind(|| generated().compare(&package)).is_ok();
        assert!(is_fresh());
        fs::write(top.path().join("man/tool-run.1"), "").unwrap();
        assert!(!is_fresh(), "nothing makes tool-run.1");
        fs::remove_file(top.path().join("man/tool-run.1")).unwrap();
        fs::write(top.path().join("man/tool.toml.5"), "").unwrap();
        assert!(!is_fresh(), "tool.toml.5 is old");
    }
}
