//! Converts what the recordings of releases 0.1 to 0.3 hold to current reports.
//!
//! Their lines have a [`Seen`] for each basic request. Release 0.3 added `reports`, in which a node's measurements and
//! the pacing settings arrive apart from the status and the map.

mod status;

use dynamo_types::id::Boot;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::audit::AuditLine;
use dynamo_types::wire::cluster::{ClusterView, RingView};
use dynamo_types::wire::conflict::ConflictsPage;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::hint::HintsView;
use dynamo_types::wire::observed::background::BackgroundSettings;
use dynamo_types::wire::operation::Transfer;
use dynamo_types::wire::protocol::{decode_first, decode_from};
use dynamo_types::wire::protocol_7::complete_cluster_view;
use dynamo_types::wire::repair::{QuarantinePage, RepairStatus};
use dynamo_types::wire::settings::ClusterConfig;
use dynamo_types::wire::status::Whoami;
use dynamo_types::wire::telemetry::Page;
use dynamo_types::wire::{Never, NotAMessage, Protocol};
use serde::Deserialize;

pub(super) use status::Measurements;
use status::NodeStatus;

/// The index of the retired [`Report`] that holds the pacing settings.
const TUNING: u8 = 0;

/// A response in protocols 1 to 3. The dashboard never asked for plans.
#[derive(Debug, Deserialize)]
enum Seen {
    Whoami(Whoami),
    Map(Box<ClusterMap>),
    Status(Box<NodeStatus>),
    Cluster(Box<ClusterView>),
    Ring(Box<RingView>),
    Plan(Never),
    Proposals(Never),
    Transfers(Vec<Transfer>),
    Telemetry(Box<Page>),
    Audit(Vec<AuditLine>),
    Conflicts(Box<ConflictsPage>),
    Repair(Box<RepairStatus>),
    Quarantine(Box<QuarantinePage>),
    Hints(Box<HintsView>),
}

/// Decodes the `seen` field of a line.
pub(super) fn decode_seen(protocol: Protocol, bytes: &[u8]) -> Result<Report, NotAMessage> {
    Ok(match decode_from(protocol, "answer", bytes)? {
        Seen::Whoami(whoami) => Report::Whoami(whoami),
        Seen::Map(map) => Report::Map(map),
        Seen::Status(status) => Report::Status(Box::new(status.into_report())),
        Seen::Cluster(mut view) => {
            complete_cluster_view(&mut view);
            Report::Cluster(view)
        }
        Seen::Ring(ring) => Report::Ring(ring),
        Seen::Plan(never) | Seen::Proposals(never) => match never {},
        Seen::Transfers(transfers) => Report::Transfers(transfers),
        Seen::Telemetry(page) => Report::Telemetry(page),
        Seen::Audit(lines) => Report::Audit(lines),
        Seen::Conflicts(page) => Report::Conflicts(page),
        Seen::Repair(repair) => Report::Repair(repair),
        Seen::Quarantine(page) => Report::Quarantine(page),
        Seen::Hints(hints) => Report::Hints(hints),
    })
}

/// Decodes the `reports` field of a line. It is a `Vec<Report>`, except that it may hold the retired [`TUNING`].
pub(super) fn decode_reports(protocol: Protocol, bytes: &[u8]) -> Result<Vec<Report>, NotAMessage> {
    const WHAT: &str = "reports";
    let (count, mut unread) = decode_first::<u64>(protocol, WHAT, bytes)?;
    let mut reports = Vec::new();
    for _ in 0..count {
        let (report, rest) = if let [TUNING, tuning @ ..] = unread {
            let (background, rest) = decode_first::<BackgroundSettings>(protocol, WHAT, tuning)?;
            let mut config = ClusterConfig::default();
            config.background = Some(background);
            (Report::Settings(config), rest)
        } else {
            decode_first(protocol, WHAT, unread)?
        };
        reports.push(report);
        unread = rest;
    }
    if unread.is_empty() {
        Ok(reports)
    } else {
        Err(NotAMessage::Trailing { what: WHAT, bytes: unread.len() })
    }
}

/// The boot number of a start note that has no field for it. Releases 0.1 and 0.2 use the second wording. Such notes
/// are also in the audit logs of upgraded nodes.
pub(crate) fn parse_boot(what: &str) -> Option<Boot> {
    let rest = what.strip_prefix("node started (boot ").or(what.strip_prefix("the node starts for the "))?;
    rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok().map(Boot)
}

#[cfg(test)]
mod tests;
