//! `cert renew`: issues a certificate again, with a new key and a new expiry.

use std::fs;

use dynamo_transport::authority::names_of;
use dynamo_transport::{Clock, Credentials, Identity, Issued, Subject, files};

use crate::command::cert::authority::{authority, read_pem, window};
use crate::command::cert::passphrase::PassphraseArgs;
use crate::command::cert::report::{CertificateOutput, not_an_identity};
use crate::prelude::*;

/// Renew a certificate.
///
/// The new certificate has the same identity and host names, and a new key. It replaces the old files, which
/// are kept as NAME.pem.old and NAME.key.old; --out writes it elsewhere instead. A node loads it on SIGHUP, a
/// tool at its next start.
///
/// The old certificate stays valid until it expires. It may come from an earlier CA of the same cluster.
#[derive(Debug, Args)]
pub(super) struct CertRenew {
    /// The certificate to renew (PEM).
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The CA directory.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Validity period, capped at the CA's expiry.
    #[arg(long, value_name = "DAYS", default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..))]
    days: u32,
    /// Write to this directory instead; created if missing.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    passphrase: PassphraseArgs,
    /// Show the new certificate without writing it.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

/// Machine-readable result of `cert renew`.
#[derive(Debug, Serialize)]
struct Renewed {
    certificate: PathBuf,
    key: PathBuf,
    /// Expiry of the previous certificate.
    old_not_after: String,
    dry_run: bool,
    #[serde(flatten)]
    described: CertificateOutput,
}

impl Subcommand for CertRenew {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXITS: Exits = &[&[Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cert renew n1/n1.pem --dir authority",
        "dynamo-ctl cert renew n1/n1.pem --dir authority --days 90 --out n1-renewed",
        "dynamo-ctl cert renew n1/n1.pem --dir authority --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let pem = read_pem(&self.file)?;
        let old = Identity::from_pem(&pem).map_err(|error| not_an_identity(&self.file, &error))?;
        let names = names_of(&pem).map_err(|error| not_an_identity(&self.file, &error))?;
        let authority = authority(&mut app.output, &self.dir, &self.passphrase).await?;
        if old.cluster != authority.cluster() {
            let (file, dir) = (self.file.display(), self.dir.display());
            let error = format!("{file} and the CA in {dir} belong to different clusters");
            let cause =
                format!("the certificate is for cluster {}, the CA for {}", old.cluster, authority.cluster());
            return Err(Problem::new(Exit::Refused, "other-cluster", error).because(cause).into());
        }
        let clock = Clock::system();
        let window = window(&mut app.output, &authority, self.days, &clock)?;
        let issued = authority.issue_for(&subject(&old)?, window, &names)?;
        let (certificate, key) = self.output_paths(&old);
        if !self.dry_run {
            write(&issued, &certificate, &key)?;
        }
        let ca = certificate.with_file_name("ca.pem");
        if is_rejected_by_ca(&issued, &ca, &clock) {
            let dir = self.dir.join("ca.pem");
            app.output.note(&format!(
                "{} does not contain the issuing CA: first copy {} there and to every node",
                ca.display(),
                dir.display()
            ));
        }
        let old_not_after = CertificateOutput::new(&old, &clock, &names).not_after;
        let described = CertificateOutput::new(&issued.identity, &clock, &names);
        let mut lines = described.lines();
        lines.push(format!("old expiry  {old_not_after}"));
        let verb = if self.dry_run { "would write" } else { "written to " };
        lines.push(format!("{verb} {}, {}", certificate.display(), key.display()));
        let head = Renewed { certificate, key, old_not_after, dry_run: self.dry_run, described };
        app.output.summary("certificate", head, lines, old.name.as_str())?;
        Ok(Exit::Ok)
    }
}

impl CertRenew {
    fn output_paths(&self, old: &Identity) -> (PathBuf, PathBuf) {
        match &self.out {
            Some(folder) => {
                (folder.join(format!("{}.pem", old.name)), folder.join(format!("{}.key", old.name)))
            }
            None => (self.file.clone(), self.file.with_extension("key")),
        }
    }
}

/// Replaces the certificate and key, keeping the previous files as `*.old`.
fn write(issued: &Issued, certificate: &Path, key: &Path) -> Result<(), Problem> {
    for path in [certificate, key] {
        if path.exists() {
            let old = path.with_added_extension("old");
            // `fs::copy` preserves the file mode.
            fs::copy(path, &old).map_err(|error| Problem::file("write", &old, &error))?;
        }
    }
    Ok(issued.write(certificate, key)?)
}

/// Whether the CA file would reject the certificate, as it does before a new CA has been distributed.
fn is_rejected_by_ca(issued: &Issued, ca: &Path, clock: &Clock) -> bool {
    let known = files::read_pem(ca).ok();
    known.is_some_and(|known| {
        Credentials::from_pem(&known, &issued.certificate_pem, &issued.key_pem, clock).is_err()
    })
}

fn subject(identity: &Identity) -> Result<Subject, Problem> {
    let name = identity.name.clone();
    match (identity.role.as_str(), identity.node) {
        ("node", Some(node)) => Ok(Subject::Node { node, name }),
        ("admin", _) => Ok(Subject::Admin(name)),
        ("operator", _) => Ok(Subject::Operator(name)),
        ("client", _) => Ok(Subject::Client(name)),
        (other, _) => Err(Problem::usage(format!("cannot renew a certificate with role {other}"))),
    }
}
