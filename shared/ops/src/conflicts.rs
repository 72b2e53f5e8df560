//! Merges the nodes' conflict indexes: each key with siblings once, in token order, with the nodes that
//! report it.
//!
//! Each node reports only its own replicas, and disagreements are passed on unchanged. Nodes that fail
//! partway are listed at the end. The caller decides whether enough nodes responded.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::ClientError;
use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use dynamo_types::wire::conflict::{
    CONFLICTS_PAGE_MAX, Conflict, ConflictNote, ConflictsAsked, ConflictsPage,
};
use dynamo_types::wire::control::Query;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::status::Observer;

/// A key with siblings, merged from the nodes' reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownConflict {
    /// The key's position on the ring.
    pub token: Token,
    /// The key's bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// The report with the most siblings. Ties go to the one with the newest sibling.
    pub note: ConflictNote,
    /// Each node's report, with the node's index in the list of queried nodes.
    pub known: Vec<(usize, ConflictNote)>,
}

/// The outcome of listing one node's conflicts.
#[derive(Debug)]
pub struct NodeConflicts {
    /// The node's address.
    pub address: SocketAddr,
    /// The number of partitions that the node has not repaired since it started, in which it may miss
    /// conflicts. An error if its listing is incomplete.
    pub uncompared: Result<u32, ClientError>,
}

/// A stream of keys with siblings. Dropping it cancels the outstanding requests.
#[derive(Debug)]
pub struct ConflictStream {
    nodes: Vec<Node>,
    // Aborts the tasks on drop.
    _tasks: JoinSet<()>,
}

#[derive(Debug)]
struct Node {
    address: SocketAddr,
    pages: mpsc::Receiver<Result<ConflictsPage, ClientError>>,
    page: VecDeque<(Token, Conflict)>,
    uncompared: Result<u32, ClientError>,
}

impl Observer {
    /// Streams the matching keys from the conflict indexes of `nodes`, which are paged concurrently.
    ///
    /// Every node starts at `query.after`, and `query.limit` is the page size. A node's timeout applies to each page.
    pub fn conflicts_of_each(
        &self,
        nodes: &[(SocketAddr, Duration)],
        query: &ConflictsAsked,
    ) -> ConflictStream {
        let mut tasks = JoinSet::new();
        let limit = query.limit.clamp(1, CONFLICTS_PAGE_MAX);
        let nodes = nodes
            .iter()
            .map(|&(address, timeout)| {
                // Prefetch one page.
                let (sender, pages) = mpsc::channel(1);
                let query = ConflictsAsked { limit, ..query.clone() };
                tasks.spawn(fetch_pages(self.clone().with_timeout(timeout), address, query, sender));
                Node { address, pages, page: VecDeque::new(), uncompared: Ok(0) }
            })
            .collect();
        ConflictStream { nodes, _tasks: tasks }
    }
}

async fn fetch_pages(
    observer: Observer,
    address: SocketAddr,
    mut query: ConflictsAsked,
    pages: mpsc::Sender<Result<ConflictsPage, ClientError>>,
) {
    loop {
        let page = observer.fetch::<ConflictsPage>(address, &Query::Conflicts(query.clone())).await;
        // Stop if the cursor does not advance, or this would loop forever.
        let next = page.as_ref().ok().and_then(|page| advanced(page, query.after.as_ref()));
        if pages.send(page).await.is_err() || next.is_none() {
            return;
        }
        query.after = next;
    }
}

fn advanced(page: &ConflictsPage, before: Option<&(BucketId, Key)>) -> Option<(BucketId, Key)> {
    let sort_key = |(bucket, key): &(BucketId, Key)| (page.token_of(*bucket, key), *bucket, key.clone());
    page.next.clone().filter(|next| before.is_none_or(|before| sort_key(next) > sort_key(before)))
}

impl ConflictStream {
    /// Returns the next key in token order, or `None` at the end.
    pub async fn next(&mut self) -> Option<KnownConflict> {
        for node in &mut self.nodes {
            node.fill().await;
        }
        let heads = self.nodes.iter().filter_map(|node| node.page.front());
        let (token, first) = heads.min_by(|one, other| sort_key(one).cmp(&sort_key(other)))?;
        let Conflict { bucket, key, note } = first.clone();
        let mut next = KnownConflict { token: *token, bucket, key, note, known: Vec::new() };
        for (number, node) in self.nodes.iter_mut().enumerate() {
            let is_same =
                |head: &mut (Token, Conflict)| sort_key(head) == (next.token, next.bucket, &next.key);
            if let Some((_, Conflict { note, .. })) = node.page.pop_front_if(is_same) {
                next.known.push((number, note));
                next.note = more_complete(next.note, note);
            }
        }
        Some(next)
    }

    /// Ends the stream and returns each node's outcome, in input order.
    pub fn end(self) -> Vec<NodeConflicts> {
        self.nodes
            .into_iter()
            .map(|Node { address, uncompared, .. }| NodeConflicts { address, uncompared })
            .collect()
    }
}

/// Picks the note with more siblings, or with the newer sibling on a tie.
fn more_complete(one: ConflictNote, other: ConflictNote) -> ConflictNote {
    std::cmp::max_by_key(one, other, |note| (note.siblings, note.newest_ms))
}

fn sort_key((token, conflict): &(Token, Conflict)) -> (Token, BucketId, &Key) {
    (*token, conflict.bucket, &conflict.key)
}

impl Node {
    /// Waits for a non-empty page or the end of the node's listing.
    async fn fill(&mut self) {
        while self.page.is_empty()
            && let Some(page) = self.pages.recv().await
        {
            match page {
                Ok(mut page) => {
                    self.uncompared = Ok(page.uncompared);
                    let conflicts = std::mem::take(&mut page.conflicts);
                    let with_token =
                        |conflict: Conflict| (page.token_of(conflict.bucket, &conflict.key), conflict);
                    self.page = conflicts.into_iter().map(with_token).collect();
                }
                // An error is the last item of the channel.
                Err(error) => self.uncompared = Err(error),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::error::Failure;
    use dynamo_types::wire::conflict::Cause;
    use dynamo_types::wire::control::Report;

    use super::*;
    use crate::fixture::Fixture;

    const BUCKET: BucketId = BucketId(0xb0);

    fn note(siblings: u32) -> ConflictNote {
        ConflictNote {
            siblings,
            tombstones: 0,
            bytes: 8,
            since_ms: 1000,
            newest_ms: 2000,
            cause: Cause::NoContext,
        }
    }

    /// Keys in token order.
    fn keys(count: usize) -> Vec<Key> {
        let mut keys: Vec<Key> =
            (0..count).map(|number| Key::new(format!("cart:{number}")).unwrap()).collect();
        keys.sort_by_key(|key| Token::of(BUCKET, key));
        keys
    }

    /// Builds a page as a node would.
    fn page(all: &[(Key, u32)], query: &ConflictsAsked) -> ConflictsPage {
        let begin = query.after.as_ref().map(|(bucket, key)| Token::of(*bucket, key));
        let left = all.iter().filter(|(key, _)| begin.is_none_or(|begin| Token::of(BUCKET, key) > begin));
        let left: Vec<&(Key, u32)> = left.collect();
        let of = |(key, siblings): &&(Key, u32)| Conflict {
            bucket: BUCKET,
            key: key.clone(),
            note: note(*siblings),
        };
        let conflicts: Vec<Conflict> = left.iter().take(query.limit as usize).map(of).collect();
        let is_last = conflicts.len() == left.len();
        let last = conflicts.last().map(|conflict| (BUCKET, conflict.key.clone()));
        let next = if is_last { None } else { last };
        ConflictsPage { conflicts, next, uncompared: 0, is_masked: false }
    }

    fn stream(observer: &Observer, query: &ConflictsAsked) -> ConflictStream {
        let nodes: Vec<_> =
            observer.addresses().iter().map(|&node| (node, Duration::from_secs(30))).collect();
        observer.conflicts_of_each(&nodes, query)
    }

    async fn all(stream: &mut ConflictStream) -> Vec<KnownConflict> {
        let mut all = Vec::new();
        while let Some(next) = stream.next().await {
            all.push(next);
        }
        all
    }

    #[tokio::test]
    async fn merges_conflicts_in_token_order() {
        let fixture = Fixture::of(2);
        let keys = keys(9);
        let held = [
            keys.iter().step_by(2).map(|key| (key.clone(), 2)).collect::<Vec<_>>(),
            keys.iter().map(|key| (key.clone(), 3)).collect(),
        ];
        fixture.on_query(move |number, look| match look {
            Query::Conflicts(query) => Some(Ok(Report::Conflicts(Box::new(page(&held[number], &query))))),
            _ => None,
        });
        let observer = fixture.observer().await;
        // Small pages, so that the nodes' page boundaries differ.
        let query = ConflictsAsked { limit: 2, ..ConflictsAsked::all() };
        let mut stream = stream(&observer, &query);
        let found = all(&mut stream).await;
        assert_eq!(found.iter().map(|conflict| conflict.key.clone()).collect::<Vec<_>>(), keys);
        assert_eq!(found[0].known, [(0, note(2)), (1, note(3))]);
        assert_eq!(found[0].note, note(3), "whoever knows of more siblings counts");
        assert_eq!(found[1].known, [(1, note(3))]);
        assert!(stream.end().iter().all(|found| matches!(found.uncompared, Ok(0))));
    }

    #[tokio::test]
    async fn reports_failed_node_and_stops_on_stuck_cursor() {
        let fixture = Fixture::of(2);
        let keys = keys(3);
        let held: Vec<(Key, u32)> = keys.iter().map(|key| (key.clone(), 2)).collect();
        let first = Some((BUCKET, keys[0].clone()));
        fixture.on_query(move |number, look| match (number, look) {
            (0, Query::Conflicts(_)) => Some(Err(Failure::Waiting { node: "n1".into() })),
            (_, Query::Conflicts(query)) => {
                let page = ConflictsPage { next: first.clone(), uncompared: 4, ..page(&held, &query) };
                Some(Ok(Report::Conflicts(Box::new(page))))
            }
            _ => None,
        });
        let observer = fixture.observer().await;
        let query = ConflictsAsked { limit: 1, ..ConflictsAsked::all() };
        let mut stream = stream(&observer, &query);
        assert_eq!(all(&mut stream).await.len(), 2, "the page before, and the one that gets no further");
        let ended = stream.end();
        assert!(matches!(&ended[0].uncompared, Err(error) if error.failure().is_some()), "{ended:?}");
        assert!(matches!(ended[1].uncompared, Ok(4)));
    }
}
