//! Findings about links that work only in part: MTU black holes, congestion and packet loss.

use std::cmp::Reverse;

use dynamo_types::wire::node::PeerLink;

use super::measured_link::{Link, distinct_pairs, is_black_hole};
use crate::findings::rules::reaches;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::{SHOWN_MAX, abbreviate, ms};

const LINKS_SHOWN: usize = 4;

/// A shorter queue is an ordinary burst.
const CONGESTED_DELAY_US_MIN: u64 = 250_000;

pub(in crate::findings::rules) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    findings.extend(black_hole(snapshot));
    findings.extend(congestion(snapshot));
    findings.extend(loss(snapshot));
}

/// One finding for all these links. It is about a node if that is an end of each.
fn finding(check: Check, links: &[Link<'_>], what: impl Fn(String) -> String) -> Option<Diagnosis> {
    let first = links.first()?;
    let pairs = distinct_pairs(links);
    let common = [first.from, first.to]
        .into_iter()
        .find(|node| pairs.len() > 1 && links.iter().all(|link| link.touches(node)));
    let ends = match common {
        Some(node) => format!("{} and {} of its peers", node.name, pairs.len()),
        None if pairs.len() == 1 => first.to_string(),
        None => format!("{} pairs of nodes", pairs.len()),
    };
    let shown =
        links.iter().filter(|link| pairs.iter().take(SHOWN_MAX).any(|pair| *pair == link.to_string()));
    let finding = Diagnosis::new(
        Severity::Warning,
        check,
        what(ends),
        format!("node show {}", common.unwrap_or(first.from).name),
    )
    .involving(shown.flat_map(Link::ends))
    .with_all_evidence((pairs.len() > 1).then(|| format!("links: {}", abbreviate(&pairs))));
    Some(Diagnosis { node: common.map(|node| node.name.to_string()), ..finding })
}

fn black_hole(snapshot: &ClusterSnapshot) -> Option<Diagnosis> {
    let links = snapshot.links_where(PeerLink::is_mtu_black_hole);
    let first = links.first()?;
    let what = |ends| format!("MTU black hole between {ends}: small packets pass, large ones are dropped");
    let ping = first.to.background.address.map(|address| format!("ping -c 3 -M do -s 1200 {}", address.ip()));
    let finding = finding(Check::MtuBlackHole, &links, what)?
        .with_evidence("small probes are answered, but not those of 1,200 bytes, which QUIC requires")
        .advise("raise the MTU of every interface and tunnel on the path to at least 1,280");
    Some(finding.with_host_command(snapshot, first.from, |_| ping))
}

/// A delay that has ended is not reported, although its seconds still count.
fn is_congested(snapshot: &ClusterSnapshot, link: &PeerLink) -> bool {
    link.queue.is_some_and(|queue| {
        queue.full_seconds > 0
            && queue.full_seconds.saturating_mul(1000) >= snapshot.criteria.congested_for_ms
            && queue.delay_us >= CONGESTED_DELAY_US_MIN
    })
}

fn congestion(snapshot: &ClusterSnapshot) -> Option<Diagnosis> {
    let mut links = snapshot.links_where(|link| is_congested(snapshot, link));
    links.retain(|link| !is_black_hole(link.from, link.to));
    let queue = |link: &Link<'_>| link.state.queue.unwrap_or_default();
    let delay = |link: &Link<'_>| ms(u32::try_from(queue(link).delay_us).unwrap_or(u32::MAX));
    links.sort_by_key(|link| Reverse(queue(link).delay_us));
    let worst = delay(links.first()?);
    let lines = links.iter().take(LINKS_SHOWN).map(|link| {
        let Link { from, to, state } = link;
        let full = queue(link).full_seconds;
        let rate = state.sent_bytes_per_second / 1_000;
        let loss = state.recent.percent();
        format!("{} to {}: full for {full} of 30s, at {rate} kB/s and {loss:.1}% loss", from.name, to.name)
    });
    let what = |ends| format!("congested link between {ends}: writes queue for {worst}");
    Some(
        finding(Check::CongestedLink, &links, what)?
            .with_all_evidence(lines)
            .involving(links.iter().take(LINKS_SHOWN).flat_map(Link::ends))
            .advise("writes become hints, or are refused as busy; write less or add bandwidth"),
    )
}

fn loss(snapshot: &ClusterSnapshot) -> Option<Diagnosis> {
    let criteria = &snapshot.criteria;
    let is_lossy = |link: &PeerLink| {
        let recent = link.recent;
        recent.lost > 0
            && !is_congested(snapshot, link)
            && recent.lossy_seconds.saturating_mul(1000) >= criteria.packet_loss_for_ms
            && reaches(recent.lost, recent.sent, criteria.packet_loss_permille)
    };
    let mut links = snapshot.links_where(is_lossy);
    links.retain(|link| !is_black_hole(link.from, link.to));
    links.sort_by(|one, other| other.state.recent.percent().total_cmp(&one.state.recent.percent()));
    let percent = links.first()?.state.recent.percent();
    let lines = links.iter().take(LINKS_SHOWN).map(|Link { from, to, state }| {
        let rtt = state.rtt_us.and_then(|us| u32::try_from(us).ok());
        let rtt = rtt.map_or_else(String::new, |us| format!(", round trip {}", ms(us)));
        let lost = state.recent.lost;
        let sent = state.recent.sent;
        let seconds = state.recent.seconds;
        format!("{} to {}: {lost} of {sent} packets lost in {seconds}s{rtt}", from.name, to.name)
    });
    let finding =
        finding(Check::LossyLink, &links, |ends| format!("{percent:.0}% packet loss between {ends}"))?;
    Some(
        finding
            .with_all_evidence(lines)
            .involving(links.iter().take(LINKS_SHOWN).flat_map(Link::ends))
            .advise(
                "check interfaces and switches for errors, and that net.core.rmem_max is at least 8388608",
            ),
    )
}
