//! `man`: prints, writes or installs the man pages.

use std::io::ErrorKind;
use std::process;

use dynamo_cli::Page;

use crate::manual;
use crate::manual::install::{Install, InstallDirs, InstallFile};
use crate::prelude::*;

/// Print, write or install the man pages of all three programs.
///
/// Without a directory, prints one page for `man -l`. After --install, use `man dynamo`, `man
/// dynamo-ctl-put`, `man dynamo-node.toml` and so on. Installing and uninstalling update the index of `apropos`, with
/// `mandb` or `makewhatis`.
#[derive(Debug, Args)]
pub(super) struct ManPages {
    /// Write all pages to this directory; created if missing.
    #[arg(value_name = "DIR", conflicts_with_all = ["install", "uninstall", "page"])]
    dir: Option<PathBuf>,
    /// The page to print.
    #[arg(long, value_name = "PAGE", default_value = "dynamo-ctl.1", conflicts_with_all = ["install", "uninstall"])]
    page: String,
    #[command(flatten)]
    install: Install,
}

impl Subcommand for ManPages {
    const EFFECT: Effect = Effect::Configures;
    const EXITS: Exits = &[&[Exit::NotFound, Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl man --install",
        "sudo dynamo-ctl man --install --system",
        "dynamo-ctl man --uninstall",
        "dynamo-ctl man --page dynamo-ctl-put.1 | man -l -",
        "dynamo-ctl man /tmp/pages",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let pages = manual::whole_manual((app.parser)(), super::TASKS);
        if self.install.is_wanted() {
            let places = self.install.places()?;
            let folder = places.data.join("man");
            let placed = |page: Page| {
                let section = page.section().unwrap_or("1").to_owned();
                InstallFile {
                    path: folder.join(format!("man{section}")).join(&page.name),
                    contents: page.contents,
                }
            };
            let files: Vec<InstallFile> = pages.into_iter().map(placed).collect();
            let exit =
                self.install.run(app, "manual pages", &files, &setup_instructions(&places, &folder))?;
            if !self.install.dry_run && folder.is_dir() {
                index(&mut app.output, &folder);
            }
            return Ok(exit);
        }
        match &self.dir {
            Some(dir) => write(app, dir, &pages),
            None => self.print(app, &pages),
        }
    }
}

impl ManPages {
    fn print(&self, app: &mut App, pages: &[Page]) -> Result<Exit, Stop> {
        let find =
            |name: &str| pages.iter().find(|page| page.name == name || page.name == format!("{name}.1"));
        // `man -l` cannot follow a link.
        let Some(page) = find(&self.page).and_then(|page| page.target().map_or(Some(page), find)) else {
            let none =
                Problem::new(Exit::NotFound, "unknown-page", format!("unknown man page `{}`", self.page));
            return Err(none.with_hint("run `dynamo-ctl man DIR` to write all pages to a directory").into());
        };
        app.output.bytes(page.contents.as_bytes())?;
        Ok(Exit::Ok)
    }
}

#[expect(clippy::disallowed_methods, reason = "output that the same command writes again")]
fn write(app: &mut App, dir: &Path, pages: &[Page]) -> Result<Exit, Stop> {
    std::fs::create_dir_all(dir).map_err(|error| Problem::file("create", dir, &error))?;
    for page in pages {
        let path = dir.join(&page.name);
        std::fs::write(&path, &page.contents).map_err(|error| Problem::file("write", &path, &error))?;
    }
    app.output.detail(&format!("wrote {} pages to {}", pages.len(), dir.display()));
    Ok(Exit::Ok)
}

/// Updates the index that `apropos` searches. The pages work without it, so a failure is only noted.
fn index(output: &mut Output, folder: &Path) {
    for (program, options) in [("mandb", &["--quiet"][..]), ("makewhatis", &[])] {
        let cause = match process::Command::new(program).args(options).arg(folder).output() {
            Ok(done) if done.status.success() => return remove_empty_caches(folder),
            Ok(done) => format!("{}: {}", done.status, String::from_utf8_lossy(&done.stderr).trim()),
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            Err(error) => error.to_string(),
        };
        return output.note(&format!("`apropos` may be out of date, because {program} failed: {cause}"));
    }
    output.detail("the pages are not indexed, because neither mandb nor makewhatis is installed");
}

/// `mandb` creates these, and `man` would fill them with formatted pages that outlive `--uninstall`.
fn remove_empty_caches(folder: &Path) {
    for cache in ["cat1", "cat5", "cat7"] {
        let _ = std::fs::remove_dir(folder.join(cache));
    }
}

/// Advice to set `MANPATH`, unless `man` finds the pages by itself next to a directory in `PATH`.
fn setup_instructions(places: &InstallDirs, folder: &Path) -> Vec<String> {
    let bin_dir = places.data.parent().map(|parent| parent.join("bin"));
    let path = std::env::var_os("PATH").unwrap_or_default();
    if std::env::split_paths(&path).any(|known| Some(known) == bin_dir) {
        return Vec::new();
    }
    vec![format!(
        "man: if `man dynamo` finds nothing, add to your shell profile: export MANPATH={}:",
        folder.display()
    )]
}
