//! `profile show`.

use dynamo_client::{Pair, Profile};

use crate::prelude::*;

/// Show one profile.
#[derive(Debug, Args)]
pub(super) struct ProfileShow {
    /// The name of the profile [default: the one in use].
    #[arg(value_name = "NAME")]
    name: Option<Name>,
}

impl Subcommand for ProfileShow {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[&[Exit::NotFound]];
    const EXAMPLES: &[&str] = &["dynamo-ctl profile show", "dynamo-ctl profile show prod -o json"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let profiles = app.profiles()?;
        let (name, profile) = profiles.choose(self.name.as_ref().or(app.global.profile.as_ref()))?;
        let current = profiles.current() == Some(&name);
        let shown = ProfileOutput { name: name.to_string(), current, protected: profile.protected, profile };
        let lines = shown.lines();
        app.output.document(&Document::plain("profile", shown, lines))?;
        Ok(Exit::Ok)
    }
}

/// A profile with absolute paths.
#[derive(Debug, Serialize)]
struct ProfileOutput {
    name: String,
    current: bool,
    protected: bool,
    #[serde(flatten)]
    profile: Profile,
}

impl ProfileOutput {
    fn lines(&self) -> Vec<String> {
        let profile = &self.profile;
        let current = match (self.current, profile.protected) {
            (true, true) => " (current, protected)",
            (true, false) => " (current)",
            (false, true) => " (protected)",
            (false, false) => "",
        };
        let mut lines = vec![
            format!("profile    {}{current}", self.name),
            format!("addresses  {}", profile.addresses.join(" ")),
            format!("CA         {}", profile.ca.display()),
        ];
        for (role, Pair { cert, key }) in super::list::certificates(profile) {
            lines.push(format!("{role:<9}  {}, {}", cert.display(), key.display()));
        }
        lines
    }
}
