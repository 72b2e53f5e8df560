//! `cluster prepare`: creates what a cluster file needs and does not have yet. Every refusal comes before the first write.

mod admin;
mod bundle;
mod checks;
mod ids;
mod issuer;
mod report;
mod running;

use dynamo_client::Profile;
use dynamo_transport::Distrust;
use dynamo_types::wire::Plane;

use self::admin::AdminFiles;
use self::bundle::{Bundle, Bundling};
use self::issuer::Issuer;
use self::report::Prepared;
use self::running::Running;
use crate::authority::passphrase::PassphraseArgs;
use crate::authority::{ca_paths, init, read_pem};
use crate::cluster::survey::STATUS_TIMEOUT;
use crate::cluster_file::ClusterFile;
use crate::prelude::*;

/// Create the CA, an admin profile and a bundle for each node of a cluster file.
///
/// Next to FILE, it writes the CA to `authority`, your certificate to `admin`, and NAME.bundle to `bundles`. The profile gets the
/// cluster's name, and becomes the current one if that is `dev` or unset. A bundle holds its node's private key, but never the CA's;
/// install it with `dynamo-node install`. No CA is created if a node already responds at one of the addresses.
///
/// Run it again after editing the file, or after certificates have expired. It keeps the CA, and every certificate that is still
/// suitable. Nodes keep their ids, which it records in the CA's directory. If the cluster is running, the name of a former member
/// gets a new id.
#[derive(Debug, Args)]
pub(crate) struct ClusterPrepare {
    /// The cluster file; see dynamo-first-cluster(7).
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The CA directory; created if missing [default: `authority` next to FILE].
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    #[command(flatten)]
    passphrase: PassphraseArgs,
    /// Store a new CA's key unencrypted: anyone who can read it can issue certificates.
    #[arg(long, conflicts_with = "passphrase_file")]
    no_passphrase: bool,
}

impl Subcommand for ClusterPrepare {
    const EFFECT: Effect = Effect::changes::<Prepared>();
    const EXITS: Exits = &[&[Exit::Conflict, Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cluster prepare cluster.toml",
        "dynamo-ctl cluster prepare cluster.toml --passphrase-file secret",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let file = ClusterFile::read(&self.file).await?;
        let base = self.file.parent().unwrap_or(Path::new(""));
        let dir = self.dir.clone().unwrap_or_else(|| base.join("authority"));
        let existing = app.profiles()?.get(&file.name).ok();
        let ca_file = ca_paths(&dir).0;
        let timeout = app.global.timeout.unwrap_or(STATUS_TIMEOUT);
        let has_ca = ca_file.exists();
        checks::local_files(
            &file,
            base,
            existing.as_ref(),
            has_ca.then(|| read_pem(&ca_file)).transpose()?.as_deref(),
        )?;
        let mut issuer = Issuer { dir: &dir, passphrase: &self.passphrase, authority: None };
        if !has_ca {
            checks::no_node_responds(&Running::ask_without_ca(&file.addresses(), timeout).await?, &dir)?;
            let passphrase = if self.no_passphrase { None } else { Some(&self.passphrase) };
            issuer.authority =
                Some(init::create(&mut app.output, &dir, None, init::CA_DAYS, passphrase).await?);
            app.output.note("created the CA of a new cluster; machines that already hold data accept only bundles from their own CA");
        }
        let ca = read_pem(&ca_file)?;
        let admin_dir = base.join("admin");

        let new_profile = admin::profile(&admin_dir)?;
        // A profile that was set up by hand keeps its certificates.
        let admin = if existing.as_ref().is_none_or(|existing| existing.admin == new_profile.admin) {
            Some(AdminFiles::plan(&mut app.output, &mut issuer, &ca, &admin_dir).await?)
        } else {
            None
        };
        let profile = Profile { addresses: file.addresses(), ..existing.clone().unwrap_or(new_profile) };
        let credentials = admin.as_ref().map(|admin| admin.credentials.clone());
        let running = match credentials.or_else(|| profile.credentials(Plane::Status).ok()) {
            Some(credentials) if has_ca => Running::ask(&profile.addresses, &credentials, timeout).await,
            _ => Running::default(),
        };
        let (ids, new) = ids::choose(&file, base, &dir, &running)?;
        if has_ca {
            note_doubts(&mut app.output, &running, &new);
        }
        let mut bundles = Vec::new();
        for (name, &id) in &ids.ids {
            let Some(node) = file.nodes.get(name) else { continue };
            let wanted = Bundling { file: &file, name, id, node, ca: &ca, running: &running };
            bundles.push(wanted.plan(&mut app.output, &mut issuer, base).await?);
        }

        let name = file.name.as_str();
        let is_same = existing.as_ref() == Some(&profile);
        let mut rows = vec![Prepared::new("ca", name, &dir, has_ca, true)];
        rows.extend(admin.iter().map(|admin| admin.row.clone()));
        rows.push(Prepared::new("profile", name, app.profiles()?.path(), existing.is_some(), is_same));
        rows.extend(bundles.iter().map(|bundle| bundle.row.clone()));
        report::announce_updates(&mut app.output, &file.name, &rows);
        ids.record(&mut app.output, &dir);
        admin
            .map_or(Ok(()), |admin| admin.write(&ca))
            .and_then(|()| admin::save_profile(app, &file.name, &profile))
            .and_then(|()| bundles.iter().try_for_each(Bundle::write))
            .map_err(Problem::after_change)?;
        report::print(&mut app.output, rows)?;
        Ok(Exit::Ok)
    }
}

/// Says what the running cluster has not confirmed.
fn note_doubts(output: &mut Output, running: &Running, new: &[Name]) {
    if let Some((address, _)) =
        running.distrusted.iter().find(|(_, cause)| *cause == Distrust::OtherAuthority)
    {
        output.note(&format!(
            "the node at {address} has another CA; if it belongs to this cluster, pass that CA's directory with --dir"
        ));
    }
    if !running.is_confirmed && !new.is_empty() {
        output.note(&format!(
            "most members do not respond; going by the CA's records, these nodes are new: {}",
            ids::listed(new)
        ));
    }
}
