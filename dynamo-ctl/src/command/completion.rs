//! `completion`: a completion script for a shell, printed or installed.

use dynamo_cli::{Page, Shell};

use crate::manual;
use crate::manual::install::{Install, InstallDirs, InstallFile};
use crate::prelude::*;

/// Print a completion script, or install those of all three programs.
///
/// --install writes the scripts for bash, zsh and fish. They call the program itself, so an upgrade need not replace them.
/// It does not edit your shell's settings, and prints any line that you have to add.
///
/// Keys are completed only if they are in conflict or in quarantine: listing all keys would read the whole cluster.
#[derive(Debug, Args)]
pub(super) struct Completion {
    /// Print the script for this shell.
    #[arg(value_name = "SHELL", required_unless_present_any = ["install", "uninstall"], conflicts_with_all = ["install", "uninstall"])]
    shell: Option<Shell>,
    #[command(flatten)]
    install: Install,
}

impl Subcommand for Completion {
    const EFFECT: Effect = Effect::Configures;
    const EXITS: Exits = &[&[Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl completion --install",
        "sudo dynamo-ctl completion --install --system",
        "dynamo-ctl completion --uninstall",
        "source <(dynamo-ctl completion bash)",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        if let Some(shell) = self.shell {
            app.output.bytes(manual::completion(shell).contents.as_bytes())?;
            return Ok(Exit::Ok);
        }
        let places = self.install.places()?;
        let placed = |page: Page| InstallFile { path: script_path(&places, &page), contents: page.contents };
        let files: Vec<InstallFile> = manual::all_completions().into_iter().map(placed).collect();
        self.install.run(app, "completions", &files, &setup_instructions(&places))
    }
}

/// Where a shell looks for a script.
fn script_path(places: &InstallDirs, script: &Page) -> PathBuf {
    let name = &script.name;
    if let Some(program) = name.strip_suffix(".bash") {
        return places.data.join("bash-completion/completions").join(program);
    }
    if name.starts_with('_') {
        return zsh_folder(&places.data).join(name);
    }
    match &places.config {
        Some(config) => config.join("fish/completions").join(name),
        None => places.data.join("fish/vendor_completions.d").join(name),
    }
}

fn zsh_folder(data: &Path) -> PathBuf {
    data.join("zsh/site-functions")
}

/// The manual setup steps for each shell.
fn setup_instructions(places: &InstallDirs) -> Vec<String> {
    let data = places.data.display();
    let zsh = zsh_folder(&places.data);
    vec![
        format!(
            "bash: active in new shells if bash-completion is installed; otherwise add to ~/.bashrc: for \
             program in ctl node top; do source {data}/bash-completion/completions/dynamo-$program; done"
        ),
        format!(
            "zsh: if the directory is not in $fpath, add to ~/.zshrc, before compinit: fpath=({} $fpath)",
            zsh.display()
        ),
        "fish: active in new shells".to_owned(),
    ]
}
