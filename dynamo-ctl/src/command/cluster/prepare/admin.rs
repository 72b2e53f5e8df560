//! The administrator's certificate and profile.

use dynamo_client::{Pair, Profile};
use dynamo_setup::ProfileEditor;
use dynamo_transport::{Clock, Credentials, Issued, Subject};

use super::issuer::{Issuer, is_fresh};
use super::report::Prepared;
use crate::authority::read_pem;
use crate::prelude::*;
use crate::settings::profiles::save;

/// The CA certificate, the certificate and the key.
fn paths(dir: &Path) -> [PathBuf; 3] {
    ["ca.pem", "admin.pem", "admin.key"].map(|name| dir.join(name))
}

/// A profile for the files in `dir`, without addresses.
pub(super) fn profile(dir: &Path) -> Result<Profile, Problem> {
    let [ca, cert, key] = paths(&std::path::absolute(dir).map_err(|error| Problem::unreadable(dir, &error))?);
    let admin = Some(Pair { cert, key });
    Ok(Profile { addresses: Vec::new(), ca, protected: false, admin, operator: None, client: None })
}

/// A new profile becomes the current one, unless that would redirect commands that are meant for a real cluster.
pub(super) fn save_profile(app: &mut App, name: &Name, profile: &Profile) -> Result<(), Problem> {
    let profiles = app.profiles()?;
    let is_new = profiles.get(name).is_err();
    let before = profiles.current().cloned();
    let mut editor = ProfileEditor::new(&profiles)?;
    editor.set(name, profile);
    if is_new && before.as_ref().is_none_or(|before| before.as_str() == "dev") {
        editor.set_current(name)?;
    }
    save(&editor)?;
    if editor.current() != before {
        let instead = before.map_or_default(|before| format!(", instead of {before}"));
        app.output.note(&format!("the current profile is now {name}{instead}"));
    } else if let Some(before) = before.filter(|before| is_new && before != name) {
        app.output.note(&format!(
            "the current profile is still {before}; pass `--profile {name}`, or run `dynamo-ctl profile use {name}`"
        ));
    }
    Ok(())
}

/// The administrator's files, before they are written.
pub(super) struct AdminFiles {
    pub(super) row: Prepared,
    pub(super) credentials: Credentials,
    /// `None` keeps the existing certificate.
    replacement: Option<Issued>,
}

impl AdminFiles {
    pub(super) async fn plan(
        output: &mut Output,
        issuer: &mut Issuer<'_>,
        ca: &str,
        dir: &Path,
    ) -> Result<Self, Problem> {
        let [_, certificate, key] = paths(dir);
        let old = read_pem(&certificate).ok().zip(read_pem(&key).ok());
        let kept = old.filter(|(certificate, key)| is_fresh(ca, certificate, key));
        let row = Prepared::new("admin", "admin", dir, certificate.exists(), kept.is_some());
        let ((certificate, key), replacement) = if let Some(kept) = kept {
            (kept, None)
        } else {
            let new =
                issuer.issue(output, &Subject::Admin("admin".parse().expect("a valid name")), &[]).await?;
            ((new.certificate_pem.clone(), new.key_pem.clone()), Some(new))
        };
        let credentials = Credentials::from_pem(ca, &certificate, &key, &Clock::system())
            .map_err(|error| Problem::new(Exit::Usage, "certificate", error.to_string()))?;
        Ok(Self { row, credentials, replacement })
    }

    pub(super) fn write(&self, ca: &str) -> Result<(), Problem> {
        let [ca_file, certificate, key] = paths(&self.row.path);
        if let Some(replacement) = &self.replacement {
            replacement.write(&certificate, &key)?;
        }
        dynamo_files::write(&ca_file, ca, 0o644).map_err(|error| Problem::file("write", &ca_file, &error))
    }
}
