//! `config check`: validates the configuration file.

use dynamo_client::internal::is_written_well;
use dynamo_client::{Pair, Profile, Profiles};
use dynamo_transport::{Credentials, Role};

use crate::prelude::*;

/// Validate the configuration file: syntax, profiles and certificates.
///
/// Does not contact any node. Lists each problem with its line number, and exits 2 if there are any.
#[derive(Debug, Args)]
pub(super) struct ConfigCheck {}

/// A problem in the configuration file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Finding {
    file: String,
    /// One-based; null if the file has no corresponding line.
    line: Option<usize>,
    profile: Option<Name>,
    what: String,
}

#[derive(Debug, Serialize)]
struct CheckHead {
    file: String,
    profiles: usize,
    is_good: bool,
}

impl Subcommand for ConfigCheck {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[];
    const EXAMPLES: &[&str] =
        &["dynamo-ctl config check", "dynamo-ctl config check --config ./config.toml -o json"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        // The loader reports syntax errors itself, with their line numbers.
        let profiles = app.profiles()?;
        app.thresholds()?;
        let path = profiles.path().to_owned();
        let text = dynamo_files::read_text(&path).map_err(|error| Problem::unreadable(&path, &error))?;
        let items = findings(&profiles, &path, &text);
        let head = CheckHead {
            file: path.display().to_string(),
            profiles: profiles.iter().count(),
            is_good: items.is_empty(),
        };
        let problem_count = items.len() as u64;
        let profiles = count(head.profiles as u64, "profile");
        let lines = if problem_count == 0 {
            vec![format!("{}: {profiles}, no problems", head.file)]
        } else {
            Vec::new()
        };
        app.output.document(&Document { kind: "config-check", head, lines, items })?;
        if problem_count == 0 {
            return Ok(Exit::Ok);
        }
        let error = format!("{} in {}", count(problem_count, "problem"), path.display());
        Err(Problem::new(Exit::Usage, "config", error).into())
    }
}

fn findings(profiles: &Profiles, path: &Path, text: &str) -> Vec<Finding> {
    let file = path.display().to_string();
    let mut all = Vec::new();
    let mut found = |line: Option<usize>, profile: Option<&Name>, what: String| {
        all.push(Finding { file: file.clone(), line, profile: profile.cloned(), what });
    };
    if let Some(current) = profiles.current()
        && profiles.get(current).is_err()
    {
        found(
            line_of(text, None, "current"),
            None,
            format!("the current profile `{current}` does not exist"),
        );
    }
    for (name, profile) in profiles.iter() {
        for (key, what) in validate_profile(&profile) {
            found(line_of(text, Some(name), key), Some(name), what);
        }
    }
    all
}

/// Returns a profile's problems as `(key, message)` pairs.
fn validate_profile(profile: &Profile) -> Vec<(&'static str, String)> {
    let mut problems = Vec::new();
    if profile.addresses.is_empty() {
        problems.push(("addresses", "no addresses configured".to_owned()));
    }
    for address in &profile.addresses {
        if !is_written_well(address) {
            problems.push(("addresses", format!("`{address}` is not host:port")));
        }
    }
    let pairs = [
        ("admin", Role::Admin, &profile.admin),
        ("operator", Role::Operator, &profile.operator),
        ("client", Role::Client, &profile.client),
    ];
    if pairs.iter().all(|(_, _, pair)| pair.is_none()) {
        problems.push(("", "no certificate configured".to_owned()));
    }
    for (key, role, pair) in pairs {
        let Some(Pair { cert, key: secret }) = pair else { continue };
        match Credentials::read(&profile.ca, cert, secret) {
            Err(error) => problems.push((key, error.to_string())),
            Ok(credentials) if credentials.identity().role != role => {
                let other = credentials.identity().role.as_str();
                problems.push((key, format!("{} is a certificate for the role {other}", cert.display())));
            }
            Ok(_) => {}
        }
    }
    problems
}

/// The line number of a profile's key, or else of the profile's header. Without a profile, finds a top-level
/// key.
fn line_of(text: &str, profile: Option<&Name>, key: &str) -> Option<usize> {
    let opens = |line: &str, heading: &str| {
        let name = line.trim().strip_prefix('[').and_then(|rest| rest.split(']').next());
        name.is_some_and(|name| name.replace(['"', ' ', '\''], "") == heading)
    };
    let heading = profile.map(|name| format!("profile.{name}"));
    let below = heading.as_ref().map(|heading| format!("{heading}.{key}"));
    let is_key =
        |line: &str| line.split('=').next().is_some_and(|name| name.trim() == key) && line.contains('=');
    let mut is_inside = profile.is_none();
    let mut own = None;
    for (number, line) in (1..).zip(text.lines()) {
        if below.as_ref().is_some_and(|below| opens(line, below)) {
            return Some(number);
        }
        if line.trim_start().starts_with('[') {
            is_inside = heading.as_ref().is_some_and(|heading| opens(line, heading));
            own = if is_inside { Some(number) } else { own };
        } else if is_inside && is_key(line) {
            return Some(number);
        }
    }
    own
}

impl Item for Finding {
    const KIND: &str = "finding";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("FILE", |row| cell(&row.file)),
        Column::new("LINE", |row| or_dash(row.line)),
        Column::new("PROFILE", |row| or_dash(row.profile.as_ref())),
        Column::new("PROBLEM", |row: &Self| cell(&row.what).bad()),
    ];

    fn name(&self) -> String {
        self.line.map_or_else(|| self.file.clone(), |line| format!("{}:{line}", self.file))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_are_reported_with_line_numbers() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("config.toml");
        let text = "# mine\ncurrent = \"gone\"\n\n[profile.a]\naddresses = [\"n1:7400\", \"nowhere\"]\nca = \"ca.pem\"\n\
                    admin = { cert = \"x.pem\", key = \"x.key\" }\n\n[profile.\"b\"]\naddresses = []\nca = \"ca.pem\"\n\n\
                    [profile.b.client]\ncert = \"y.pem\"\nkey = \"y.key\"\n\n[profile.c]\naddresses = [\"n1:0\"]\nca = \"ca.pem\"\n";
        std::fs::write(&path, text).unwrap();
        let profiles = Profiles::load(Some(&path)).unwrap();
        let found = findings(&profiles, &path, text);
        let reported: Vec<(Option<usize>, &str)> =
            found.iter().map(|finding| (finding.line, finding.what.as_str())).collect();
        assert_eq!(reported[0], (Some(2), "the current profile `gone` does not exist"));
        assert_eq!(reported[1], (Some(5), "`nowhere` is not host:port"));
        assert_eq!(reported[2].0, Some(7));
        assert!(reported[2].1.contains("ca.pem"), "{}", reported[2].1);
        assert_eq!(reported[3], (Some(10), "no addresses configured"));
        assert_eq!(reported[4].0, Some(13), "{reported:?}");
        assert_eq!((reported[5].0, reported[6].0), (Some(18), Some(17)), "{reported:?}");
        assert_eq!(found[0].name(), format!("{}:2", path.display()));
    }
}
