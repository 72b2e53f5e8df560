//! Warns about profile addresses that no longer belong to a member.

use std::net::SocketAddr;

use dynamo_client::internal::resolve;
use dynamo_client::{Pair, Profile};
use dynamo_ops::findings::{Check, Diagnosis, Severity};
use dynamo_types::shell::quoted;
use dynamo_types::wire::cluster::NodeView;
use dynamo_types::wire::status::Liveness;
use futures_util::future::join_all;
use tokio::time::timeout;

use crate::app::Origin;
use crate::prelude::*;

/// The timeout for DNS lookups and for probing non-member addresses. It is short because usually nothing
/// listens there.
const QUERY_TIMEOUT: Duration = Duration::from_millis(500);

/// Enough addresses to find the cluster even if some nodes are down.
const ADDRESSES_MIN: usize = 3;

const RISK: &str = "the cluster cannot be found if the remaining ones are down";

/// A one-line warning about stale profile addresses; `None` if there are none.
pub(crate) async fn outdated(app: &App, members: &Members) -> Option<String> {
    let Diagnosis { what, command, .. } = check(app, members).await?;
    let config = if app.origin("config") == Origin::Flag { app.global.config.as_ref() } else { None };
    let config =
        config.map_or_else(String::new, |file| format!(" --config {}", quoted(&file.to_string_lossy())));
    Some(format!("{what}: {RISK}; fix with `dynamo-ctl{config} {command}`"))
}

pub(super) async fn check(app: &App, members: &Members) -> Option<Diagnosis> {
    let (name, profile) = app.profile().ok()?;
    let mut stale: Vec<(&String, Vec<SocketAddr>)> = Vec::new();
    let looked_up =
        join_all(profile.addresses.chunks(1).map(|text| timeout(QUERY_TIMEOUT, resolve(text)))).await;
    for (text, found) in profile.addresses.iter().zip(looked_up) {
        // A DNS timeout does not show that the address is stale.
        let Ok(found) = found else { continue };
        let found = found.unwrap_or_default();
        if !members.view.nodes.iter().any(|node| found.contains(&node.address)) {
            stale.push((text, found));
        }
    }
    // This host may reach a member at a different address than its peers do.
    let asked: Vec<SocketAddr> = stale.iter().flat_map(|(_, found)| found).copied().collect();
    let answers = members.observer().clone().with_timeout(QUERY_TIMEOUT).whoami_of_all(&asked).await;
    let is_member = |node| members.members().any(|member| member.node == node);
    for (address, _) in
        answers.iter().filter(|(_, answer)| answer.as_ref().is_ok_and(|it| is_member(it.node)))
    {
        stale.retain(|(_, found)| !found.contains(address));
    }
    let stale: Vec<&String> = stale.into_iter().map(|(text, _)| text).collect();
    (!stale.is_empty()).then(|| {
        let fixed = Profile { addresses: addresses(&profile, &stale, members.members()), ..profile.clone() };
        let what = format!("profile {name} has stale addresses ({})", join_truncated(&stale, 8));
        let mut finding =
            Diagnosis::new(Severity::Note, Check::StaleProfile, what, add_command(&name, &fixed));
        finding.evidence.push(RISK.to_owned());
        finding
    })
}

/// The profile's valid addresses, topped up with those of live members.
fn addresses<'a>(
    profile: &Profile,
    stale: &[&String],
    members: impl Iterator<Item = &'a NodeView>,
) -> Vec<String> {
    let mut good: Vec<String> =
        profile.addresses.iter().filter(|text| !stale.contains(text)).cloned().collect();
    let live = members.filter(|node| node.liveness != Some(Liveness::Down));
    for address in live.map(|node| node.address.to_string()) {
        if good.len() < profile.addresses.len().max(ADDRESSES_MIN) && !good.contains(&address) {
            good.push(address);
        }
    }
    good
}

/// The `profile add` command that overwrites the named profile with this one.
fn add_command(name: &Name, profile: &Profile) -> String {
    let mut words = vec![format!("profile add {name} --force")];
    words.extend(profile.addresses.iter().map(|address| format!("--address {}", quoted(address))));
    let pairs = [&profile.admin, &profile.operator, &profile.client].into_iter().flatten();
    words.extend(pairs.map(|Pair { cert, .. }| format!("--cert {}", quoted(&cert.to_string_lossy()))));
    words.push(format!("--ca {}", quoted(&profile.ca.to_string_lossy())));
    words.extend(profile.protected.then(|| "--protected".to_owned()));
    words.join(" ")
}
