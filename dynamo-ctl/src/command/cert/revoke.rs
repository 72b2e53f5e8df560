//! `cert revoke` and `cert list-revoked`: the certificates that the cluster refuses.

use dynamo_transport::{Identity, serial_in_certificate};
use dynamo_types::wire::admin::RevokedCertificate;
use dynamo_types::wire::status::Whoami;

use crate::app::consent::{Confirm, announce};
use crate::authority::read_pem;
use crate::command::cert::report::not_an_identity;
use crate::prelude::*;
use crate::schema::revoked::RevokedRow;

/// Revoke a certificate permanently.
///
/// Every node immediately closes connections that use the certificate, and rejects new ones with a reason.
/// The revocation is stored in the cluster metadata, so nodes that are down apply it when they return. It
/// cannot be undone: to restore access, issue a new certificate.
///
/// Naming a node revokes its current certificate. Install a new one first, or the node stays disconnected
/// until you do.
#[derive(Debug, Args)]
pub(super) struct CertRevoke {
    /// Revoke this node's current certificate.
    #[arg(value_name = "NODE", required_unless_present_any = ["serial", "cert"], conflicts_with_all = ["serial", "cert"])]
    node: Option<NodeRef>,
    /// The certificate's serial number, in hexadecimal.
    #[arg(long, value_name = "SERIAL", value_parser = serial, conflicts_with = "cert")]
    serial: Option<String>,
    /// The certificate file (PEM).
    #[arg(long, value_name = "FILE")]
    cert: Option<PathBuf>,
    #[command(flatten)]
    confirm: Confirm,
    /// Only show what would be revoked, and which nodes use it.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for CertRevoke {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cert revoke --cert shop/shop.pem",
        "dynamo-ctl cert revoke --serial 4f3a9c0d11 --confirm=4f3a9c0d11",
        "dynamo-ctl cert revoke node-3 --dry-run",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (_, profile) = app.profile()?;
        let members = Members::find(app).await?;
        let addresses: Vec<_> = members.members().map(|node| node.address).collect();
        let answers = members.observer().whoami_of_all(&addresses).await;
        let identities: Vec<Whoami> = answers.into_iter().filter_map(|(_, answer)| answer.ok()).collect();
        let certificate = self.certificate(&members, &identities)?;
        refuse_own(&certificate, profile.admin.as_ref().map(|pair| pair.cert.clone()))?;
        let shown_by: Vec<Name> = identities
            .iter()
            .filter(|whoami| whoami.serial.as_ref() == Some(&certificate.serial))
            .map(|whoami| whoami.name.clone())
            .collect();
        let was_revoked = members.view.revoked.iter().any(|known| known.serial == certificate.serial);
        let mut revocation = Revocation {
            dry_run: self.dry_run,
            serial: certificate.serial.clone(),
            holder: certificate.holder.clone(),
            shown_by: shown_by.iter().map(ToString::to_string).collect(),
            changed: !was_revoked,
            version: None,
        };
        if shown_by.is_empty() && !was_revoked {
            let silent =
                members.members().filter(|node| identities.iter().all(|whoami| whoami.node != node.node));
            let may_hold = |node: &&NodeView| {
                certificate.holder.as_ref().is_none_or(|holder| *holder == format!("node {}", node.name))
            };
            for node in silent.filter(may_hold) {
                app.output
                    .note(&format!("{} does not respond, and may be using this certificate", node.name));
            }
        }
        if !self.dry_run && !was_revoked {
            announce(&mut app.output, &members.view.name, &revocation.effect());
            self.confirm.wait(&mut app.output, &confirmation_name(&certificate, &shown_by)?).await?;
            let change = Command::Revoke { certificates: vec![certificate] };
            revocation.version = Some(members.apply(app, &change, &["cert list-revoked"]).await?);
        }
        let lines = revocation.lines();
        let name = revocation.serial.clone();
        app.output.summary("certificate-revoked", revocation, lines, &name)?;
        Ok(Exit::Ok)
    }
}

impl CertRevoke {
    fn certificate(&self, members: &Members, identities: &[Whoami]) -> Result<RevokedCertificate, Problem> {
        if let Some(file) = &self.cert {
            let identity = identity_in(file)?;
            if identity.cluster != members.view.cluster {
                let error = format!("{} belongs to another cluster", file.display());
                return Err(Problem::new(Exit::Usage, "other-cluster", error));
            }
            return Ok(RevokedCertificate {
                serial: identity.serial.clone(),
                holder: Some(identity.to_string()),
            });
        }
        if let Some(serial) = &self.serial {
            return Ok(RevokedCertificate { serial: serial.clone(), holder: None });
        }
        let typed = self.node.as_ref().ok_or_else(|| Problem::usage("specify a node, --serial or --cert"))?;
        let node = members.member(typed).map_err(|problem| {
            problem.with_hint(
                "only node certificates can be selected by name; use --cert FILE or --serial for others",
            )
        })?;
        let name = &node.name;
        let whoami = identities.iter().find(|whoami| whoami.node == node.node);
        let serial = whoami.and_then(|whoami| whoami.serial.clone()).ok_or_else(|| {
            Problem::new(
                Exit::Unavailable,
                "no-serial",
                format!("cannot look up the certificate of {name}: the node is unreachable"),
            )
            .with_hint("select the certificate with --cert FILE or --serial")
        })?;
        Ok(RevokedCertificate { serial, holder: Some(format!("node {name}")) })
    }
}

/// The name to type as confirmation: the node that would be locked out, or else the serial number.
fn confirmation_name(certificate: &RevokedCertificate, shown_by: &[Name]) -> Result<Name, Problem> {
    match shown_by.first() {
        Some(node) => Ok(node.clone()),
        None => certificate.serial.parse().map_err(|_| Problem::usage("invalid serial number")),
    }
}

/// Refuses to revoke the profile's own certificate, which would lock the administrator out.
fn refuse_own(certificate: &RevokedCertificate, own: Option<PathBuf>) -> Result<(), Problem> {
    let own = own.and_then(|file| identity_in(&file).ok());
    if own.is_some_and(|own| own.serial == certificate.serial) {
        let error = "cannot revoke the certificate that this profile uses";
        return Err(Problem::new(Exit::Refused, "own-certificate", error)
            .with_hint("use another profile, or ask another administrator"));
    }
    Ok(())
}

fn identity_in(file: &Path) -> Result<Identity, Problem> {
    Identity::from_pem(&read_pem(file)?).map_err(|error| not_an_identity(file, &error))
}

/// Normalises a serial number, which may have colons, upper-case digits or no leading zeros.
fn serial(text: &str) -> Result<String, String> {
    let digits: String = text.chars().filter(|c| *c != ':').collect::<String>().to_ascii_lowercase();
    if !digits.is_empty() && digits.chars().all(|c| c.is_ascii_hexdigit()) {
        Ok(serial_in_certificate(&digits))
    } else {
        Err("expected hexadecimal digits, as shown by `dynamo-ctl cert inspect`".to_owned())
    }
}

/// Machine-readable result of `cert revoke`.
#[derive(Debug, Serialize)]
struct Revocation {
    dry_run: bool,
    serial: String,
    holder: Option<String>,
    /// The members that currently present the certificate.
    shown_by: Vec<String>,
    /// False if the certificate was already revoked.
    changed: bool,
    /// The metadata version that has the revocation; null if nothing changed.
    version: Option<u64>,
}

impl Revocation {
    fn label(&self) -> String {
        self.holder
            .as_ref()
            .map_or_else(|| self.serial.clone(), |holder| format!("{} of {holder}", self.serial))
    }

    fn effect(&self) -> String {
        let what = format!("permanently revoke certificate {}", self.label());
        let Some(node) = self.shown_by.first() else { return what };
        format!("{what}; {node} uses it, and will be disconnected until it has a new certificate")
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = vec![match (self.changed, self.dry_run) {
            (false, _) => format!("certificate {} is already revoked", self.label()),
            (true, true) => format!("would revoke certificate {}", self.label()),
            (true, false) => format!("revoked certificate {}", self.label()),
        }];
        lines.extend(self.shown_by.iter().map(|node| format!("! in use by {node}")));
        lines
    }
}

/// List the revoked certificates.
#[derive(Debug, Args)]
pub(super) struct CertListRevoked {}

impl Subcommand for CertListRevoked {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] =
        &["dynamo-ctl cert list-revoked", "dynamo-ctl cert list-revoked -o json | jq -r '.items[].serial'"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let items: Vec<RevokedRow> = members.view.revoked.iter().map(RevokedRow::new).collect();
        if items.is_empty() {
            app.output.note("no revoked certificates");
        }
        app.output.list("revoked", (), items)?;
        Ok(Exit::Ok)
    }
}
