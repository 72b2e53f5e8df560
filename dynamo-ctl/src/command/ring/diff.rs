//! `ring diff`: what changed between two versions of the ring.

use crate::command::ring::past::{self, Lists};
use crate::members::name_of;
use crate::prelude::*;
use crate::staging::diff::{Reassignment, document as changed_document};

/// Show the partitions reassigned between two ring versions.
///
/// With no version, shows the latest change. With one, compares that version with the current ring. With two,
/// compares the first with the second. During a rebalance, the target ring counts as current. `ring history`
/// lists the versions.
#[derive(Debug, Args)]
pub(super) struct RingDiff {
    /// The version to compare from.
    #[arg(value_name = "VERSION")]
    from: Option<u64>,
    /// The version to compare to [default: current].
    #[arg(value_name = "VERSION")]
    to: Option<u64>,
}

impl Subcommand for RingDiff {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] =
        &["dynamo-ctl ring diff", "dynamo-ctl ring diff 4", "dynamo-ctl ring diff 4 9 -o csv"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let view = &members.view;
        let ring = members.ring().await?;
        let label = |version: u64| format!("ring version {version}");
        let (from, from_label) = if let Some(version) = self.from {
            (version, label(version))
        } else {
            let newest = past::newest_change(view)?;
            (newest.saturating_sub(1), format!("before {}", label(newest)))
        };
        let to = self.to.unwrap_or(view.ring_version);
        let items = compare(view, &past::at(view, &ring, from)?, &past::at(view, &ring, to)?);
        app.output.document(&changed_document(from_label, label(to), items))?;
        Ok(Exit::Ok)
    }
}

fn compare(view: &ClusterView, from: &Lists, to: &Lists) -> Vec<Reassignment> {
    let named = |nodes: &[_]| nodes.iter().map(|node| name_of(view, *node)).collect();
    let differing = from.iter().zip(to).zip(0..).filter(|((before, after), _)| before != after);
    differing
        .map(|((before, after), partition)| Reassignment {
            partition,
            before: named(before),
            after: named(after),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample::{ring, view};

    #[test]
    fn only_reassigned_partitions_are_shown() {
        let view = view();
        let rings = [1, 3].map(|version| past::at(&view, &ring(), version).unwrap());
        let changed = compare(&view, &rings[0], &rings[1]);
        assert_eq!(changed.iter().map(|one| one.partition).collect::<Vec<_>>(), [0, 1]);
        assert_eq!(changed[1].after, ["node-1", "node-2", "node-4"]);
        assert_eq!(compare(&view, &rings[1], &rings[1]), []);
    }
}
