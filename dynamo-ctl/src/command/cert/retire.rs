//! `cert retire`: removes old CAs from `ca.pem`.

use dynamo_transport::Authority;
use dynamo_transport::authority::{AuthorityInfo, describe};

use crate::app::consent::announce;
use crate::authority::{ca_paths, cluster_label, read_pem};
use crate::prelude::*;

/// Remove old CAs from ca.pem.
///
/// This is the last step of a CA rotation: see dynamo-authority(7). Only the newest CA stays in the file, and
/// the old file is kept as ca.pem.old. It takes effect when you copy the file to the nodes and profiles.
/// First reissue every certificate from the new CA: `dynamo-ctl doctor` lists those that remain.
#[derive(Debug, Args)]
pub(super) struct CertRetire {
    /// The directory of the new CA.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Only show which CAs would be removed.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

/// Machine-readable result of `cert retire`.
#[derive(Debug, Serialize)]
struct Retirement {
    certificate: PathBuf,
    /// The CA that remains trusted.
    authority: String,
    /// The CAs that were removed.
    retired: Vec<String>,
    dry_run: bool,
}

impl Subcommand for CertRetire {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXITS: Exits = &[];
    const EXAMPLES: &[&str] =
        &["dynamo-ctl cert retire --dir successor", "dynamo-ctl cert retire --dir successor --dry-run"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (certificate, _) = ca_paths(&self.dir);
        let pem = read_pem(&certificate)?;
        let (newest, newest_pem) = Authority::newest_in(&pem)?;
        let others = AuthorityInfo::all_in(&pem)?.into_iter().filter(|other| *other != newest);
        let retired: Vec<String> = others.map(|other| other.name).collect();
        if !self.dry_run && !retired.is_empty() {
            let cluster = cluster_label(app, describe(&newest_pem)?.0);
            let effect =
                format!("remove {} from {}", count(retired.len() as u64, "old CA"), certificate.display());
            announce(&mut app.output, cluster, &effect);
            write(&certificate, &newest_pem)?;
        }
        let verb = if self.dry_run { "would remove" } else { "removed" };
        let mut lines = vec![format!("trusted CA in {}: {}", certificate.display(), newest.name)];
        lines.extend(retired.iter().map(|name| format!("{verb}: {name}")));
        let is_done = retired.is_empty();
        let head = Retirement { certificate, authority: newest.name, retired, dry_run: self.dry_run };
        app.output.document(&Document::plain("authority-retired", head, lines))?;
        if is_done {
            app.output.note("the file contains no other CA; nothing was changed");
        }
        Ok(Exit::Ok)
    }
}

/// Replaces the file atomically, keeping the previous one as `*.old`.
fn write(certificate: &Path, pem: &str) -> Result<(), Problem> {
    // Others may read the target of a link.
    let certificate = &certificate.canonicalize().unwrap_or_else(|_| certificate.to_owned());
    let old = certificate.with_added_extension("old");
    dynamo_files::copy(certificate, &old).map_err(|error| Problem::file("write", &old, &error))?;
    dynamo_files::write(certificate, pem, 0o644).map_err(|error| Problem::file("write", certificate, &error))
}
