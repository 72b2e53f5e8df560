//! Listing keys: every node lists what it owns, and the pages are put in the order of the ring. Partitions that it cannot list are asked for one
//! by one, of any of their owners.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use shared::id::{BucketId, Name, NodeId};
use shared::key::Key;
use shared::map::ClusterMap;
use shared::token::{PartitionId, Token};
use shared::wire::client::{self, KEYS_PAGE_MAX, Keys, KeysPage, LISTING_PARTITIONS_MAX, Listed};
use shared::wire::rpc::{Answer, Verb};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::call::{Brought, failed};
use crate::client::{Client, strange};
use crate::error::ClientError;
use crate::options::KeysOptions;
use crate::route::{self, Candidate};

/// How many partitions are asked for at once, where each is asked for by itself.
const PARTITIONS_AT_ONCE: usize = 32;

/// Keys of the first page of a node.
const FIRST_PAGE_KEYS: u32 = 256;

/// Pages that wait to be taken, before nothing more is asked for.
const PAGES_WAITING_MAX: usize = 8;

/// A partition whose keys could not be listed, or not all of them.
#[derive(Debug, thiserror::Error)]
#[error("partition {partition} cannot be listed: {error}")]
pub struct PartitionMissing {
    /// Which one.
    pub partition: PartitionId,
    /// Why.
    pub error: ClientError,
}

type Page = Result<Vec<Key>, PartitionMissing>;

/// Keys in the order of the ring, each once, as long as nobody writes meanwhile. Dropping it stops the asking.
#[derive(Debug)]
pub struct KeyStream {
    pages: mpsc::Receiver<Page>,
    page: VecDeque<Key>,
    // Held so that the asking ends with the stream.
    _asking: JoinSet<()>,
}

impl KeyStream {
    /// The next key, if one has come already.
    pub fn next_if_there(&mut self) -> Option<Result<Key, PartitionMissing>> {
        loop {
            if let Some(key) = self.page.pop_front() {
                return Some(Ok(key));
            }
            match self.pages.try_recv().ok()? {
                Ok(page) => self.page = page.into(),
                Err(missing) => return Some(Err(missing)),
            }
        }
    }

    /// The next key, or the next partition that could not be listed; `None`: that was all.
    pub async fn next(&mut self) -> Option<Result<Key, PartitionMissing>> {
        loop {
            if let Some(key) = self.page.pop_front() {
                return Some(Ok(key));
            }
            match self.pages.recv().await? {
                Ok(page) => self.page = page.into(),
                Err(missing) => return Some(Err(missing)),
            }
        }
    }
}

/// What is asked of every partition.
struct Listing {
    client: Client,
    map: Arc<ClusterMap>,
    bucket: BucketId,
    options: KeysOptions,
}

impl Client {
    /// Lists the keys of a bucket that have a value.
    pub async fn keys(&self, bucket: &Name, options: &KeysOptions) -> Result<KeyStream, ClientError> {
        let (bucket, map) = self.bucket(bucket).await?;
        let listing = Listing { client: self.clone(), map, bucket, options: options.clone() };
        let (sender, pages) = mpsc::channel(PAGES_WAITING_MAX);
        let mut asking = JoinSet::new();
        asking.spawn(Arc::new(listing).in_order(sender));
        Ok(KeyStream { pages, page: VecDeque::new(), _asking: asking })
    }

    /// One page of one partition's keys, in the order of their tokens, out of one compared owner: those after this key.
    pub async fn keys_page(
        &self,
        bucket: &Name,
        partition: PartitionId,
        after: Option<Key>,
        timeout: Option<Duration>,
    ) -> Result<KeysPage, ClientError> {
        let (bucket, map) = self.bucket(bucket).await?;
        self.page(&map, bucket, partition, after, timeout).await
    }

    /// All keys of a partition that any of `r` owners has a value for. One owner alone may lack the newest.
    pub async fn keys_by_quorum(
        &self,
        bucket: &Name,
        partition: PartitionId,
        r: u8,
    ) -> Result<Vec<Key>, ClientError> {
        let (bucket, map) = self.bucket(bucket).await?;
        let owners = route::owners(&map, partition).into_iter();
        let mut asking: JoinSet<_> =
            owners.map(|owner| self.clone().keys_of(owner, bucket, partition)).collect();
        let (mut union, mut answers, mut last) = (BTreeSet::new(), 0, ClientError::NoAddress);
        while answers < r {
            match asking.join_next().await {
                Some(Ok(Ok(keys))) => {
                    union.extend(keys);
                    answers += 1;
                }
                Some(Ok(Err(error))) => last = error,
                Some(Err(_)) | None => return Err(last),
            }
        }
        Ok(union.into_iter().collect())
    }

    async fn keys_of(
        self,
        owner: Candidate,
        bucket: BucketId,
        partition: PartitionId,
    ) -> Result<Vec<Key>, ClientError> {
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let asked = Verb::Keys(Keys { bucket, partition, after, limit: KEYS_PAGE_MAX });
            let page = match self.ask_one(owner.clone(), asked).await? {
                Brought { answer: Answer::Keys(page), .. } => page,
                other => return Err(strange(&other)),
            };
            all.extend(page.keys);
            after = page.next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }

    async fn page(
        &self,
        map: &ClusterMap,
        bucket: BucketId,
        partition: PartitionId,
        after: Option<Key>,
        timeout: Option<Duration>,
    ) -> Result<KeysPage, ClientError> {
        if after.is_none() && self.has_given_up_all_owners(map, partition) {
            // They were asked for another partition a moment ago; waiting for them again would add up.
            let failure = shared::error::Failure::PartitionUnreachable { partition: partition.0 };
            return Err(failed(failure));
        }
        let keys = Keys { bucket, partition, after, limit: KEYS_PAGE_MAX };
        match self.ask_owners(map, partition, Verb::Keys(keys), self.deadline(timeout)).await? {
            Brought { answer: Answer::Keys(page), .. } => Ok(page),
            other => Err(strange(&other)),
        }
    }
}

/// Pages of partitions, in the order of the ring. An empty one says that its partition, and what lies before it, is listed.
type Run = Vec<(PartitionId, Page)>;

/// What one node lists of the ring.
struct Share {
    runs: mpsc::Receiver<Run>,
    run: VecDeque<(PartitionId, Page)>,
}

impl Share {
    /// The next page of a partition; `None`: that was its last.
    async fn page_of(&mut self, partition: PartitionId) -> Option<Page> {
        loop {
            match self.run.front() {
                Some((of, _)) if *of == partition => return self.run.pop_front().map(|(_, page)| page),
                Some(_) => return None,
                None => self.run = self.runs.recv().await?.into(),
            }
        }
    }
}

impl Listing {
    /// Has every node list its share of the ring, and puts what they list in the order of the ring.
    async fn in_order(self: Arc<Self>, pages: mpsc::Sender<Page>) {
        let first = self.options.after.as_ref().map_or(PartitionId(0), |key| self.partition_of(key));
        let wanted = self.map.partitions.iter().skip_while(|partition| *partition != first);
        let wanted: Vec<(PartitionId, Option<NodeId>)> =
            wanted.map(|partition| (partition, self.client.owner_at_hand(&self.map, partition))).collect();
        let mut by_node: BTreeMap<Option<NodeId>, Vec<PartitionId>> = BTreeMap::new();
        for (partition, node) in &wanted {
            by_node.entry(*node).or_default().push(*partition);
        }
        let (mut workers, mut shares) = (JoinSet::new(), BTreeMap::new());
        for (node, partitions) in by_node {
            let (sender, runs) = mpsc::channel(1);
            workers.spawn(Arc::clone(&self).share(node, partitions, sender));
            shares.insert(node, Share { runs, run: VecDeque::new() });
        }
        for (partition, node) in wanted {
            let Some(share) = shares.get_mut(&node) else { return };
            while let Some(page) = share.page_of(partition).await {
                let is_empty = page.as_ref().is_ok_and(Vec::is_empty);
                if !is_empty && pages.send(page).await.is_err() {
                    return;
                }
            }
        }
    }

    fn partition_of(&self, key: &Key) -> PartitionId {
        self.map.partitions.of(Token::of(self.bucket, key))
    }

    /// Lists partitions of one node, many with each question, as long as somebody listens. What it does not list is asked of the other
    /// owners.
    async fn share(
        self: Arc<Self>,
        node: Option<NodeId>,
        partitions: Vec<PartitionId>,
        runs: mpsc::Sender<Run>,
    ) -> Option<()> {
        let is_first = |key: &Key| partitions.first() == Some(&self.partition_of(key));
        let mut after = self.options.after.clone().filter(is_first);
        // Whoever wants a few keys does not wait for many.
        let mut limit = FIRST_PAGE_KEYS;
        let mut left = partitions.as_slice();
        while !left.is_empty() {
            let (asked, later) = left.split_at(left.len().min(LISTING_PARTITIONS_MAX as usize));
            let page = match node {
                Some(node) => self.ask(node, asked, after.clone(), limit).await,
                None => None,
            };
            limit = KEYS_PAGE_MAX;
            let Some(Listed { keys, mut unlisted, next }) = page else {
                self.one_by_one(asked, after.take(), &runs).await?;
                left = later;
                continue;
            };
            let listed = next.as_ref().map_or(asked.len(), |(next, _)| asked.partition_point(|of| of < next));
            let (listed, _) = asked.split_at(listed);
            let last = listed.last().copied();
            unlisted.retain(|partition| Some(*partition) <= last);
            let mut keys = keys.into_iter().peekable();
            let mut unlisted = unlisted.as_slice();
            while let Some(missing) = unlisted.first() {
                let before = std::iter::from_fn(|| keys.next_if(|(of, _)| of < missing));
                runs.send(before.map(|(of, keys)| (of, Ok(self.wanted(keys)))).collect()).await.ok()?;
                let until = keys
                    .peek()
                    .map_or(unlisted.len(), |(of, _)| unlisted.partition_point(|missing| missing < of));
                let (missing, others) = unlisted.split_at(until);
                self.one_by_one(missing, after.clone(), &runs).await?;
                unlisted = others;
            }
            let mut run: Run = keys.map(|(of, keys)| (of, Ok(self.wanted(keys)))).collect();
            if run.last().map(|(of, _)| *of) < last {
                run.extend(last.map(|last| (last, Ok(Vec::new()))));
            }
            runs.send(run).await.ok()?;
            left = left.split_at(listed.len()).1;
            after = next.and_then(|(_, after)| after);
        }
        Some(())
    }

    /// A page of several partitions; `None`: they have to be asked for one by one, since nobody answers, or only releases that do not know
    /// the question.
    async fn ask(
        &self,
        node: NodeId,
        partitions: &[PartitionId],
        after: Option<Key>,
        limit: u32,
    ) -> Option<Listed> {
        let first = *partitions.first()?;
        let before = Some((first, after.clone()));
        let asked = client::Listing { bucket: self.bucket, partitions: partitions.to_vec(), after, limit };
        let deadline = self.client.deadline(self.options.timeout);
        match self.client.ask_members(&self.map, node, Verb::Listing(asked), deadline).await {
            // A page that gets no further would be asked for again for ever.
            Ok(Brought { answer: Answer::Listed(page), .. }) if page.next != before => Some(page),
            _ => None,
        }
    }

    /// Lists several partitions at once, each by itself, and hands on the pages of one after those of the other.
    async fn one_by_one(
        self: &Arc<Self>,
        partitions: &[PartitionId],
        after: Option<Key>,
        runs: &mpsc::Sender<Run>,
    ) -> Option<()> {
        let (mut workers, mut under_way) = (JoinSet::new(), VecDeque::new());
        let mut partitions = partitions.iter().copied();
        loop {
            while under_way.len() < PARTITIONS_AT_ONCE
                && let Some(partition) = partitions.next()
            {
                let (sender, listed) = mpsc::channel(1);
                workers.spawn(Arc::clone(self).list(partition, after.clone(), sender));
                under_way.push_back((partition, listed));
            }
            let Some((partition, mut listed)) = under_way.pop_front() else { return Some(()) };
            while let Some(page) = listed.recv().await {
                runs.send(vec![(partition, page)]).await.ok()?;
            }
            while workers.try_join_next().is_some() {}
        }
    }

    /// Lists one partition, as long as somebody listens.
    async fn list(self: Arc<Self>, partition: PartitionId, after: Option<Key>, pages: mpsc::Sender<Page>) {
        let mut after = after.filter(|key| self.partition_of(key) == partition);
        loop {
            let (keys, next) = match self.page(partition, after).await {
                Ok(KeysPage { keys, next }) => (Ok(self.wanted(keys)), next),
                Err(error) => (Err(PartitionMissing { partition, error }), None),
            };
            if pages.send(keys).await.is_err() || next.is_none() {
                return;
            }
            after = next;
        }
    }

    async fn page(&self, partition: PartitionId, after: Option<Key>) -> Result<KeysPage, ClientError> {
        self.client.page(&self.map, self.bucket, partition, after, self.options.timeout).await
    }
    fn wanted(&self, mut keys: Vec<Key>) -> Vec<Key> {
        let prefix: &Bytes = &self.options.prefix;
        keys.retain(|key| key.as_bytes().starts_with(prefix));
        keys
    }
}
