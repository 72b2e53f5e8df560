//! Lists the partitions whose owners change.

use std::collections::BTreeMap;

use crate::prelude::*;
use crate::schema::plan::PlanForm;

/// Labels of the two rings being compared.
#[derive(Debug, Serialize)]
pub(crate) struct DiffHead {
    from: String,
    to: String,
}

/// A partition whose replica list changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Reassignment {
    pub(crate) partition: u32,
    /// The old owners, in preference order.
    pub(crate) before: Vec<String>,
    /// The new owners, in preference order.
    pub(crate) after: Vec<String>,
}

/// Builds the output document for a list of reassigned partitions.
pub(crate) fn document(
    from: String,
    to: String,
    items: Vec<Reassignment>,
) -> Document<DiffHead, Reassignment> {
    let changed = count(items.len() as u64, "partition");
    let lines = vec![format!("from {from} to {to}: {changed} reassigned")];
    Document { kind: "ring-diff", head: DiffHead { from, to }, lines, items }
}

fn label(plan: &PlanForm) -> String {
    plan.plan.as_ref().map_or_else(|| "a plan without an id".to_owned(), |id| format!("plan {id}"))
}

pub(crate) fn moves(plan: &PlanForm) -> (String, String, Vec<Reassignment>) {
    let moves = plan.moves.iter().map(|step| Reassignment {
        partition: step.partition,
        before: step.before.clone(),
        after: step.after.clone(),
    });
    (format!("ring version {}", plan.base_ring_version), label(plan), moves.collect())
}

/// Compares the results of two plans with the same base ring.
pub(crate) fn between(
    first: &PlanForm,
    second: &PlanForm,
) -> Result<(String, String, Vec<Reassignment>), Problem> {
    if (&first.cluster, first.base_ring_version) != (&second.cluster, second.base_ring_version) {
        return Err(Problem::new(Exit::Conflict, "other-base", "the plans are based on different rings")
            .because(format!(
                "ring version {} of {}, and {} of {}",
                first.base_ring_version, first.cluster, second.base_ring_version, second.cluster
            )));
    }
    let (_, from, first) = moves(first);
    let (_, to, second) = moves(second);
    let mut ends: BTreeMap<u32, Reassignment> = BTreeMap::new();
    for Reassignment { partition, before, after } in first {
        // Unless the second plan also moves this partition, it keeps the owners of the base ring.
        ends.insert(partition, Reassignment { partition, before: after, after: before });
    }
    for step in second {
        ends.entry(step.partition).and_modify(|end| end.after.clone_from(&step.after)).or_insert(step);
    }
    Ok((from, to, ends.into_values().filter(|end| end.before != end.after).collect()))
}

impl Reassignment {
    /// The owners, with a mark on each that the other list lacks.
    fn marked(owners: &[String], other: &[String], mark: char) -> Cell {
        let marked =
            |name: &String| if other.contains(name) { name.clone() } else { format!("{mark}{name}") };
        cell(owners.iter().map(marked).collect::<Vec<_>>().join(" "))
    }
}

impl Item for Reassignment {
    const KIND: &str = "partition";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("PARTITION", |row| cell(row.partition)),
        Column::new("BEFORE", |row| Self::marked(&row.before, &row.after, '-')),
        Column::new("AFTER", |row| Self::marked(&row.after, &row.before, '+')),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::plan::{MoveForm, PlanFile};
    use crate::schema::sample;

    fn plan(steps: &[(u32, &str)]) -> PlanForm {
        let names = |text: &str| text.split(' ').map(str::to_owned).collect();
        let moves = steps.iter().map(|(partition, after)| MoveForm {
            partition: *partition,
            before: names("a b c"),
            after: names(after),
        });
        PlanForm { moves: moves.collect(), ..PlanFile::new(&sample::plan(), 8, 3).plan }
    }

    fn ends(first: &PlanForm, second: &PlanForm) -> Vec<(u32, String, String)> {
        let (.., changed) = between(first, second).unwrap();
        changed.into_iter().map(|one| (one.partition, one.before.join(" "), one.after.join(" "))).collect()
    }

    #[test]
    fn the_diff_compares_resulting_rings() {
        let first = plan(&[(1, "a b d"), (2, "a b d"), (3, "a b d")]);
        let second = plan(&[(2, "a b d"), (3, "d b c"), (4, "a d c")]);
        let text = |text: &str| text.to_owned();
        assert_eq!(
            ends(&first, &second),
            [
                (1, text("a b d"), text("a b c")),
                (3, text("a b d"), text("d b c")),
                (4, text("a b c"), text("a d c")),
            ]
        );
        let later = PlanForm { base_ring_version: 9, ..plan(&[]) };
        assert_eq!(between(&first, &later).unwrap_err().exit.code(), 5);
    }

    #[test]
    fn added_and_removed_owners_are_marked() {
        let (.., changed) = moves(&plan(&[(1, "a d c")]));
        let cells: Vec<String> = changed[0].cells(false).into_iter().map(|cell| cell.text).collect();
        assert_eq!(cells, ["1", "a -b c", "a +d c"]);
    }
}
