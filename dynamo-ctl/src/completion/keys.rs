//! Fetches the keys that have siblings or are quarantined, and the labels of a key's siblings.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_cli::{Candidate, CompletionContext};
use dynamo_client::{Client, GetOptions, Profile};
use dynamo_ops::Observer;
use dynamo_types::id::{BucketId, Name};
use dynamo_types::key::Key;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::conflict::ConflictsAsked;
use dynamo_types::wire::control::{Query, Report};
use futures_util::StreamExt;
use futures_util::stream::{self, Stream};
use tokio::time::Instant;

use crate::completion::Subject;
use crate::schema::sibling::names;
use crate::text::{KeyEncoding, is_terminal_safe, preview, visible};

/// A longer list would be too long to choose from.
const KEYS_MAX: u32 = 200;

/// The part of a value that describes its label.
const PREVIEW_MAX: usize = 40;

/// The keys that a command line can mean.
#[derive(Debug)]
pub(super) struct Wanted {
    /// `None` for all buckets.
    bucket: Option<Name>,
    encoding: KeyEncoding,
    /// What has been typed, in that encoding.
    partial: String,
}

/// A key, and its description.
type Found = (Key, String);

impl Wanted {
    /// `None` if the bucket or the encoding is invalid.
    pub(super) fn of(context: &CompletionContext<'_>, subject: Subject) -> Option<Self> {
        let variable = std::env::var("DYNAMO_BUCKET").ok().filter(|name| !name.is_empty());
        let bucket = match subject {
            Subject::Conflicts => context.given("bucket").or(variable.as_deref()).or(Some("default")),
            _ => context.given("bucket"),
        };
        Some(Self {
            bucket: bucket.map(str::parse).transpose().ok()?,
            encoding: clap::ValueEnum::from_str(context.given("key_encoding").unwrap_or("utf8"), false)
                .ok()?,
            partial: context.partial.to_owned(),
        })
    }

    /// The bytes of as much of the typed text as can be decoded.
    fn prefix(&self) -> Vec<u8> {
        let mut starts = (0..=self.partial.len()).rev().filter_map(|length| self.partial.get(..length));
        starts.find_map(|start| self.encoding.decode(start.as_ref()).ok()).unwrap_or_default().into()
    }

    /// The word for a key, unless it is unprintable or starts differently.
    fn word(&self, key: &Key) -> Option<String> {
        let word = String::from_utf8(self.encoding.encode(key.as_bytes())).ok()?;
        let is_printable =
            is_terminal_safe(word.as_bytes()) && !word.contains(['\n', '\t']) && visible(&word) == word;
        (is_printable && word.starts_with(&self.partial)).then_some(word)
    }

    /// The keys that the members report before the deadline. `None` if none responds.
    pub(super) async fn keys(
        &self,
        observer: &Observer,
        map: &ClusterMap,
        subject: Subject,
        deadline: Instant,
    ) -> Option<Vec<(String, String)>> {
        let bucket = match &self.bucket {
            Some(name) => Some(map.bucket_named(name)?.0),
            None => None,
        };
        let of_each = map
            .members
            .values()
            .map(|member| Box::pin(self.pages(observer, member.address, subject, bucket)));
        let mut pages = stream::select_all(of_each);
        let mut keys = None::<BTreeMap<String, String>>;
        while let Ok(Some(page)) = tokio::time::timeout_at(deadline, pages.next()).await {
            let keys = keys.get_or_insert_default();
            keys.extend(page.into_iter().filter_map(|(key, about)| Some((self.word(&key)?, about))));
            if keys.len() >= KEYS_MAX as usize {
                break;
            }
        }
        keys.map(Vec::from_iter)
    }

    /// A node scans only part of its index for each page, so even an empty page may have a successor.
    fn pages(
        &self,
        observer: &Observer,
        address: SocketAddr,
        subject: Subject,
        bucket: Option<BucketId>,
    ) -> impl Stream<Item = Vec<Found>> {
        let query = move |after| match subject {
            Subject::Conflicts => {
                let prefix = self.prefix();
                Query::Conflicts(ConflictsAsked {
                    bucket,
                    prefix,
                    after,
                    limit: KEYS_MAX,
                    ..ConflictsAsked::all()
                })
            }
            _ => Query::Quarantine { after, limit: KEYS_MAX },
        };
        stream::unfold(Some(query(None)), move |pending| async move {
            let (found, next) = match observer.query(address, &pending?).await.ok()? {
                Report::Conflicts(page) => {
                    let all = page.conflicts.into_iter();
                    (all.map(|one| (one.key, format!("{} siblings", one.note.siblings))).collect(), page.next)
                }
                Report::Quarantine(page) => {
                    let wanted =
                        page.records.into_iter().filter(|one| bucket.is_none_or(|id| id == one.bucket));
                    (wanted.map(|one| (one.key, "quarantined".to_owned())).collect(), page.next)
                }
                _ => return None,
            };
            Some((found, next.map(|after| query(Some(after)))))
        })
    }
}

/// The labels for `conflict resolve --keep`, each with the start of its value.
pub(super) async fn labels(profile: &Profile, context: &CompletionContext<'_>) -> Option<Vec<Candidate>> {
    let wanted = Wanted::of(context, Subject::Conflicts)?;
    let key = wanted.encoding.key(context.given("key")?.as_ref()).ok()?;
    let client = Client::connect(profile).await.ok()?;
    let got = client.get_any(&wanted.bucket?, &key, &GetOptions::default()).await.ok()?;
    let labelled =
        names(&got.siblings).into_iter().zip(&got.siblings).map(|(label, sibling)| match &sibling.value {
            Some(value) => Candidate::new(label, preview(value.as_bytes(), PREVIEW_MAX)),
            None => Candidate::new(label, "(deleted)"),
        });
    Some(labelled.collect())
}
