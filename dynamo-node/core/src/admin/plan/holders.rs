//! Decides whether the members that are gone are enough to have made a write quorum (rule P24).

use std::collections::BTreeSet;

use dynamo_types::id::{Name, NodeId};

/// Whether a member can be relied on for the writes that it has acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// It is up, and has lost no data.
    Intact,
    /// It does not respond, so it may never return.
    Unreachable,
    /// It has lost data, and has not heard from every other member since.
    Rebuilding,
    /// It is being given up.
    Lost,
}

/// A member that may have acknowledged writes. The members of a site that is being added have not.
#[derive(Debug, Clone, Copy)]
pub(super) struct Holder<'a> {
    pub(super) node: NodeId,
    /// `None` without local quorums.
    pub(super) site: Option<&'a Name>,
    pub(super) standing: Standing,
}

/// The members that may have had every copy of an acknowledged write. Empty if giving up the lost ones loses none.
///
/// Any member can take a write of its site, as an owner, a fallback or a joiner, so any W of them suffice. Other sites
/// do not count, since the write may not have reached them. `write_quorum` is the lowest W of any bucket or partition.
///
/// `dismissed` are the joiners that were dismissed while they were down. Their sites are unknown, so they count in each.
pub(super) fn sole_holders(
    members: &[Holder<'_>],
    dismissed: &BTreeSet<NodeId>,
    write_quorum: u8,
) -> BTreeSet<NodeId> {
    let lost = members.iter().filter(|member| member.standing == Standing::Lost);
    let sites: BTreeSet<Option<&Name>> = lost.map(|member| member.site).collect();
    let mut holders = BTreeSet::new();
    for site in sites {
        let local = || members.iter().filter(|member| member.site == site);
        let gone = || local().filter(|member| member.standing != Standing::Intact);
        if gone().count() + dismissed.len() >= local().count().min(write_quorum.into()) {
            holders.extend(gone().map(|member| member.node));
            holders.extend(dismissed);
        }
    }
    holders
}

#[cfg(test)]
mod tests {
    use super::Standing::{Intact, Lost, Rebuilding, Unreachable};
    use super::*;

    fn holders(members: &[(&str, Standing)], write_quorum: u8) -> Vec<u64> {
        let sites: Vec<Name> = members.iter().map(|(site, _)| site.parse().unwrap()).collect();
        let members = (1..).zip(members).zip(&sites);
        let members: Vec<Holder<'_>> = members
            .map(|((node, &(_, standing)), site)| Holder { node: NodeId(node), site: Some(site), standing })
            .collect();
        sole_holders(&members, &BTreeSet::new(), write_quorum).into_iter().map(|node| node.0).collect()
    }

    #[test]
    fn one_lost_member_loses_nothing_unless_it_was_a_quorum() {
        let members = [("a", Lost), ("a", Intact), ("a", Intact)];
        assert_eq!(holders(&members, 2), [0; 0]);
        assert_eq!(holders(&members, 1), [1]);
    }

    #[test]
    fn members_that_are_down_or_rebuilding_count_beside_a_lost_one() {
        assert_eq!(holders(&[("a", Lost), ("a", Intact), ("a", Rebuilding)], 2), [1, 3]);
        assert_eq!(holders(&[("a", Lost), ("a", Unreachable), ("a", Intact)], 2), [1, 2]);
        assert_eq!(holders(&[("a", Unreachable), ("a", Rebuilding), ("a", Intact)], 2), [0; 0]);
    }

    #[test]
    fn each_site_counts_by_itself() {
        assert_eq!(holders(&[("a", Lost), ("a", Intact), ("b", Lost), ("b", Intact)], 2), [0; 0]);
        assert_eq!(holders(&[("a", Intact), ("a", Intact), ("b", Lost), ("b", Lost)], 2), [3, 4]);
    }
}
