//! `cert renew`: issues a certificate again, with a new key and a new expiry.

use dynamo_transport::authority::names_of;
use dynamo_transport::{Clock, Credentials, Identity, Issued, Subject};

use crate::app::consent::announce;
use crate::authority::passphrase::PassphraseArgs;
use crate::authority::{authority, cluster_label, read_pem, window};
use crate::command::cert::renew_nodes;
use crate::command::cert::report::{CertificateOutput, not_an_identity};
use crate::prelude::*;

/// Renew a certificate, or those of all nodes.
///
/// The new certificate has the same identity and host names, and a new key. It replaces the old files, which
/// are kept as NAME.pem.old and NAME.key.old; --out writes it elsewhere instead. A node loads changed files within
/// seconds, a tool at its next start.
///
/// --nodes renews the members one at a time over the admin connection. Each generates its own key, and needs write access to its
/// certificate's directory. The command stops at the first failure, and can be repeated. It skips nodes that do not respond, and
/// then exits 3.
///
/// The old certificate stays valid until it expires. It may come from an earlier CA of the same cluster.
#[derive(Debug, Args)]
pub(super) struct CertRenew {
    /// The certificate to renew (PEM).
    #[arg(value_name = "FILE", required_unless_present = "nodes")]
    file: Option<PathBuf>,
    /// Renew the certificates of all members instead.
    #[arg(long, conflicts_with_all = ["file", "out"])]
    nodes: bool,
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
    const EFFECT: Effect = Effect::changes::<renew_nodes::RenewedNode>();
    const EXITS: Exits = &[exit::CONNECT, exit::NODE_ACTION, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cert renew n1/n1.pem --dir authority",
        "dynamo-ctl cert renew n1/n1.pem --dir authority --days 90 --out n1-renewed",
        "dynamo-ctl cert renew n1/n1.pem --dir authority --dry-run",
        "dynamo-ctl cert renew --nodes --dir authority",
    ];

    fn shape(&self) -> Option<&'static str> {
        self.nodes.then_some("cert renew --nodes")
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let Some(file) = &self.file else {
            let authority = authority(&mut app.output, &self.dir, &self.passphrase).await?;
            return renew_nodes::run(app, &authority, &self.dir, self.days, self.dry_run).await;
        };
        let pem = read_pem(file)?;
        let old = Identity::from_pem(&pem).map_err(|error| not_an_identity(file, &error))?;
        let names = names_of(&pem).map_err(|error| not_an_identity(file, &error))?;
        let authority = authority(&mut app.output, &self.dir, &self.passphrase).await?;
        if old.cluster != authority.cluster() {
            let file = file.display();
            let dir = self.dir.display();
            let error = format!("{file} and the CA in {dir} belong to different clusters");
            let cause =
                format!("the certificate is for cluster {}, the CA for {}", old.cluster, authority.cluster());
            return Err(Problem::new(Exit::Refused, "other-cluster", error).because(cause).into());
        }
        let clock = Clock::system();
        let window = window(&mut app.output, &authority, self.days, &clock)?;
        let issued = if Identity::is_reader(&pem) {
            authority.issue_reader(old.name.clone(), window, &names)?
        } else {
            authority.issue_for(&subject(&old)?, window, &names)?
        };
        let (certificate, key) = self.output_paths(file, &old);
        if !self.dry_run {
            if certificate.exists() || key.exists() {
                let cluster = cluster_label(app, old.cluster);
                let effect = format!(
                    "replace {} and {}, and keep them as *.old",
                    certificate.display(),
                    key.display()
                );
                announce(&mut app.output, cluster, &effect);
            }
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
        let described = CertificateOutput::new(&issued.identity, &clock, &names).of_pem(&pem);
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
    fn output_paths(&self, file: &Path, old: &Identity) -> (PathBuf, PathBuf) {
        match &self.out {
            Some(folder) => {
                (folder.join(format!("{}.pem", old.name)), folder.join(format!("{}.key", old.name)))
            }
            None => (file.to_owned(), file.with_extension("key")),
        }
    }
}

/// Replaces the certificate and key, keeping the previous files as `*.old`.
fn write(issued: &Issued, certificate: &Path, key: &Path) -> Result<(), Problem> {
    // Others may read the target of a link.
    let [certificate, key] =
        &[certificate, key].map(|path| path.canonicalize().unwrap_or_else(|_| path.to_owned()));
    for path in [certificate, key] {
        if path.exists() {
            let old = path.with_added_extension("old");
            dynamo_files::copy(path, &old).map_err(|error| Problem::file("write", &old, &error))?;
        }
    }
    Ok(issued.write(certificate, key)?)
}

/// Whether the CA file would reject the certificate, as it does before a new CA has been distributed.
fn is_rejected_by_ca(issued: &Issued, ca: &Path, clock: &Clock) -> bool {
    let known = dynamo_transport::read_pem(ca).ok();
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
