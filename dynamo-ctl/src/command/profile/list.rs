//! `profile list`.

use dynamo_client::{Pair, Profile};

use crate::prelude::*;

/// List the profiles.
#[derive(Debug, Args)]
pub(super) struct ProfileList {}

impl Subcommand for ProfileList {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[];
    const EXAMPLES: &[&str] = &["dynamo-ctl profile list", "dynamo-ctl profile list -o name"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let profiles = app.profiles()?;
        let items: Vec<ProfileRow> = profiles
            .iter()
            .map(|(name, profile)| ProfileRow {
                name: name.to_string(),
                current: profiles.current() == Some(name),
                protected: profile.protected,
                roles: certificates(&profile).map(|(role, _)| role).collect(),
                addresses: profile.addresses,
            })
            .collect();
        if items.is_empty() {
            app.output.note(&format!("there are no profiles in {}", profiles.path().display()));
        }
        app.output.list("profiles", (), items)?;
        Ok(Exit::Ok)
    }
}

#[derive(Debug, Serialize)]
struct ProfileRow {
    name: String,
    current: bool,
    protected: bool,
    addresses: Vec<String>,
    roles: Vec<&'static str>,
}

impl Item for ProfileRow {
    const KIND: &str = "profile";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("", |row| match (row.current, row.protected) {
            (true, true) => cell("* protected"),
            (true, false) => cell("*"),
            (false, true) => cell("protected"),
            (false, false) => cell(""),
        }),
        Column::new("PROFILE", |row| cell(&row.name)),
        Column::new("CERTIFICATES", |row| cell(row.roles.join(" "))),
        Column::narrow("ADDRESSES", |row| match row.addresses.as_slice() {
            [one, two, more @ ..] if !more.is_empty() => cell(format!("{one} {two} and {} more", more.len())),
            all => cell(all.join(" ")),
        }),
        Column::wide("ADDRESSES", |row| cell(row.addresses.join(" "))),
    ];

    fn name(&self) -> String {
        self.name.clone()
    }
}

/// The profile's certificates, each with its role.
pub(super) fn certificates(profile: &Profile) -> impl Iterator<Item = (&'static str, &Pair)> {
    let pairs = [("admin", &profile.admin), ("operator", &profile.operator), ("client", &profile.client)];
    pairs.into_iter().filter_map(|(role, pair)| Some((role, pair.as_ref()?)))
}
