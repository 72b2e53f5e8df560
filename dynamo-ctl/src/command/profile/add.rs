//! `profile add`.

use std::fs;

use dynamo_client::internal::is_written_well;
use dynamo_client::{Pair, Profile};
use dynamo_setup::ProfileEditor;
use dynamo_transport::{Credentials, Role};

use crate::app::consent::announce;
use crate::prelude::*;

/// Add a profile: a cluster's addresses and the certificates to authenticate with.
///
/// The role (admin, operator or client) is read from each certificate. Files are expected as `cert issue`
/// writes them: NAME.key next to NAME.pem, and ca.pem next to the first certificate. The first profile that
/// you add becomes the current one. Give several addresses, so that any one node can be down.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "command-line flags")]
pub(super) struct ProfileAdd {
    /// The name of the profile.
    #[arg(value_name = "NAME")]
    name: Name,
    /// A seed node as host:port, used to discover the others; repeatable.
    #[arg(long = "address", value_name = "ADDRESS", required = true, value_parser = address)]
    addresses: Vec<String>,
    /// A certificate (PEM); at most one per role.
    #[arg(long = "cert", value_name = "FILE", required = true)]
    certificates: Vec<PathBuf>,
    /// The CA certificate (PEM) [default: ca.pem next to the first certificate].
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// Refuse changes to this cluster unless --profile is given explicitly.
    #[arg(long)]
    protected: bool,
    /// Overwrite an existing profile.
    #[arg(long)]
    force: bool,
    /// Make it the current profile.
    #[arg(long)]
    current: bool,
    /// Only show what would be changed.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for ProfileAdd {
    const EFFECT: Effect = Effect::Configures;
    const EXITS: Exits = &[&[Exit::Conflict]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl profile add prod --address n1.example:7400 --address n2.example:7400 --cert alice/alice.pem",
        "dynamo-ctl profile add prod --address n1.example:7400 --cert alice/alice.pem --cert app/app.pem --current",
        "dynamo-ctl profile add prod --protected --address n1.example:7400 --cert alice/alice.pem",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let profiles = app.profiles()?;
        let file = profiles.path().display().to_string();
        let exists = profiles.get(&self.name).is_ok();
        if exists && !self.force {
            let error = format!("profile `{}` already exists in {file}", self.name);
            let taken = Problem::new(Exit::Conflict, "profile-exists", error);
            return Err(taken.with_hint("choose another name, or replace it with --force").into());
        }
        let profile = self.profile()?;
        let mut editor = ProfileEditor::new(&profiles)?;
        editor.set(&self.name, &profile);
        if self.current {
            editor.set_current(&self.name)?;
        }
        if self.dry_run {
            app.output.note(&format!("would write the profile {} to {file}", self.name));
            return Ok(Exit::Ok);
        }
        if exists {
            announce(&mut app.output, &self.name, &format!("replace its profile in {file}"));
        }
        crate::settings::profiles::save(&editor)?;
        app.output.detail(&format!("saved profile {} to {file}", self.name));
        Ok(Exit::Ok)
    }
}

impl ProfileAdd {
    fn profile(&self) -> Result<Profile, Problem> {
        let first = self.certificates.first().map_or(Path::new("."), PathBuf::as_path);
        let ca = absolute(&self.ca.clone().unwrap_or_else(|| first.with_file_name("ca.pem")))?;
        let mut profile = Profile {
            addresses: self.addresses.clone(),
            ca,
            protected: self.protected,
            admin: None,
            operator: None,
            client: None,
        };
        for certificate in &self.certificates {
            let cert = absolute(certificate)?;
            let key = cert.with_extension("key");
            // Check the certificate first, or a wrong path would be reported as a missing CA file next to it.
            fs::metadata(&cert).map_err(|error| Problem::unreadable(certificate, &error))?;
            let credentials = Credentials::read(&profile.ca, &cert, &key)
                .map_err(|error| Problem::new(Exit::Usage, "certificate", error.to_string()))?;
            let role = credentials.identity().role;
            let place = match role {
                Role::Admin => &mut profile.admin,
                Role::Operator => &mut profile.operator,
                Role::Client => &mut profile.client,
                Role::Node => {
                    let error = format!(
                        "{} is a node certificate; use an admin, operator or client certificate",
                        certificate.display()
                    );
                    return Err(Problem::usage(error));
                }
            };
            if place.replace(Pair { cert, key }).is_some() {
                return Err(Problem::usage(format!("two certificates for the role {}", role.as_str())));
            }
        }
        Ok(profile)
    }
}

fn address(text: &str) -> Result<String, String> {
    let is_good = is_written_well(text);
    is_good
        .then(|| text.to_owned())
        .ok_or_else(|| "expected host:port, with IPv6 addresses in brackets: [::1]:7400".to_owned())
}

fn absolute(path: &Path) -> Result<PathBuf, Problem> {
    std::path::absolute(path).map_err(|error| Problem::unreadable(path, &error))
}
