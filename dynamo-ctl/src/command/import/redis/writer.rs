//! Copies, compares or deletes one page of keys.

use dynamo_client::Client;
use dynamo_types::wire::update::Contents;

use super::DEADLINE_TOLERANCE_MS;
use super::fill::Fill;
use super::fit::{HYPERLOGLOG_HINT, is_hyperloglog};
use super::read::Reader;
use crate::bulk::apply::{ImportLine, ImportOptions, LineResult, apply};
use crate::bulk::policy::{Absent, LineOutcome};
use crate::dump::sibling::ImportSibling;
use crate::prelude::*;

/// What became of a page of keys.
#[derive(Default)]
pub(super) struct PageResults {
    pub(super) results: Vec<LineResult>,
    pub(super) nearly_full: Vec<(Key, Fill)>,
}

impl From<Vec<LineResult>> for PageResults {
    fn from(results: Vec<LineResult>) -> Self {
        Self { results, nearly_full: Vec::new() }
    }
}

#[derive(Clone)]
pub(super) struct Writer {
    pub(super) client: Client,
    pub(super) options: ImportOptions,
    pub(super) verifies: bool,
}

impl Writer {
    pub(super) async fn copy(&self, mut reader: Reader, keys: Vec<Vec<u8>>) -> Result<PageResults, Problem> {
        let mut page = PageResults::default();
        for chunk in reader.measure(keys, &mut page.results).await? {
            let lines = reader.fetch(chunk, &mut page.results).await?;
            let outcomes = if reader.target.exists {
                self.write(&lines).await
            } else {
                lines.iter().map(new_key).collect()
            };
            for (result, line) in outcomes.into_iter().zip(&lines) {
                let mut result = self.judge(result, line);
                let collection = line.siblings.iter().find_map(|version| version.collection.as_ref());
                if let Some(fill) = collection.and_then(|it| Fill::near_limit(&reader.target, it)) {
                    result
                        .hint
                        .get_or_insert_with(|| format!("{}; additions fail at the limit", fill.describe()));
                    page.nearly_full.push((line.key.clone(), fill));
                }
                page.results.push(result);
            }
        }
        Ok(page)
    }

    /// Writes once more after a conflict, since SCAN can return a key twice.
    async fn write(&self, lines: &[ImportLine]) -> Vec<LineResult> {
        let first = apply(self.client.clone(), lines.to_vec(), self.options.clone()).await;
        if first.iter().all(|result| result.exit != Exit::Conflict) {
            return first;
        }
        let second = apply(self.client.clone(), lines.to_vec(), self.options.clone()).await;
        let has_failed = |result: &LineResult| result.result == LineOutcome::Failed;
        let pairs = first.into_iter().zip(second);
        pairs
            .map(|(first, second)| if has_failed(&first) || has_failed(&second) { second } else { first })
            .collect()
    }

    /// When verifying, a key that would be written has failed.
    fn judge(&self, mut result: LineResult, line: &ImportLine) -> LineResult {
        if line
            .siblings
            .iter()
            .flat_map(|version| &version.value)
            .any(|value| is_hyperloglog(value.as_bytes()))
        {
            result.hint.get_or_insert_with(|| HYPERLOGLOG_HINT.to_owned());
        }
        let error = match result.result {
            _ if !self.verifies => return result,
            LineOutcome::Written if line.siblings.iter().all(|version| expires_soon(version.expires_ms)) => {
                return LineResult { result: LineOutcome::Expired, siblings_written: 0, ..result };
            }
            LineOutcome::Written => "is missing in the cluster",
            LineOutcome::Replaced => "has another value, type or deadline in the cluster",
            _ => return result,
        };
        let problem = Problem::new(Exit::Conflict, "differs", error).with_hint(
            "unless applications have switched over, stop the writes to the source and import again",
        );
        LineResult { siblings_written: 0, ..result }.failed(problem)
    }

    /// Drops the keys that are gone from the cluster, or about to expire there.
    pub(super) async fn lasting(&self, bucket: &Name, keys: Vec<Key>) -> Vec<Key> {
        let mut lasting = Vec::new();
        let batch = 64;
        for keys in keys.chunks(batch) {
            let named: Vec<_> = keys.iter().map(|key| (bucket.clone(), key.clone())).collect();
            for (key, got) in keys.iter().zip(self.client.get_any_batch(&named, &self.options.get).await) {
                match got.map(|got| Contents::of(&got.siblings)) {
                    Ok(Contents::Absent) => {}
                    Ok(Contents::Value(_, expires_ms) | Contents::Collection(_, expires_ms))
                        if expires_soon(expires_ms) => {}
                    _ => lasting.push(key.clone()),
                }
            }
        }
        lasting
    }

    pub(super) async fn delete(self, bucket: Name, keys: Vec<Key>) -> Vec<LineResult> {
        let tombstone = ImportSibling {
            value: None,
            collection: None,
            expires_ms: None,
            written_ms: None,
            conditions: None,
            ancestor: None,
        };
        let line = |(line, key)| ImportLine {
            line,
            bucket: bucket.clone(),
            key,
            siblings: vec![tombstone.clone()],
            replaced_by: None,
            export: None,
            bytes: 0,
        };
        let options = ImportOptions { absent: Absent::Left, ..self.options };
        let mut results = apply(self.client, (0..).zip(keys).map(line).collect(), options).await;
        results.retain(|result| matches!(result.result, LineOutcome::Replaced | LineOutcome::Failed));
        for result in results.iter_mut().filter(|result| result.result == LineOutcome::Replaced) {
            result.result = LineOutcome::Deleted;
        }
        results
    }
}

/// Either side may be the first to expire such a key.
fn expires_soon(expires_ms: Option<u64>) -> bool {
    expires_ms.is_some_and(|expires_ms| expires_ms <= now_ms() + DEADLINE_TOLERANCE_MS)
}

/// The result of a dry run, for a bucket that does not exist yet.
fn new_key(line: &ImportLine) -> LineResult {
    LineResult {
        bytes: line.bytes,
        siblings_written: 1,
        ..LineResult::of_key(&line.bucket, line.key.as_bytes(), LineOutcome::Written)
    }
}
