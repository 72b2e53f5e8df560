//! `profile use` and `profile remove`.

use dynamo_setup::ProfileEditor;

use crate::app::consent::announce;
use crate::prelude::*;
use crate::settings::profiles::save;

/// Set the current profile.
#[derive(Debug, Args)]
pub(super) struct ProfileUse {
    /// The name of the profile.
    #[arg(value_name = "NAME")]
    name: Name,
    /// Only show what would be changed.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for ProfileUse {
    const EFFECT: Effect = Effect::Configures;
    const EXITS: Exits = &[&[Exit::NotFound]];
    const EXAMPLES: &[&str] = &["dynamo-ctl profile use prod"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let profiles = app.profiles()?;
        let mut editor = ProfileEditor::new(&profiles)?;
        let before = profiles.current().map_or_else(|| "none".to_owned(), Name::to_string);
        editor.set_current(&self.name)?;
        if self.dry_run {
            app.output.note(&format!("would change the current profile from {before} to {}", self.name));
            return Ok(Exit::Ok);
        }
        save(&editor)?;
        app.output.detail(&format!("changed the current profile from {before} to {}", self.name));
        Ok(Exit::Ok)
    }
}

/// Remove a profile, keeping its certificate files.
#[derive(Debug, Args)]
pub(super) struct ProfileRemove {
    /// The name of the profile.
    #[arg(value_name = "NAME")]
    name: Name,
    /// Only show what would be changed.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for ProfileRemove {
    const EFFECT: Effect = Effect::Configures;
    const EXITS: Exits = &[&[Exit::NotFound]];
    const EXAMPLES: &[&str] = &["dynamo-ctl profile remove old"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let profiles = app.profiles()?;
        let mut editor = ProfileEditor::new(&profiles)?;
        editor.remove(&self.name)?;
        let file = profiles.path().display().to_string();
        if self.dry_run {
            app.output.note(&format!("would remove profile {} from {file}", self.name));
            return Ok(Exit::Ok);
        }
        announce(&mut app.output, &self.name, &format!("remove its profile from {file}"));
        save(&editor)?;
        app.output.detail(&format!("removed profile {} from {file}", self.name));
        Ok(Exit::Ok)
    }
}
