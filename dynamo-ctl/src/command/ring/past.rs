//! Reconstructs an earlier ring by undoing the changes in its history.

use dynamo_types::wire::cluster::RingView;

use crate::prelude::*;

/// The most ring changes that nodes retain. A shorter history is therefore complete.
const HISTORY_MAX: usize = 32;

/// Replica lists by partition.
pub(super) type Lists = Vec<Vec<NodeId>>;

/// The current ring, with moving partitions at their target owners.
pub(super) fn present(ring: &RingView) -> Lists {
    let lists = ring.partitions.iter().map(|partition| partition.next.as_ref().unwrap_or(&partition.owners));
    lists.cloned().collect()
}

/// The ring version at which the latest change started.
pub(super) fn newest_change(view: &ClusterView) -> Result<u64, Problem> {
    let newest = view.history.iter().find(|change| change.operation.is_some());
    newest
        .map(|change| change.ring_version)
        .ok_or_else(|| no_such_ring("the history contains no ring changes"))
}

/// Reconstructs the ring as of `version`, with every change up to it fully applied.
pub(super) fn at(view: &ClusterView, ring: &RingView, version: u64) -> Result<Lists, Problem> {
    if version == 0 || version > view.ring_version {
        return Err(no_such_ring(format!("ring version {version} does not exist"))
            .because(format!("the current ring version is {}", view.ring_version))
            .with_hint("run `dynamo-ctl ring history` to list the versions"));
    }
    let oldest = view.history.last().map_or(0, |oldest| oldest.ring_version);
    if view.history.len() >= HISTORY_MAX && version + 1 < oldest {
        return Err(discarded(version, oldest));
    }
    let mut lists = present(ring);
    for change in view.history.iter().take_while(|change| change.ring_version > version) {
        if change.before.is_empty() && change.replicas_moved > 0 {
            return Err(discarded(version, change.ring_version));
        }
        for (partition, before) in &change.before {
            if let Some(list) = lists.get_mut(partition.0 as usize) {
                list.clone_from(before);
            }
        }
    }
    Ok(lists)
}

fn discarded(version: u64, change: u64) -> Problem {
    no_such_ring(format!("ring version {version} is no longer in the history"))
        .because(format!("history before version {change} has been discarded"))
}

fn no_such_ring(error: impl Into<String>) -> Problem {
    Problem::new(Exit::NotFound, "no-such-ring", error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample::{ring, view};

    #[test]
    fn an_older_ring_is_rebuilt_from_what_changed_since() {
        let view = view();
        let ring = ring();
        let nodes = |numbers: &[u64]| numbers.iter().copied().map(NodeId).collect::<Vec<_>>();
        let now = at(&view, &ring, 3).unwrap();
        assert_eq!((&now[0], &now[1], &now[2]), (&nodes(&[1, 2, 4]), &nodes(&[1, 2, 4]), &nodes(&[1, 2, 3])));
        assert!(at(&view, &ring, 1).unwrap().iter().all(|list| *list == nodes(&[1, 2, 3])));
        assert_eq!(at(&view, &ring, 2), at(&view, &ring, 1), "a ring stays until it is changed");
        assert_eq!(newest_change(&view), Ok(3));
    }

    #[test]
    fn unknown_and_discarded_versions_are_errors() {
        let mut view = view();
        for version in [0, 4] {
            assert_eq!(at(&view, &ring(), version).unwrap_err().exit.code(), 4);
        }
        view.history[0].before.clear();
        let discarded = at(&view, &ring(), 1).unwrap_err();
        assert!(discarded.error.contains("no longer in the history"), "{discarded}");
        view.history.truncate(1);
        view.history[0].ring_version = 100;
        view.ring_version = 100;
        let full = vec![view.history[0].clone(); HISTORY_MAX];
        let long_ago = at(&ClusterView { history: full, ..view.clone() }, &ring(), 98).unwrap_err();
        assert!(long_ago.error.contains("no longer in the history"), "{long_ago}");
        view.history.clear();
        assert_eq!(newest_change(&view).unwrap_err().exit.code(), 4);
    }
}
