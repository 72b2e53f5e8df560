//! Findings about a site that stays behind the others, with local quorums.

use dynamo_types::wire::node::PeerLink;
use dynamo_types::wire::status::Liveness;

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Observed, Severity};
use crate::format::{count, size, time};

/// A link into a site, with the member that reports it.
type Inbound<'a> = (&'a Member, &'a Observed, &'a PeerLink);

/// Whether hints wait for the link to another site, rather than for a node that is down.
pub(in crate::findings::rules) fn is_lag(link: &PeerLink) -> bool {
    link.remote_site.is_some() && link.hints > 0 && link.liveness != Liveness::Down
}

pub(in crate::findings::rules) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    for site in snapshot.sites().names() {
        let site = site.as_str();
        let links: Vec<Inbound<'_>> = snapshot
            .responding()
            .flat_map(|(node, report)| report.peers.iter().map(move |link| (node, report, link)))
            .filter(|(.., link)| {
                link.remote_site.as_deref() == Some(site) && !snapshot.is_given_up(link.node)
            })
            .collect();
        let finding = if links.iter().all(|(.., link)| link.liveness == Liveness::Down) {
            cut(snapshot, site, &links, findings)
        } else {
            behind(snapshot, site, &links)
        };
        findings.extend(finding.map(|finding| Diagnosis { zones: vec![site.to_owned()], ..finding }));
    }
}

fn behind(snapshot: &ClusterSnapshot, site: &str, links: &[Inbound<'_>]) -> Option<Diagnosis> {
    let lagging = || links.iter().map(|(.., link)| link).filter(|link| is_lag(link));
    let is_unready = |node| {
        snapshot.responding().any(|(member, report)| member.node == node && report.awaited_hints.is_some())
    };
    let is_returning = lagging().any(|link| is_unready(link.node));
    let age_ms = lagging()
        .map(|link| link.hinted_ms)
        .max()
        .filter(|ms| is_returning || *ms > snapshot.criteria.hints_age_ms)?;
    let hints = count(lagging().map(|link| link.hints).sum(), "hint");
    let what = format!("zone {site} has been behind for {}: other sites hold {hints} for it", time(age_ms));
    let finding = Diagnosis::new(Severity::Warning, Check::SiteLag, what, "status")
        .since(snapshot.now_ms.checked_sub(age_ms))
        .with_evidence(
            "its clients read older data, and writes that have not crossed are lost with their site",
        )
        .with_all_evidence(
            is_returning.then(|| "its restarted nodes are unready until they have caught up".to_owned()),
        );
    Some(
        finding.advise(
            "if the number of hints does not fall, check that zone's disks, add bandwidth or write less",
        ),
    )
}

/// Reports a long cut, or any cut once a disk is at risk. The `disk` finding says when it will be full.
fn cut(
    snapshot: &ClusterSnapshot,
    site: &str,
    links: &[Inbound<'_>],
    findings: &[Diagnosis],
) -> Option<Diagnosis> {
    let (fullest, report, _) = links.iter().min_by_key(|(_, report, _)| report.store.disk_free_bytes)?;
    // The site was cut off when its last node fell silent. An observer that has restarted knows less of that time.
    let observers = links.chunk_by(|one, other| one.0.node == other.0.node);
    let age_ms = observers.filter_map(|links| links.iter().map(|(.., link)| link.since_ms).min()).max()?;
    if age_ms <= snapshot.criteria.hints_age_ms && !findings.iter().any(|finding| finding.code == Check::Disk)
    {
        return None;
    }
    let hints = count(links.iter().map(|(.., link)| link.hints).sum(), "hint");
    let what = format!(
        "zone {site} has been unreachable for {}: hints and tombstones accumulate on the other disks",
        time(age_ms)
    );
    let finding = Diagnosis::new(Severity::Warning, Check::SiteLag, what, "status -o wide")
        .since(snapshot.now_ms.checked_sub(age_ms))
        .with_evidence(format!(
            "other sites hold {hints} for it, and no tombstone is purged until it returns"
        ))
        .with_evidence(format!(
            "{} has the least free space: {}",
            fullest.name,
            size(report.store.disk_free_bytes)
        ));
    Some(
        finding.advise(
            "bring the link back or enlarge the disks; if the site will not return, see dynamo-sites(7)",
        ),
    )
}
