//! `cert renew --nodes`: certifies a new key of each member. No private key leaves its machine.

use dynamo_transport::authority::{AuthorityInfo, names_of};
use dynamo_transport::{Authority, Clock, Identity, Subject, credentials};
use dynamo_types::wire::Plane;
use dynamo_types::wire::node::RenewalRequest;

use crate::app::consent::announce;
use crate::authority::expiry;
use crate::authority::node_ids::NodeIds;
use crate::authority::{read_pem, window};
use crate::cluster::node_config::fetch;
use crate::prelude::*;

#[derive(Debug, Serialize)]
pub(super) struct RenewedNode {
    node: Name,
    /// `renewed`, `would renew` or `skipped`.
    result: &'static str,
    /// Null if the node was skipped, like the other fields.
    serial: Option<String>,
    old_not_after: Option<String>,
    not_after: Option<String>,
}

impl Item for RenewedNode {
    const KIND: &str = "renewed-node";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.node)),
        Column::new("RESULT", |row| cell(row.result).bad_if(row.serial.is_none())),
        Column::new("VALID UNTIL", |row| or_dash(row.not_after.as_ref())),
        Column::wide("OLD EXPIRY", |row| or_dash(row.old_not_after.as_ref())),
        Column::wide("SERIAL", |row| or_dash(row.serial.as_ref())),
    ];
}

/// A certificate that is ready to be installed.
struct Renewal<'a> {
    node: &'a NodeView,
    pem: String,
    row: RenewedNode,
}

pub(super) async fn run(
    app: &mut App,
    authority: &Authority,
    dir: &Path,
    days: u32,
    dry_run: bool,
) -> Result<Exit, Stop> {
    if !dry_run {
        app.check_may_change()?;
    }
    let members = Members::find(app).await?;
    if members.view.cluster != authority.cluster() {
        let cause = format!(
            "the profile is for cluster {}, the CA for {}",
            members.view.cluster,
            authority.cluster()
        );
        return Err(Problem::new(
            Exit::Refused,
            "other-cluster",
            "the CA belongs to another cluster; nothing was changed",
        )
        .because(cause)
        .into());
    }
    // Every node is checked before any is changed.
    let mut renewals = Vec::new();
    let mut rows = Vec::new();
    for node in members.members() {
        match fetch(&members, node, &Query::Renewal, app.timeout()).await {
            Ok(request) => renewals.push(certify(app, &members, node, &request, authority, days).await?),
            Err(problem) if problem.exit == Exit::Unavailable => {
                app.output.note(&format!(
                    "skipping {}: {}; run the command again when it is back",
                    node.name,
                    problem.why()
                ));
                rows.push(RenewedNode {
                    node: node.name.clone(),
                    result: "skipped",
                    serial: None,
                    old_not_after: None,
                    not_after: None,
                });
            }
            Err(problem) => return Err(problem.into()),
        }
    }
    let exit = if rows.is_empty() { Exit::Ok } else { Exit::Partly };
    if !dry_run && !renewals.is_empty() {
        let effect = format!("replace the certificate and key of {}", count(renewals.len() as u64, "node"));
        announce(&mut app.output, &members.view.name, &effect);
    }
    app.if_interrupted = Some("some nodes may have been renewed; run the same command again".to_owned());
    for (done, Renewal { node, pem, row }) in renewals.into_iter().enumerate() {
        if !dry_run {
            install(app, &members, node, pem, done).await?;
        }
        rows.push(RenewedNode { result: if dry_run { "would renew" } else { "renewed" }, ..row });
    }
    app.if_interrupted = None;
    if !dry_run {
        NodeIds::of(members.members().map(|node| (node.name.clone(), node.node)))
            .record(&mut app.output, dir);
    }
    rows.sort_by(|one, other| one.node.cmp(&other.node));
    app.output.list("renewed-nodes", (), rows)?;
    let own = app.profile()?.1.credentials(Plane::Admin).ok();
    if let Some(warning) = own.and_then(|own| expiry::warning("your own", own.identity(), &Clock::system())) {
        app.output.note(&warning);
    }
    Ok(exit)
}

async fn certify<'a>(
    app: &mut App,
    members: &Members,
    node: &'a NodeView,
    request: &RenewalRequest,
    authority: &Authority,
    days: u32,
) -> Result<Renewal<'a>, Problem> {
    let clock = Clock::system();
    let name = &node.name;
    let refused =
        |cause: String| Problem::refused(format!("cannot renew {name}; nothing was changed")).because(cause);
    // The host names are copied from this certificate, so it must be the genuine one that the member connected with.
    let trusted = read_pem(&app.profile()?.1.ca)?;
    let old = credentials::verify(&trusted, &request.certificate_pem, &clock)
        .map_err(|error| refused(error.to_string()))?;
    let connected = members.observer().identity(node.address).await;
    let is_member = |identity: &Identity| identity.node == Some(node.node) && identity.name == *name;
    let is_revoked =
        |identity: &Identity| members.view.revoked.iter().any(|revoked| revoked.serial == identity.serial);
    if !connected.is_some_and(|connected| {
        [&connected, &old].into_iter().all(|identity| is_member(identity) && !is_revoked(identity))
    }) {
        return Err(refused("the certificate at its address is revoked, or is another node's".to_owned())
            .with_hint("`dynamo-ctl doctor` prints the commands that give it a new certificate"));
    }
    let names = names_of(&request.certificate_pem).map_err(|error| refused(error.to_string()))?;
    let subject = Subject::Node { node: node.node, name: name.clone() };
    let pem = authority.certify(
        &subject,
        window(&mut app.output, authority, days, &clock)?,
        &names,
        &request.public_key,
    )?;
    let new = Identity::from_pem(&pem).map_err(|error| refused(error.to_string()))?;
    let is_trusted_here = AuthorityInfo::all_in(&trusted)?.iter().any(|ca| ca.name == new.issuer);
    if !is_trusted_here || !request.trusted.contains(&new.issuer) {
        let who = if is_trusted_here { name.as_str() } else { "the profile" };
        return Err(refused(format!("{who} does not trust the CA"))
            .with_hint("first copy the CA's ca.pem to every node and profile; see dynamo-authority(7)"));
    }
    let expiry = |identity: &Identity| Some(format_timestamp(identity.not_after.saturating_mul(1000)));
    let row = RenewedNode {
        node: name.clone(),
        result: "",
        old_not_after: expiry(&old),
        not_after: expiry(&new),
        serial: Some(new.serial),
    };
    Ok(Renewal { node, pem, row })
}

async fn install(
    app: &mut App,
    members: &Members,
    node: &NodeView,
    pem: String,
    done: usize,
) -> Result<(), Stop> {
    let answers =
        members.command_each(app, std::slice::from_ref(node), &Command::InstallCertificate(pem)).await?;
    let Some(problem) = answers.into_iter().find_map(Result::err) else { return Ok(()) };
    let error = format!("cannot renew {}; stopped after {}", node.name, count(done as u64, "node"));
    let failed = Problem { error, cause: Some(problem.why().to_owned()), ..problem }
        .with_hint("fix the cause, then run the same command again; the node needs write access to its certificate's directory");
    Err(if done > 0 { failed.after_change() } else { failed }.into())
}
