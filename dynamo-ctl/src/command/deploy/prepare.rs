//! `cluster prepare`: creates what a cluster file needs and does not have yet.

use dynamo_client::node_bundle::NodeBundle;
use dynamo_client::{Pair, Profile};
use dynamo_transport::authority::{describe, names_of};
use dynamo_transport::{Authority, Clock, Credentials, Identity, Issued, Subject, Window, files};
use futures_util::future::join_all;
use shared::id::ClusterId;
use shared::wire::cluster::{Revoked, Status};

use super::file::{ClusterFile, NodeEntry, certificate_name};
use crate::command::cert::authority::{authority, ca_paths, random, read_pem, window};
use crate::command::cert::passphrase::PassphraseArgs;
use crate::command::cert::{expiry, init};
use crate::command::profile::edit::save;
use crate::prelude::*;
use crate::survey::STATUS_TIMEOUT;

const CERTIFICATE_DAYS: u32 = 365;
const SEEDS_MAX: usize = 3;

/// Create the CA, an admin profile and a bundle for each node of a cluster file.
///
/// Next to FILE, it writes the CA to `authority`, your certificate to `admin`, and NAME.bundle to `bundles`. The profile gets the
/// cluster's name. A bundle holds its node's private key, but never the CA's; install it with `dynamo-node install`.
///
/// Run it again after editing the file. It keeps the CA, and every certificate that is still suitable. If the cluster is running,
/// members keep their ids even if their bundles were deleted, and the name of a former member gets a new id.
#[derive(Debug, Args)]
pub(in crate::command) struct ClusterPrepare {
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

#[derive(Debug, Serialize)]
pub(in crate::command) struct Prepared {
    /// `ca`, `admin`, `profile` or `bundle`.
    what: &'static str,
    name: String,
    /// `created`, `updated` or `unchanged`.
    result: &'static str,
    path: PathBuf,
}

impl Item for Prepared {
    const KIND: &str = "prepared";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NAME", |row| cell(&row.name)),
        Column::new("WHAT", |row| cell(row.what)),
        Column::new("RESULT", |row| cell(row.result)),
        Column::new("PATH", |row| cell(row.path.display())),
    ];
}

fn outcome(existed: bool, is_same: bool) -> &'static str {
    match (existed, is_same) {
        (false, _) => "created",
        (true, false) => "updated",
        (true, true) => "unchanged",
    }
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
        let has_ca = ca_file.exists();
        check_profile(&file.name, existing.as_ref(), has_ca.then(|| cluster_of(&ca_file)).transpose()?)?;
        let mut issuer = Issuer { dir: &dir, passphrase: &self.passphrase, authority: None };
        if !has_ca {
            let passphrase = Some(&self.passphrase).filter(|_| !self.no_passphrase);
            issuer.authority =
                Some(init::create(&mut app.output, &dir, None, init::CA_DAYS, passphrase).await?);
        }
        let (ca, name) = (read_pem(&ca_file)?, file.name.to_string());
        let mut rows = vec![Prepared {
            what: "ca",
            name: name.clone(),
            result: outcome(has_ca, true),
            path: dir.clone(),
        }];

        let admin_dir = base.join("admin");
        let new_profile = admin_profile(&admin_dir)?;
        // A profile that was set up by hand keeps its certificates.
        if existing.as_ref().is_none_or(|existing| existing.admin == new_profile.admin) {
            rows.push(prepare_admin(&mut app.output, &mut issuer, &ca, &admin_dir).await?);
        }
        let profile = Profile { addresses: file.addresses(), ..existing.clone().unwrap_or(new_profile) };
        let (mut profiles, result) =
            (app.profiles()?, outcome(existing.is_some(), existing.as_ref() == Some(&profile)));
        profiles.set(file.name.clone(), profile);
        if existing.is_none() {
            profiles.set_current(file.name.clone())?;
        }
        save(&profiles)?;
        rows.push(Prepared { what: "profile", name, result, path: profiles.path().to_owned() });

        app.global.profile = Some(file.name.clone());
        let members =
            if existing.is_some() { Members::find_within(app, STATUS_TIMEOUT).await.ok() } else { None };
        let installed = match &members {
            Some(members) => installed_certificates(members).await,
            None => Vec::new(),
        };
        let (known, revoked) =
            members.map(|members| (members.view.nodes, members.view.revoked)).unwrap_or_default();
        for (name, node) in &file.nodes {
            let wanted = Bundling {
                file: &file,
                name,
                node,
                ca: &ca,
                known: &known,
                revoked: &revoked,
                installed: &installed,
            };
            rows.push(
                wanted
                    .write(&mut app.output, &mut issuer, base.join(format!("bundles/{name}.bundle")))
                    .await?,
            );
        }
        let has_news = rows.iter().any(|row| row.what == "bundle" && row.result != "unchanged");
        app.output.list("prepared", (), rows)?;
        if has_news {
            app.output.note("install each new or updated bundle with `ssh root@HOST dynamo-node install - < BUNDLE`, then run `dynamo-ctl apply`");
        }
        Ok(Exit::Ok)
    }
}

fn cluster_of(ca: &Path) -> Result<ClusterId, Problem> {
    Ok(describe(&read_pem(ca)?)?.0)
}

/// A second CA for an existing profile would be a different cluster with the same name.
fn check_profile(name: &Name, profile: Option<&Profile>, cluster: Option<ClusterId>) -> Result<(), Problem> {
    if profile.is_none_or(|profile| {
        cluster.is_some() && (!profile.ca.exists() || cluster_of(&profile.ca).ok() == cluster)
    }) {
        return Ok(());
    }
    Err(Problem::new(Exit::Conflict, "profile-exists", format!("profile {name} exists, and belongs to another CA; nothing was changed"))
        .with_hint(format!("pass that CA's directory with --dir; for a new cluster, change `name`, or run `dynamo-ctl profile remove {name}`")))
}

/// Loads the CA's key only when it is needed, so that a run without changes asks for no passphrase.
struct Issuer<'a> {
    dir: &'a Path,
    passphrase: &'a PassphraseArgs,
    authority: Option<Authority>,
}

impl Issuer<'_> {
    async fn issue(
        &mut self,
        output: &mut Output,
        subject: &Subject,
        names: &[String],
    ) -> Result<Issued, Problem> {
        let loaded = match self.authority.take() {
            Some(loaded) => loaded,
            None => authority(output, self.dir, self.passphrase).await?,
        };
        let loaded = self.authority.insert(loaded);
        Ok(loaded.issue_for(subject, window(output, loaded, CERTIFICATE_DAYS, &Clock::system())?, names)?)
    }
}

/// Whether a certificate works, and is not due for renewal.
fn is_fresh(ca: &str, certificate: &str, key: &str) -> bool {
    let clock = Clock::system();
    Credentials::from_pem(ca, certificate, key, &clock)
        .is_ok_and(|own| expiry::warning("", own.identity(), &clock).is_none())
}

fn admin_profile(dir: &Path) -> Result<Profile, Problem> {
    let dir = std::path::absolute(dir).map_err(|error| Problem::unreadable(dir, &error))?;
    let admin = Some(Pair { cert: dir.join("admin.pem"), key: dir.join("admin.key") });
    Ok(Profile {
        addresses: Vec::new(),
        ca: dir.join("ca.pem"),
        protected: false,
        admin,
        operator: None,
        client: None,
    })
}

async fn prepare_admin(
    output: &mut Output,
    issuer: &mut Issuer<'_>,
    ca: &str,
    dir: &Path,
) -> Result<Prepared, Problem> {
    let [ca_file, certificate, key] = ["ca.pem", "admin.pem", "admin.key"].map(|name| dir.join(name));
    let existed = certificate.exists();
    if files::read_pem(&ca_file)
        .is_ok_and(|own| describe(&own).ok().map(|own| own.0) != describe(ca).ok().map(|ca| ca.0))
    {
        return Err(Problem::new(
            Exit::Refused,
            "exists",
            format!("{} belongs to another cluster", dir.display()),
        )
        .with_hint("keep each cluster file in its own directory"));
    }
    let is_kept = read_pem(&certificate)
        .ok()
        .zip(read_pem(&key).ok())
        .is_some_and(|(certificate, key)| is_fresh(ca, &certificate, &key));
    if !is_kept {
        issuer
            .issue(output, &Subject::Admin("admin".parse().expect("a valid name")), &[])
            .await?
            .write(&certificate, &key)?;
    }
    files::write(&ca_file, ca, 0o644).map_err(|error| Problem::file("write", &ca_file, &error))?;
    Ok(Prepared {
        what: "admin",
        name: "admin".to_owned(),
        result: outcome(existed, is_kept),
        path: dir.to_owned(),
    })
}

/// The certificate that a running member presents.
struct Installed {
    identity: Identity,
    names: Vec<String>,
}

async fn installed_certificates(members: &Members) -> Vec<Installed> {
    let observer = members.observer();
    let ask = async |node: &NodeView| {
        let identity = observer.identity(node.address).await?;
        Some(Installed { identity, names: observer.certificate_names(node.address).await? })
    };
    join_all(members.members().map(ask)).await.into_iter().flatten().collect()
}

/// The inputs of one node's bundle.
struct Bundling<'a> {
    file: &'a ClusterFile,
    name: &'a Name,
    node: &'a NodeEntry,
    ca: &'a str,
    /// The nodes of the running cluster, if it responds.
    known: &'a [NodeView],
    revoked: &'a [Revoked],
    installed: &'a [Installed],
}

impl Bundling<'_> {
    async fn write(
        &self,
        output: &mut Output,
        issuer: &mut Issuer<'_>,
        path: PathBuf,
    ) -> Result<Prepared, Problem> {
        let old = files::read_text(&path).ok().and_then(|text| NodeBundle::parse(&text).ok());
        let old_id = old
            .as_ref()
            .and_then(|old| Identity::from_pem(&old.certificate).ok())
            .filter(|own| own.name == *self.name)
            .and_then(|own| own.node);
        let id = self.id(old_id)?;
        let mut names = self.file.gateway_names();
        names.extend(certificate_name(self.node.host()));
        let names = Vec::from_iter(names);
        let is_suitable = |old: &&NodeBundle| {
            let has_names =
                names_of(&old.certificate).is_ok_and(|own| names.iter().all(|name| own.contains(name)));
            old_id == Some(id)
                && has_names
                && !self.is_revoked(&old.certificate)
                && !self.predates_unsuitable(&old.certificate, &names)
                && is_fresh(self.ca, &old.certificate, &old.key)
        };
        let (certificate, key) = if let Some(old) = old.as_ref().filter(is_suitable) {
            (old.certificate.clone(), old.key.clone())
        } else {
            let issued =
                issuer.issue(output, &Subject::Node { node: id, name: self.name.clone() }, &names).await?;
            (issued.certificate_pem, issued.key_pem)
        };
        let ([http_port, redis_port], address) = (self.file.ports(self.node), self.node.address.clone());
        let seeds = self.seeds(old.as_ref());
        let bundle = NodeBundle {
            address,
            zone: self.node.zone(),
            seeds,
            http_port,
            redis_port,
            ca: self.ca.to_owned(),
            certificate,
            key,
        };
        files::write(&path, &bundle.to_text(), 0o600)
            .map_err(|error| Problem::file("write", &path, &error))?;
        Ok(Prepared {
            what: "bundle",
            name: self.name.to_string(),
            result: outcome(old.is_some(), old == Some(bundle)),
            path,
        })
    }

    /// Also true if a later certificate of the node may have been revoked, which `install` would prefer to this one.
    fn is_revoked(&self, certificate: &str) -> bool {
        let Ok(own) = Identity::from_pem(certificate) else { return false };
        self.revoked.iter().any(|revoked| {
            let was_issued_before = own.not_before <= Window::days_from(revoked.at_ms / 1000, 0).not_before;
            revoked.serial == own.serial || (was_issued_before && revoked.holder == Some(own.to_string()))
        })
    }

    /// Whether the node has a later certificate that must be replaced. `install` would keep that one.
    fn predates_unsuitable(&self, certificate: &str, wanted: &[String]) -> bool {
        let Ok(own) = Identity::from_pem(certificate) else { return false };
        self.installed.iter().any(|Installed { identity, names }| {
            let is_revoked = self.revoked.iter().any(|revoked| revoked.serial == identity.serial);
            let lacks_name = wanted.iter().any(|name| !names.contains(name));
            identity.node == own.node && identity.not_before > own.not_before && (is_revoked || lacks_name)
        })
    }

    /// The member's id, or else the bundle's unless that node has left.
    fn id(&self, in_bundle: Option<NodeId>) -> Result<NodeId, Problem> {
        let is_gone = |node: &NodeView| matches!(node.status, Status::Left | Status::Lost | Status::Leaving);
        let member = self
            .known
            .iter()
            .find(|node| node.name == *self.name && node.status != Status::Waiting && !is_gone(node));
        let reusable =
            in_bundle.filter(|id| !self.known.iter().any(|node| node.node == *id && is_gone(node)));
        member
            .map(|member| member.node)
            .or(reusable)
            .map_or_else(|| Ok(NodeId(u64::from_be_bytes(random()?))), Ok)
    }

    /// Keeps seeds that are still in the file, since a change needs a restart. Otherwise members come first.
    fn seeds(&self, old: Option<&NodeBundle>) -> Vec<String> {
        let all = self.file.addresses();
        if let Some(old) = old.filter(|old| old.seeds.iter().all(|seed| all.contains(seed))) {
            return old.seeds.clone();
        }
        let mut nodes = Vec::from_iter(&self.file.nodes);
        nodes.sort_by_key(|(name, _)| {
            !self.known.iter().any(|node| node.name == **name && node.status == Status::Active)
        });
        nodes.into_iter().take(SEEDS_MAX).map(|(_, node)| node.address.clone()).collect()
    }
}
