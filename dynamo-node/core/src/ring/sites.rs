//! Placement with local quorums (rule P20): each site has a ring of its own, and their lists are concatenated.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::{Name, NodeId};
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;

use super::Ring;
use super::placement::{Candidate, NoPlacement, ideal_millireplicas, place};

/// The members of each site, in the order of the zones' names. Without local quorums there is one site.
#[derive(Debug)]
pub struct Sites(Vec<Vec<Candidate>>);

impl Sites {
    pub fn of(candidates: Vec<Candidate>, local_quorums: bool) -> Self {
        let mut sites = BTreeMap::<Option<Name>, Vec<Candidate>>::new();
        for candidate in candidates {
            sites.entry(local_quorums.then(|| candidate.zone.clone())).or_default().push(candidate);
        }
        Self(sites.into_values().collect())
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = &[Candidate]> {
        self.0.iter().map(Vec::as_slice)
    }

    /// Checks that several sites can each have `n` replicas.
    pub(crate) fn check(&self, n: u8) -> Result<(), NoPlacement> {
        let sites = self.0.len();
        match self.iter().find(|site| sites > 1 && site.len() < usize::from(n)) {
            Some(site @ [Candidate { zone, .. }, ..]) => {
                Err(NoPlacement::SmallSite { zone: zone.clone(), n, nodes: site.len() })
            }
            _ if sites * usize::from(n) > usize::from(Quorum::N_MAX) => {
                Err(NoPlacement::TooManySites { n, sites })
            }
            _ => Ok(()),
        }
    }

    /// Creates the initial ring, with `n` replicas in each site.
    pub fn place(&self, partitions: Partitions, n: u8) -> Result<Ring, NoPlacement> {
        self.check(n)?;
        self.iter().try_fold(Ring::default(), |ring, site| Ok(ring.concat(&place(site, partitions, n)?)))
    }

    /// Each member's ideal share, in thousandths of a replica. A site that cannot form a ring is left out.
    pub(crate) fn ideal_millireplicas(&self, ring: &Ring, n: u8) -> BTreeMap<NodeId, u64> {
        self.iter().flat_map(|site| ideal_millireplicas(ring, site, n).unwrap_or_default()).collect()
    }
}

impl Ring {
    /// The lists with only these owners.
    pub(crate) fn restricted_to(&self, nodes: &BTreeSet<NodeId>) -> Self {
        let part = |list: &Vec<NodeId>| list.iter().copied().filter(|node| nodes.contains(node)).collect();
        Self::new(self.lists().iter().map(part).collect())
    }

    /// Appends another site's owners to each list.
    pub(crate) fn concat(self, site: &Self) -> Self {
        let mut lists = self.lists;
        lists.resize(site.lists.len(), Vec::new());
        lists.iter_mut().zip(&site.lists).for_each(|(list, owners)| list.extend(owners));
        Self::new(lists)
    }
}
