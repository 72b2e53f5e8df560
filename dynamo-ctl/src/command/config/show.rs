//! `config show`: prints the effective settings and their origins.

use crate::app::Origin;
use crate::prelude::*;

/// Show the settings in effect: a flag overrides the environment, which overrides the file.
///
/// Thresholds of `doctor` are shown only if the file changes them; `doctor --thresholds` lists all.
#[derive(Debug, Args)]
pub(super) struct ConfigShow {
    /// Show the source of each value.
    #[arg(long)]
    origin: bool,
}

#[derive(Debug, Serialize)]
struct Setting {
    name: String,
    value: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    origin: Option<Origin>,
}

impl Subcommand for ConfigShow {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl config show",
        "dynamo-ctl config show --origin",
        "DYNAMO_TIMEOUT=2s dynamo-ctl config show --origin -o json",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let profiles = app.profiles()?;
        let setting = |name: &str, value, origin: Origin| Setting {
            name: name.into(),
            value,
            origin: self.origin.then_some(origin),
        };
        let mut items = vec![setting("config", profiles.path().display().to_string(), app.origin("config"))];
        let profile_origin = if app.global.profile.is_some() { app.origin("profile") } else { Origin::File };
        match profiles.choose(app.global.profile.as_ref()) {
            Ok((name, profile)) => {
                items.push(setting("profile", name.to_string(), profile_origin));
                items.push(setting("addresses", profile.addresses.join(" "), Origin::File));
                items.push(setting("ca", profile.ca.display().to_string(), Origin::File));
            }
            Err(error) => {
                app.output.note(&error.to_string());
                let (name, origin) = match &app.global.profile {
                    Some(name) => (name.to_string(), profile_origin),
                    None => (String::new(), Origin::Default),
                };
                items.push(setting("profile", name, origin));
            }
        }
        let bucket = std::env::var("DYNAMO_BUCKET").ok().filter(|bucket| !bucket.is_empty());
        let origin = if bucket.is_some() { Origin::Environment } else { Origin::Default };
        items.push(setting("bucket", bucket.unwrap_or_else(|| "default".to_owned()), origin));
        let timeout = humantime::format_duration(app.timeout()).to_string();
        items.push(setting("timeout", timeout, app.origin("timeout")));
        let lowercase = |value: &dyn std::fmt::Debug| format!("{value:?}").to_lowercase();
        items.push(setting("output", lowercase(&app.output.format()), app.origin("output")));
        items.push(setting("color", lowercase(&app.global.color), app.origin("color")));
        items.extend(app.thresholds()?.iter().map(|one| {
            setting(&format!("thresholds.{}", one.knob.name), one.knob.unit.text(one.value), Origin::File)
        }));
        app.output.list("config", (), items)?;
        Ok(Exit::Ok)
    }
}

impl Item for Setting {
    const KIND: &str = "setting";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("SETTING", |row| cell(&row.name)),
        Column::new("VALUE", |row| cell(&row.value)),
        Column::new("ORIGIN", |row| cell(row.origin.as_ref().map_or_default(variant_name))),
    ];
}
