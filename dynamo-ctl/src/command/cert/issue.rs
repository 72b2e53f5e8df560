//! `cert issue`: a certificate for a node, an administrator, an operator, a client or a reader.

use clap::ValueEnum;
use dynamo_transport::{Clock, Credentials, Issued, Subject};

use crate::authority::node_ids::NodeIds;
use crate::authority::passphrase::PassphraseArgs;
use crate::authority::{authority, parse_san, read_pem, refuse_to_replace, window};
use crate::command::cert::report::CertificateOutput;
use crate::prelude::*;
use crate::random::random;

/// Issue a certificate.
///
/// Writes NAME.pem, NAME.key and a copy of ca.pem. A certificate names an identity, not an address, so a node
/// can move and keep it. Nodes check the cluster, the role and the name; --san is only for other software.
///
/// A node's certificate carries its id. To renew it, use `cert renew` or pass the same --node-id.
#[derive(Debug, Args)]
pub(super) struct CertIssue {
    /// The CA directory.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// The holder's role.
    #[arg(long, value_name = "ROLE")]
    role: RoleName,
    /// The holder's name.
    #[arg(long, value_name = "NAME")]
    name: Name,
    /// Validity period, capped at the CA's expiry.
    #[arg(long, value_name = "DAYS", default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..))]
    days: u32,
    /// The node id, 16 hexadecimal digits [default: random].
    #[arg(long, value_name = "ID")]
    node_id: Option<NodeId>,
    /// Add a host name or IP address as a subject alternative name; repeatable.
    #[arg(long = "san", value_name = "NAME", value_parser = parse_san)]
    names: Vec<String>,
    #[command(flatten)]
    passphrase: PassphraseArgs,
    /// The output directory; created if missing.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
}

/// The roles, as the command line spells them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum RoleName {
    /// A storage node.
    Node,
    /// Can administer the cluster, and read and write data.
    Admin,
    /// Can view the state of the cluster.
    Operator,
    /// Can read and write data.
    Client,
    /// Can read data and take backups, but not write.
    Reader,
}

/// Machine-readable result of `cert issue`.
#[derive(Debug, Serialize)]
struct NewCertificate {
    certificate: PathBuf,
    key: PathBuf,
    ca: PathBuf,
    #[serde(flatten)]
    described: CertificateOutput,
}

impl Subcommand for CertIssue {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXITS: Exits = &[&[Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cert issue --dir authority --role node --name n1 --out n1",
        "dynamo-ctl cert issue --dir authority --role client --name shop --days 30 --out shop",
        "dynamo-ctl cert issue --dir authority --role node --name n2 --san n2.example --san 192.0.2.2 --out n2",
        "dynamo-ctl cert issue --dir authority --role admin --name ann --passphrase-file secret --out ann",
        "dynamo-ctl cert issue --dir authority --role node --name n1 --node-id 00c0ffee00c0ffee --out n1-renewed",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        if self.name.as_str() == "ca" {
            let error = "the name `ca` is reserved for the CA's files";
            return Err(Problem::usage(error).with_hint("choose another name").into());
        }
        let certificate = self.out.join(format!("{}.pem", self.name));
        let key = self.out.join(format!("{}.key", self.name));
        refuse_to_replace(&certificate)?;
        refuse_to_replace(&key)?;
        let subject = self.subject()?;
        let authority = authority(&mut app.output, &self.dir, &self.passphrase).await?;
        let clock = Clock::system();
        let window = window(&mut app.output, &authority, self.days, &clock)?;
        let issued = if self.role == RoleName::Reader {
            authority.issue_reader(self.name.clone(), window, &self.names)?
        } else {
            authority.issue_for(&subject, window, &self.names)?
        };
        let ca_path = self.out.join("ca.pem");
        let has_ca = check_existing_ca(&issued, &ca_path, &clock)?;
        issued.write(&certificate, &key)?;
        if !has_ca {
            dynamo_files::write(&ca_path, authority.certificate_pem(), 0o644)
                .map_err(|error| Problem::file("write", &ca_path, &error))?;
        }
        // A random id must not displace that of an existing node.
        let is_new = || {
            NodeIds::read(&self.dir)
                .is_ok_and(|known| known.is_complete && !known.ids.contains_key(&self.name))
        };
        if let Some(id) = issued.identity.node
            && (self.node_id.is_some() || is_new())
        {
            NodeIds::of([(self.name.clone(), id)]).record(&mut app.output, &self.dir);
        }
        let described =
            CertificateOutput::new(&issued.identity, &clock, &self.names).of_pem(&issued.certificate_pem);
        let mut lines = described.lines();
        lines.push(format!("written to  {}, {}", certificate.display(), key.display()));
        let head = NewCertificate { certificate, key, ca: ca_path, described };
        app.output.summary("certificate", head, lines, issued.identity.name.as_str())?;
        Ok(Exit::Ok)
    }
}

impl CertIssue {
    fn subject(&self) -> Result<Subject, Problem> {
        let name = self.name.clone();
        Ok(match (self.role, self.node_id) {
            (RoleName::Node, Some(node)) => Subject::Node { node, name },
            (RoleName::Node, None) => Subject::Node { node: NodeId(u64::from_be_bytes(random()?)), name },
            (_, Some(_)) => return Err(Problem::usage("--node-id requires --role node")),
            (RoleName::Admin, None) => Subject::Admin(name),
            (RoleName::Operator, None) => Subject::Operator(name),
            (RoleName::Client | RoleName::Reader, None) => Subject::Client(name),
        })
    }
}

/// Returns whether the CA file already exists. Fails if it exists but does not validate the new certificate.
fn check_existing_ca(issued: &Issued, ca: &Path, clock: &Clock) -> Result<bool, Problem> {
    if !ca.exists() {
        return Ok(false);
    }
    let pem = read_pem(ca)?;
    let usable = Credentials::from_pem(&pem, &issued.certificate_pem, &issued.key_pem, clock);
    usable.map(|_| true).map_err(|_| {
        let error = format!("{} already exists and belongs to a different CA", ca.display());
        let refused = Problem::new(Exit::Refused, "exists", error).because("nothing was written");
        refused.with_hint("choose another directory, or move the existing file")
    })
}
