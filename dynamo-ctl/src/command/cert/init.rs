//! `cert init`: the authority of a new cluster, or the next one of a cluster that is there.

use dynamo_transport::{Authority, Clock, Window, files};
use shared::id::ClusterId;

use crate::command::cert::authority::{authority_in, random, refuse_to_replace};
use crate::command::cert::passphrase::{PassphraseArgs, wrong};
use crate::command::cert::sealed;
use crate::prelude::*;

/// Create the certificate authority of a cluster.
///
/// Generates the cluster's id and writes ca.pem and ca.key. Every node and client needs ca.pem. Keep ca.key on the
/// administrator's machine: its holder can make any machine a member. The key is encrypted with a passphrase, which you type
/// or give in a file. With --no-passphrase it is not encrypted, so keep the folder safe.
///
/// --successor-of creates the next authority of a running cluster. It needs only the old authority's certificate, not its
/// key or passphrase. The new ca.pem holds both certificates, for the time in which both are trusted. See
/// dynamo-authority(7).
#[derive(Debug, Args)]
pub(super) struct CertInit {
    /// The folder of the authority; it is made if it is missing.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Make the next authority of the cluster whose ca.pem this is, instead of one for a new cluster.
    #[arg(long, value_name = "FILE")]
    successor_of: Option<PathBuf>,
    /// How long the authority is valid.
    #[arg(long, value_name = "DAYS", default_value_t = 3650, value_parser = clap::value_parser!(u32).range(1..))]
    days: u32,
    #[command(flatten)]
    passphrase: PassphraseArgs,
    /// Leave the key unencrypted: anybody who reads it can issue certificates.
    #[arg(long, conflicts_with = "passphrase_file")]
    no_passphrase: bool,
}

/// A new authority.
#[derive(Debug, Serialize)]
struct Created {
    cluster: String,
    certificate: PathBuf,
    key: PathBuf,
    encrypted: bool,
}

impl Verb for CertInit {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cert init --dir authority",
        "dynamo-ctl cert init --dir authority --passphrase-file secret",
        "dynamo-ctl cert init --successor-of authority/ca.pem --dir successor",
        "dynamo-ctl cert init --dir /media/stick/authority --no-passphrase",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (certificate, key) = authority_in(&self.dir);
        refuse_to_replace(&certificate)?;
        refuse_to_replace(&key)?;
        let before = self.successor_of.as_deref().map(read).transpose()?;
        if !self.no_passphrase && !self.passphrase.is_given() && !app.output.is_interactive {
            return Err(wrong("nobody can be asked for a passphrase")
                .try_this("--passphrase-file FILE names one; --no-passphrase leaves the key open")
                .into());
        }
        let passphrase = if self.no_passphrase {
            None
        } else {
            Some(self.passphrase.new_one(&mut app.output, &key).await?)
        };
        let clock = Clock::system();
        let window = Window::days_from(clock.now(), self.days);
        let authority = match &before {
            Some(before) => Authority::succeed(before, window, &clock)?,
            None => Authority::create(ClusterId(u128::from_be_bytes(random()?)), window)?,
        };
        let cluster = authority.cluster();
        match &passphrase {
            Some(passphrase) => {
                authority.write_with_key(
                    &certificate,
                    &key,
                    &sealed::seal(&authority.key_pem(), passphrase)?,
                )?;
            }
            None => authority.write(&certificate, &key)?,
        }
        let encrypted = passphrase.is_some();
        let head = Created { cluster: cluster.to_string(), certificate, key, encrypted };
        let state = if encrypted {
            "encrypted; it and its passphrase are for nobody else"
        } else {
            "NOT encrypted: keep the folder apart, off every node"
        };
        let lines = vec![
            format!("authority of the cluster {cluster}"),
            format!("certificate {}, for everybody in it", head.certificate.display()),
            format!("key         {}, {state}", head.key.display()),
        ];
        let ca = head.certificate.display().to_string();
        app.output.document(&Document::plain("authority", head, lines))?;
        if before.is_some() {
            app.output.note(&format!(
                "nobody believes it yet: bring {ca} to every node and every profile before anything that it issues"
            ));
        }
        Ok(Exit::Ok)
    }
}

fn read(file: &Path) -> Result<String, Problem> {
    files::read_pem(file).map_err(|error| Problem::file("read", file, &error))
}
