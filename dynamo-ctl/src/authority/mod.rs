//! Loads the CA from disk, with helpers for issuing certificates.

pub(crate) mod expiry;
pub(crate) mod init;
pub(crate) mod node_ids;
pub(crate) mod passphrase;
pub(crate) mod sealed;

use std::fs;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;

use dynamo_transport::authority::describe;
use dynamo_transport::{Authority, AuthorityError, Clock, Window};
use dynamo_types::id::ClusterId;

use self::passphrase::PassphraseArgs;
use crate::prelude::*;

/// The paths of the CA certificate and key in a directory.
pub(crate) fn ca_paths(folder: &Path) -> (PathBuf, PathBuf) {
    (folder.join("ca.pem"), folder.join("ca.key"))
}

pub(crate) fn read_pem(file: &Path) -> Result<String, Problem> {
    dynamo_transport::read_pem(file).map_err(|error| Problem::unreadable(file, &error))
}

/// Loads the CA from a directory, decrypting its key if necessary.
pub(crate) async fn authority(
    output: &mut Output,
    folder: &Path,
    passphrase: &PassphraseArgs,
) -> Result<Authority, Problem> {
    let (certificate, key) = ca_paths(folder);
    let with_hint = |error| {
        Problem::from(error).with_hint(
"run this on the machine that has the cluster's CA, and pass its directory with --dir; for a new cluster, run `dynamo-ctl cert init`")
    };
    let sealed_pem = dynamo_transport::read_pem(&key).ok().filter(|key_pem| sealed::is_sealed(key_pem));
    let Some(sealed_pem) = sealed_pem else { return Authority::read(&certificate, &key).map_err(with_hint) };
    let mode = fs::metadata(&key).map_err(|error| Problem::unreadable(&key, &error))?.mode() & 0o7777;
    if mode & 0o077 != 0 {
        return Err(AuthorityError::KeyExposed { path: key, mode }.into());
    }
    let certificate_pem = read_pem(&certificate)?;
    let passphrase = passphrase.read_existing(output, &key).await?;
    Ok(Authority::from_pem(&certificate_pem, &sealed::open(&sealed_pem, &passphrase)?)?)
}

/// The validity period of a certificate issued now for `days`. It is capped at the CA's expiry, with a note.
/// Fails if the CA has expired.
pub(crate) fn window(
    output: &mut Output,
    authority: &Authority,
    days: u32,
    clock: &Clock,
) -> Result<Window, Problem> {
    let wanted = Window::days_from(clock.now(), days);
    let ends = authority.window().not_after;
    if clock.now() >= ends {
        return Err(Problem::from(AuthorityError::Ended { not_after: ends })
            .with_hint("rotate the CA with `dynamo-ctl cert init --successor-of`; see dynamo-authority(7)"));
    }
    if wanted.not_after > ends {
        output.note(&format!(
            "the certificate expires with the CA on {}, before the requested {}; rotate the CA with `dynamo-ctl cert init --successor-of`",
            format_timestamp(ends.saturating_mul(1000)),
            count(u64::from(days), "day"),
        ));
    }
    Ok(Window { not_after: wanted.not_after.min(ends), ..wanted })
}

/// The name of a profile for this cluster, or else its id. Certificates do not have the cluster's name.
pub(crate) fn cluster_label(app: &App, cluster: ClusterId) -> String {
    let is_ours = |ca: &Path| {
        dynamo_transport::read_pem(ca).is_ok_and(|pem| describe(&pem).is_ok_and(|(id, _)| id == cluster))
    };
    let current = app.profile().ok().filter(|(_, profile)| is_ours(&profile.ca)).map(|(name, _)| name);
    let any = || Some(app.profiles().ok()?.iter().find(|(_, profile)| is_ours(&profile.ca))?.0.clone());
    current.or_else(any).map_or_else(|| cluster.to_string(), |name| name.to_string())
}

/// Fails if the path already exists.
pub(crate) fn refuse_to_replace(path: &Path) -> Result<(), Problem> {
    if path.exists() {
        return Err(Problem::new(Exit::Refused, "exists", format!("{} already exists", path.display()))
            .with_hint("choose another directory, or move the existing file"));
    }
    Ok(())
}

/// Accepts only a host name or an IP address, so that a SAN cannot be mistaken for the certificate's
/// identity.
pub(crate) fn parse_san(text: &str) -> Result<String, String> {
    let is_address = text.parse::<IpAddr>().is_ok();
    let is_allowed =
        |character: char| character.is_ascii_alphanumeric() || matches!(character, '.' | '-' | '*');
    if is_address || (!text.is_empty() && text.len() <= 253 && text.chars().all(is_allowed)) {
        return Ok(text.to_owned());
    }
    Err("expected a host name or an IP address".to_owned())
}
