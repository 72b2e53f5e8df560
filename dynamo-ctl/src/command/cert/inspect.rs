//! `cert inspect`: shows a certificate's identity and validity period.

use dynamo_transport::authority::{AuthorityInfo, describe, names_of};
use dynamo_transport::{Clock, Identity, Window};
use dynamo_types::id::ClusterId;

use crate::authority::expiry;
use crate::authority::read_pem;
use crate::command::cert::report::{CertificateOutput, not_an_identity};
use crate::prelude::*;

/// Show the identity in a certificate, and when it expires.
///
/// This reads only the file. It does not check whether a cluster trusts the certificate.
#[derive(Debug, Args)]
pub(super) struct CertInspect {
    /// The certificate file (PEM).
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

impl Subcommand for CertInspect {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cert inspect n1/n1.pem",
        "dynamo-ctl cert inspect authority/ca.pem",
        "dynamo-ctl cert inspect n1/n1.pem -o json | jq .days_left",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let pem = read_pem(&self.file)?;
        if let Ok((cluster, window)) = describe(&pem) {
            print_authority(app, cluster, window)?;
            for other in AuthorityInfo::all_in(&pem)?.iter().skip(1) {
                let until = format_timestamp(other.not_after.saturating_mul(1000));
                app.output
                    .note(&format!("the file contains another CA: {}, valid until {until}", other.name));
            }
            if let Some(warning) = expiry::of_authority(&self.file, &Clock::system()) {
                app.output.note(&warning);
            }
            return Ok(Exit::Ok);
        }
        let identity = Identity::from_pem(&pem).map_err(|error| not_an_identity(&self.file, &error))?;
        let names = names_of(&pem).map_err(|error| not_an_identity(&self.file, &error))?;
        let head = CertificateOutput::new(&identity, &Clock::system(), &names).of_pem(&pem);
        if !head.valid {
            app.output.note("the certificate is expired or not yet valid");
        } else if let Some(warning) = expiry::warning("the", &identity, &Clock::system()) {
            app.output.note(&warning);
        }
        let lines = head.lines();
        app.output.summary("certificate", head, lines, identity.name.as_str())?;
        Ok(Exit::Ok)
    }
}

/// Machine-readable description of a CA certificate.
#[derive(Debug, Serialize)]
struct AuthorityOutput {
    role: &'static str,
    cluster: String,
    not_before: String,
    not_after: String,
    valid: bool,
    days_left: u64,
}

fn print_authority(app: &mut App, cluster: ClusterId, window: Window) -> Result<(), Stop> {
    let now = Clock::system().now();
    let head = AuthorityOutput {
        role: "authority",
        cluster: cluster.to_string(),
        not_before: format_timestamp(window.not_before.saturating_mul(1000)),
        not_after: format_timestamp(window.not_after.saturating_mul(1000)),
        valid: (window.not_before..=window.not_after).contains(&now),
        days_left: window.not_after.saturating_sub(now) / 86_400,
    };
    let lines = vec![
        "role        authority (CA)".to_owned(),
        format!("cluster     {}", head.cluster),
        format!("valid from  {}", head.not_before),
        format!("valid until {} ({} days left)", head.not_after, head.days_left),
    ];
    // A CA is named by its cluster id.
    app.output.summary("certificate", head, lines, &cluster.to_string())?;
    Ok(())
}
