//! The fields that describe a key with siblings as a whole.

use dynamo_client::merge::{Base, Change, Merge, Reason, Row};
use dynamo_types::key::Value;
use dynamo_types::wire::client::{ClockEntry, Got, Sibling};
use dynamo_types::wire::conflict::Cause;

use crate::args::data_args::KeyLocation;
use crate::command::conflict::graph::replaced;
use crate::command::conflict::read::TracedRead;
use crate::dump::ancestors::AncestorForm;
use crate::prelude::*;
use crate::schema::clock::{ClockEntryForm, disambiguate_incarnations};
use crate::schema::sibling::SiblingForm;

#[derive(Debug, Serialize)]
pub(super) struct SiblingsHead {
    #[serde(flatten)]
    pub(super) location: KeyLocation,
    siblings: usize,
    /// Null if there is no conflict.
    cause: Option<Cause>,
    /// When the conflict arose.
    since: Option<String>,
    context: String,
    replicas: u8,
    pub(super) clock: Vec<ClockEntryForm>,
    /// Each actor's newest write, if that write was replaced or has expired.
    pub(super) replaced: Vec<ClockEntryForm>,
    /// The versions on each replica; null if unknown.
    holdings: Option<Vec<Holding>>,
    /// Owners that did not respond; null if unknown.
    silent: Option<Vec<String>>,
    #[serde(flatten)]
    pub(super) merge: MergeForm,
}

/// The versions on one replica.
#[derive(Debug, Serialize)]
struct Holding {
    node: String,
    /// One-based sibling numbers.
    siblings: Vec<usize>,
    /// The number of versions that another replica knows to be superseded.
    replaced: usize,
}

/// What `conflict resolve` would do.
#[derive(Debug, Default, Serialize)]
pub(super) struct MergeForm {
    ancestors: Vec<AncestorForm>,
    paths: Vec<PathForm>,
    /// The number of undecided paths.
    undecided: usize,
    /// Null if a path is undecided, or the merge deletes the key.
    merged: Option<JsonBytes>,
}

/// One path that a sibling changed. Its values are text, as they were written.
#[derive(Debug, Serialize)]
struct PathForm {
    path: String,
    /// The path for any item, as in `items[*].qty`.
    general: String,
    /// Null if the ancestor lacks the path, or there is none.
    ancestor: Option<JsonBytes>,
    /// The siblings that changed it. Without an ancestor, those that have it.
    changes: Vec<ChangeForm>,
    /// Why it is undecided; null if it merges.
    undecided: Option<&'static str>,
    /// Null if it is removed or undecided.
    merged: Option<JsonBytes>,
}

#[derive(Debug, Serialize)]
struct ChangeForm {
    sibling: usize,
    change: &'static str,
    /// Null if it is removed.
    value: Option<JsonBytes>,
}

impl SiblingsHead {
    pub(super) fn new(map: &ClusterMap, reading: &TracedRead, location: KeyLocation) -> Self {
        let got = &reading.got;
        let form = |entry: &ClockEntry| ClockEntryForm::of(entry, map);
        let is_conflict = got.siblings.len() > 1;
        let holdings = holdings(map, reading);
        let has_responded =
            |owner: &String| holdings.iter().flatten().any(|holding: &Holding| holding.node == *owner);
        let silent = |_| location.owners().iter().filter(|owner| !has_responded(owner)).cloned().collect();
        Self {
            silent: holdings.as_ref().map(silent),
            siblings: got.siblings.len(),
            cause: is_conflict.then(|| Cause::of(got.siblings.iter().map(|sibling| sibling.circumstances))),
            since: since_ms(got).map(format_timestamp),
            context: got.context.to_string(),
            replicas: got.replicas,
            clock: got.clock.iter().map(form).collect(),
            replaced: replaced(got, form),
            holdings,
            location,
            merge: MergeForm::default(),
        }
    }

    /// For a counter, set or map. Its one sibling is synthetic: no write made it, and no replica holds it.
    pub(super) fn without_replicas(self) -> Self {
        Self { holdings: None, silent: None, replaced: Vec::new(), ..self }
    }

    /// Names the zone and incarnation that wrote each sibling.
    pub(super) fn locate_writes(
        &mut self,
        forms: &mut [SiblingForm],
        got: &Got,
        map: &ClusterMap,
        site: Option<&Name>,
    ) {
        if let Some(site) = site {
            for (form, sibling) in forms.iter_mut().zip(&got.siblings) {
                form.zone = sibling.dot.node.and_then(|node| Some(map.members.get(&node)?.zone.to_string()));
            }
            // The read did not ask the owners in other sites.
            let local = || map.members.values().filter(|member| member.zone == *site);
            if let Some(silent) = &mut self.silent {
                silent.retain(|owner| local().any(|member| member.name.as_str() == owner));
            }
        }
        let dots = forms.iter_mut().map(|form| &mut form.dot);
        disambiguate_incarnations(dots.chain(&mut self.clock).chain(&mut self.replaced));
    }

    /// Notes about replicas that lack siblings or did not respond.
    pub(super) fn remarks(&self) -> Vec<String> {
        let all = self.siblings;
        let behind = self.holdings.iter().flatten().filter(|holding| holding.siblings.len() < all);
        let remark = |holding: &Holding| {
            let missing = count((all - holding.siblings.len()) as u64, "sibling");
            let more = match holding.replaced {
                0 => String::new(),
                replaced => format!(", and had {} already superseded", count(replaced as u64, "version")),
            };
            format!("{} was missing {missing}{more}.", holding.node)
        };
        let silent = self.silent.iter().flatten();
        let silent = silent.map(|owner| format!("{owner} did not respond: its versions are not shown."));
        behind.map(remark).chain(silent).collect()
    }
}

/// When the second sibling was written.
pub(super) fn since_ms(got: &Got) -> Option<u64> {
    let mut stamps: Vec<u64> = got.siblings.iter().map(|sibling| sibling.wall_ms).collect();
    stamps.sort_unstable();
    stamps.get(1).copied()
}

fn holdings(map: &ClusterMap, reading: &TracedRead) -> Option<Vec<Holding>> {
    let number_of = |dot: &(u64, u64)| {
        let same = |sibling: &Sibling| (sibling.dot.actor, sibling.dot.counter) == *dot;
        reading.got.siblings.iter().position(same).map(|place| place + 1)
    };
    let holding = |(node, dots): (&NodeId, &Vec<(u64, u64)>)| {
        let siblings: Vec<usize> = dots.iter().filter_map(number_of).collect();
        Holding { node: map.name_of(*node), replaced: dots.len() - siblings.len(), siblings }
    };
    reading.holdings.as_ref().map(|holdings| {
        let mut holdings: Vec<Holding> = holdings.iter().map(holding).collect();
        holdings.sort_by(|one, other| one.node.cmp(&other.node));
        holdings
    })
}

impl MergeForm {
    pub(super) fn new(got: &Got) -> Self {
        let merge = Merge::of(got);
        Self {
            ancestors: AncestorForm::all(&got.ancestors),
            paths: merge.rows().iter().map(|row| PathForm::new(row, got.siblings.len())).collect(),
            undecided: merge.undecided().count(),
            merged: merge.value().ok().flatten().as_ref().map(bytes),
        }
    }
}

impl PathForm {
    fn new(row: &Row, siblings: usize) -> Self {
        let is_unknown = matches!(row.ancestor(), Base::Unknown);
        let change = |index| {
            let change = match row.change(index) {
                Change::Unchanged => return None,
                Change::Removed if is_unknown => return None,
                Change::Added => "added",
                Change::Removed => "removed",
                Change::Changed => "changed",
            };
            Some(ChangeForm { sibling: index + 1, change, value: row.sibling(index).map(bytes) })
        };
        Self {
            path: row.path().to_string(),
            general: row.path().general(),
            ancestor: if let Base::Value(value) = row.ancestor() { Some(bytes(value)) } else { None },
            changes: (0..siblings).filter_map(change).collect(),
            undecided: row.result().err().map(code),
            merged: row.result().ok().flatten().map(bytes),
        }
    }
}

fn code(reason: Reason) -> &'static str {
    match reason {
        Reason::NoAncestor => "no-ancestor",
        Reason::ChangedDifferently => "changed-differently",
        Reason::Number => "number",
        Reason::RemovedAndChanged => "removed-and-changed",
        Reason::UnmatchedItems => "unmatched-items",
    }
}

fn bytes(value: &Value) -> JsonBytes {
    value.as_bytes().into()
}
