//! `ring owners`: shows a key's preference list.

use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::cluster::{PartitionView, Phase, RingView};
use dynamo_types::wire::status::Liveness;

use crate::args::data_args::Place;
use crate::cluster::buckets::unknown_bucket;
use crate::members::name_of;
use crate::output::Format;
use crate::prelude::*;
use crate::schema::node::NodeForm;

/// Show a key's token, partition, owners and fallbacks.
///
/// The key need not exist. Owners are listed in order. While the partition moves, its next owners are shown too.
#[derive(Debug, Args)]
pub(super) struct RingOwners {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    #[command(flatten)]
    place: Place,
}

impl Subcommand for RingOwners {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] =
        &["dynamo-ctl ring owners cart:42", "dynamo-ctl ring owners cart:42 --bucket carts -o name"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.place.key(&self.key)?;
        let members = Members::find(app).await?;
        let map = members.map().await?;
        let ring = members.ring().await?;
        let mut document = self.document(&key, &map, &members.view, &ring)?;
        if app.output.format() == Format::Name {
            // `-o name` shows no roles, so list only the owners.
            document.items.retain(|line| line.role == Role::Owner);
        }
        app.output.document(&document)?;
        Ok(Exit::Ok)
    }
}

impl RingOwners {
    fn document(
        &self,
        key: &Key,
        map: &ClusterMap,
        view: &ClusterView,
        ring: &RingView,
    ) -> Result<Document<OwnersHead, OwnerRow>, Problem> {
        let bucket = &self.place.bucket;
        let (id, _) = map.bucket_named(bucket).ok_or_else(|| unknown_bucket(map, bucket))?;
        let token = Token::of(id, key);
        let partition = map.partitions.of(token);
        let at_rest = PartitionView { owners: map.owners(partition).to_vec(), next: None, phase: Phase::Old };
        let here = ring.partitions.get(partition.0 as usize).unwrap_or(&at_rest);
        let head = OwnersHead {
            bucket: bucket.to_string(),
            key: key.as_bytes().into(),
            token: token.to_string(),
            partition: partition.0,
            phase: here.phase,
        };
        let lines = vec![format!("token {token}  partition {partition}  {}", describe(here))];
        let items = preference_list(partition, here, ring)
            .into_iter()
            .map(|place| OwnerRow::new(place, view))
            .collect();
        Ok(Document { kind: "owners", head, lines, items })
    }
}

fn describe(partition: &PartitionView) -> &'static str {
    match (partition.phase, &partition.next) {
        (Phase::Old, None) => "not moving",
        (Phase::Old, Some(_)) => "queued to move",
        (Phase::Joint, _) => "moving: streaming to the new owners, served by the old ones",
        (Phase::Handover, _) => "moving: served by the new owners, old copies not yet deleted",
    }
}

/// A node's role for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Role {
    Owner,
    Next,
    Fallback,
}

/// The preference list: current owners, incoming owners, then the next distinct nodes clockwise (Dynamo
/// §4.6).
fn preference_list(id: PartitionId, here: &PartitionView, ring: &RingView) -> Vec<(Role, NodeId)> {
    let from = (id.0 as usize).min(ring.partitions.len());
    let (before, after) = ring.partitions.split_at(from);
    let clockwise = after.iter().chain(before).flat_map(|partition| &partition.owners);
    let mut preference_list: Vec<(Role, NodeId)> = Vec::new();
    let owners = here.owners.iter().map(|node| (Role::Owner, *node));
    let next = here.next.iter().flatten().map(|node| (Role::Next, *node));
    for place in owners.chain(next).chain(clockwise.map(|node| (Role::Fallback, *node))) {
        if preference_list.iter().all(|(_, known)| *known != place.1) {
            preference_list.push(place);
        }
    }
    preference_list
}

/// The key's position on the ring.
#[derive(Debug, Serialize)]
struct OwnersHead {
    bucket: String,
    key: JsonBytes,
    token: String,
    partition: u32,
    phase: Phase,
}

/// One node of the preference list.
#[derive(Debug, Serialize)]
struct OwnerRow {
    name: String,
    id: String,
    role: Role,
    zone: Option<String>,
    address: Option<String>,
    /// Null if unknown.
    liveness: Option<Liveness>,
    #[serde(skip)]
    seen: Cell,
}

impl OwnerRow {
    fn new((role, id): (Role, NodeId), view: &ClusterView) -> Self {
        let node = view.nodes.iter().find(|node| node.node == id);
        let form = node.map(|node| NodeForm::new(node, view));
        Self {
            name: name_of(view, id),
            id: id.to_string(),
            role,
            zone: form.as_ref().and_then(|form| form.zone.clone()),
            address: form.as_ref().and_then(|form| form.address.clone()),
            liveness: form.as_ref().and_then(|form| form.liveness),
            seen: form.map_or_else(|| cell("unknown").warning(), |form| form.seen()),
        }
    }
}

impl Item for OwnerRow {
    const KIND: &str = "node";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.name)),
        Column::new("ROLE", |row| match row.role {
            Role::Owner => cell("owner"),
            Role::Next => cell("next owner"),
            Role::Fallback => cell("fallback"),
        }),
        Column::new("SEEN", |row| row.seen.clone()),
        Column::new("ZONE", |row| or_dash(row.zone.as_ref())),
        Column::new("ADDRESS", |row| or_dash(row.address.as_ref())),
        Column::wide("ID", |row| cell(&row.id)),
    ];
}

#[cfg(test)]
mod tests {
    use super::Role::{Fallback, Next, Owner};
    use super::*;
    use crate::schema::sample::ring;

    #[test]
    fn owners_precede_next_owners_and_fallbacks() {
        let ring = ring();
        let of = |number: u32| {
            let here = &ring.partitions[number as usize];
            let preference_list = preference_list(PartitionId(number), here, &ring);
            preference_list.into_iter().map(|(role, node)| (role, node.0)).collect::<Vec<_>>()
        };
        assert_eq!(of(1), [(Owner, 1), (Owner, 2), (Owner, 3), (Next, 4)]);
        assert_eq!(of(2), [(Owner, 1), (Owner, 2), (Owner, 3), (Fallback, 4)], "beyond the end of the ring");
        assert_eq!(of(0), [(Owner, 1), (Owner, 2), (Owner, 4), (Fallback, 3)]);
    }
}
