//! `cert init`: creates the CA of a new cluster, or the successor of an existing CA.

use crate::authority::init::{CA_DAYS, create};
use crate::authority::node_ids::NodeIds;
use crate::authority::passphrase::PassphraseArgs;
use crate::authority::{ca_paths, read_pem};
use crate::prelude::*;

/// Create a cluster's certificate authority (CA).
///
/// Generates the cluster id and writes ca.pem and ca.key. Every node and client needs ca.pem. Keep ca.key on
/// the administrator's machine: anyone who has it can add members. The key is encrypted with a passphrase,
/// read from a prompt or a file. With --no-passphrase it is stored unencrypted, so protect the directory.
///
/// --successor-of creates a replacement CA for a running cluster. It needs only the old CA certificate, not
/// its key or passphrase. The new ca.pem contains both certificates, so that both are trusted during the
/// rotation. See dynamo-authority(7).
#[derive(Debug, Args)]
pub(super) struct CertInit {
    /// The CA directory; created if missing.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Create a successor to the CA in this ca.pem, keeping the cluster id.
    #[arg(long, value_name = "FILE")]
    successor_of: Option<PathBuf>,
    /// Validity period of the CA.
    #[arg(long, value_name = "DAYS", default_value_t = CA_DAYS, value_parser = clap::value_parser!(u32).range(1..))]
    days: u32,
    #[command(flatten)]
    passphrase: PassphraseArgs,
    /// Store the key unencrypted: anyone who can read it can issue certificates.
    #[arg(long, conflicts_with = "passphrase_file")]
    no_passphrase: bool,
}

/// Machine-readable result of `cert init`.
#[derive(Debug, Serialize)]
struct Created {
    cluster: String,
    certificate: PathBuf,
    key: PathBuf,
    encrypted: bool,
}

impl Subcommand for CertInit {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXITS: Exits = &[&[Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cert init --dir authority",
        "dynamo-ctl cert init --dir authority --passphrase-file secret",
        "dynamo-ctl cert init --successor-of authority/ca.pem --dir successor",
        "dynamo-ctl cert init --dir /media/stick/authority --no-passphrase",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (certificate, key) = ca_paths(&self.dir);
        let before = self.successor_of.as_deref().map(read_pem).transpose()?;
        let inherited = self.successor_of.as_deref().and_then(Path::parent).map(NodeIds::read).transpose()?;
        let passphrase = if self.no_passphrase { None } else { Some(&self.passphrase) };
        let cluster =
            create(&mut app.output, &self.dir, before.as_deref(), self.days, passphrase).await?.cluster();
        inherited.unwrap_or_default().record(&mut app.output, &self.dir);
        let encrypted = passphrase.is_some();
        let head = Created { cluster: cluster.to_string(), certificate, key, encrypted };
        let state = if encrypted {
            "encrypted; keep the key and its passphrase secret"
        } else {
            "NOT encrypted: protect this directory and keep it off the nodes"
        };
        let lines = vec![
            format!("CA of cluster {cluster}"),
            format!("certificate {}, needed by every node and client", head.certificate.display()),
            format!("key         {}, {state}", head.key.display()),
        ];
        let ca = head.certificate.display().to_string();
        app.output.document(&Document::plain("authority", head, lines))?;
        if before.is_some() {
            app.output.note(&format!(
                "the new CA is not trusted yet: copy {ca} to every node and profile before using certificates that it issues"
            ));
        }
        Ok(Exit::Ok)
    }
}
