//! Tells whether anything but an import has changed a bucket.
//!
//! Tombstones are purged and the nodes' statistics end with a restart, so neither shows an old deletion. Each import therefore
//! leaves a fingerprint of the bucket in the cluster, which the next one compares with the data.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_client::{Client, ClientError, GetOptions, PutOptions};
use dynamo_types::wire::observed::clients::{Credential, Port};
use dynamo_types::wire::scan::RecordScan;
use serde::Deserialize;

use super::SKEW_MAX_MS;
use super::fingerprint::Fingerprint;
use super::target::{Target, create_bucket};
use crate::cluster::reports::Reports;
use crate::dump::databases::RECORDS_BUCKET;
use crate::prelude::*;

/// What the last import left.
#[derive(Serialize, Deserialize)]
struct Record {
    /// Tells the bucket from a deleted one of the same name.
    bucket: BucketId,
    /// When the import began, if it has not ended. The fingerprint is then of the bucket at that time.
    running_since_ms: Option<u64>,
    fingerprint: Fingerprint,
}

type Fingerprints = BTreeMap<BucketId, Fingerprint>;

pub(super) struct History<'a> {
    members: &'a Members,
    client: Client,
    timeout: Option<Duration>,
    clock_offset_ms: i64,
    /// The buckets before this import.
    found: Fingerprints,
    /// The buckets that this import writes.
    begun: BTreeMap<BucketId, Name>,
}

impl<'a> History<'a> {
    pub(super) fn new(members: &'a Members, client: Client, timeout: Duration, clock_offset_ms: i64) -> Self {
        Self {
            members,
            client,
            timeout: Some(timeout),
            clock_offset_ms,
            found: BTreeMap::new(),
            begun: BTreeMap::new(),
        }
    }

    pub(super) async fn was_imported(&self, target: &Target) -> Result<bool, Problem> {
        Ok(self.load(&target.bucket.name).await?.is_some())
    }

    /// The buckets that applications have or may have changed, each with the reason.
    pub(super) async fn changed(&mut self, targets: &[Target]) -> BTreeMap<Name, String> {
        let buckets = self.existing(targets.iter().filter(|target| target.is_read));
        self.compare(&buckets).await.unwrap_or_else(|error| {
            buckets.values().map(|name| (name.clone(), unknown(name, &error.to_string()))).collect()
        })
    }

    async fn compare(
        &mut self,
        buckets: &BTreeMap<BucketId, Name>,
    ) -> Result<BTreeMap<Name, String>, ClientError> {
        let mut records = Vec::new();
        let mut blank = BTreeMap::new();
        let mut changed = BTreeMap::new();
        for (&id, name) in buckets {
            let record = self.load(name).await?;
            let origin_ms =
                record.as_ref().map_or_else(|| self.now_ms(), |record| record.fingerprint.origin_ms);
            blank.insert(id, Fingerprint::new(origin_ms));
            records.push((name, record));
        }
        self.found = self.scan(blank).await?;
        for ((name, record), found) in records.into_iter().zip(self.found.values()) {
            changed.extend(self.judge(name, record, found).await.map(|reason| (name.clone(), reason)));
        }
        Ok(changed)
    }

    async fn judge(&self, name: &Name, record: Option<Record>, found: &Fingerprint) -> Option<String> {
        let (since_ms, blind_ms, gap) = match record {
            Some(Record { running_since_ms: None, fingerprint, .. }) => {
                return (!found.has_only_aged(&fingerprint, self.now_ms() + SKEW_MAX_MS))
                    .then(|| format!("keys of {name} were written or deleted since the last import"));
            }
            Some(Record { running_since_ms: Some(since_ms), fingerprint, .. }) => {
                (since_ms, fingerprint.blind_ms, "the last import did not record its end")
            }
            None => (found.oldest_ms?, None, "it has keys but no record of an import"),
        };
        if found.blind_ms > blind_ms {
            return Some(format!("applications have written keys of {name}"));
        }
        Some(unknown(name, &format!("{gap}, and {}", self.possible_use(since_ms).await?)))
    }

    /// `None` if every node vouches that it has had no other client since that time.
    async fn possible_use(&self, since_ms: u64) -> Option<String> {
        let reports = match Reports::of_clients(self.members, None).await {
            Ok(reports) => reports,
            Err(problem) => return Some(problem.error),
        };
        if let Some((node, _)) = reports.failures.first() {
            return Some(format!("{node} does not report its clients"));
        }
        if let Some((node, _)) = reports.answers.iter().find(|(_, report)| report.started_ms > since_ms) {
            return Some(format!("{node} has started since"));
        }
        let active =
            reports.iter().flat_map(|report| &report.clients).filter(|client| client.last_ms >= since_ms);
        let active: BTreeSet<_> = active.map(|client| (client.id.port, &client.id.credential)).collect();
        // One certificate is that of the imports.
        let is_alone =
            matches!(Vec::from_iter(active).as_slice(), [] | [(Port::Quic, Credential::Certificate(_))]);
        (!is_alone).then(|| "the cluster has had other clients since".to_owned())
    }

    /// Call this before the first write. A failure only warns, since it makes the next import ask at worst.
    pub(super) async fn begin(&mut self, app: &mut App, targets: &[&Target]) {
        if let Err(Stop::Problem(problem)) = self.try_begin(app, targets).await {
            warn(&mut app.output, &problem.error);
        }
    }

    async fn try_begin(&mut self, app: &mut App, targets: &[&Target]) -> Result<(), Stop> {
        if !targets.is_empty() && self.client.map().bucket_named(&records_bucket()).is_none() {
            create_bucket(app, self.members, &self.client, &records_bucket()).await?;
        }
        let now_ms = self.now_ms();
        for (bucket, name) in self.existing(targets.iter().copied()) {
            let fingerprint = self.found.entry(bucket).or_insert_with(|| Fingerprint::new(now_ms)).clone();
            self.begun.insert(bucket, name.clone());
            self.save(&name, &Record { bucket, running_since_ms: Some(now_ms), fingerprint }).await?;
        }
        Ok(())
    }

    pub(super) fn has_begun(&self) -> bool {
        !self.begun.is_empty()
    }

    /// Call this after the last write, also if the import has failed.
    pub(super) async fn end(&self, output: &mut Output) {
        if let Err(error) = self.try_end().await {
            warn(output, &error.to_string());
        }
    }

    async fn try_end(&self) -> Result<(), ClientError> {
        let blank = self.begun.keys().map(|&id| (id, Fingerprint::new(self.now_ms()))).collect();
        for ((bucket, fingerprint), name) in self.scan(blank).await?.into_iter().zip(self.begun.values()) {
            // What an application wrote meanwhile must not pass for imported.
            if fingerprint.blind_ms <= self.found.get(&bucket).and_then(|found| found.blind_ms) {
                self.save(name, &Record { bucket, running_since_ms: None, fingerprint }).await?;
            }
        }
        Ok(())
    }

    async fn scan(&self, mut fingerprints: Fingerprints) -> Result<Fingerprints, ClientError> {
        let mut scan = RecordScan::new(fingerprints.keys().copied().collect());
        scan.majority = true;
        let mut cursor = self.client.records(scan, &GetOptions { r: None, ..self.majority() });
        while cursor.position().is_some() {
            for record in cursor.next_page().await? {
                let Some(fingerprint) = fingerprints.get_mut(&record.bucket) else { continue };
                for version in &record.got?.siblings {
                    fingerprint.add(record.key.as_bytes(), version);
                }
            }
        }
        Ok(fingerprints)
    }

    async fn load(&self, name: &Name) -> Result<Option<Record>, ClientError> {
        let map = self.client.map();
        let records = records_bucket();
        let Some((id, _)) = map.bucket_named(name) else { return Ok(None) };
        if map.bucket_named(&records).is_none() {
            return Ok(None);
        }
        let got = self.client.get(&records, &key_of(name), &self.majority()).await?;
        let value = got.siblings.last().and_then(|version| version.value.as_ref());
        let record = value.and_then(|value| serde_json::from_slice::<Record>(value.as_bytes()).ok());
        Ok(record.filter(|record| record.bucket == id))
    }

    async fn save(&self, name: &Name, record: &Record) -> Result<(), ClientError> {
        let records = records_bucket();
        let key = key_of(name);
        let read = self.majority();
        // With a context, the write also wins against one from a machine whose clock is ahead.
        let context = Some(self.client.get(&records, &key, &read).await?.context);
        let options = PutOptions {
            context,
            w: read.r,
            strict: read.strict,
            timeout: self.timeout,
            ..PutOptions::default()
        };
        let value = serde_json::to_string(record).expect("a record has only numbers");
        self.client.overwrite(&records, &key, Some(value.into()), &options).await.map(drop)
    }

    fn existing<'t>(&self, targets: impl Iterator<Item = &'t Target>) -> BTreeMap<BucketId, Name> {
        let map = self.client.map();
        let buckets = targets.filter_map(|target| map.bucket_named(&target.bucket.name));
        buckets.map(|(id, bucket)| (id, bucket.name.clone())).collect()
    }

    fn majority(&self) -> GetOptions {
        GetOptions {
            r: Some(self.client.map().quorum.n() / 2 + 1),
            strict: Some(true),
            timeout: self.timeout,
        }
    }

    fn now_ms(&self) -> u64 {
        now_ms().saturating_add_signed(self.clock_offset_ms)
    }
}

fn records_bucket() -> Name {
    RECORDS_BUCKET.parse().expect("a valid name")
}

fn key_of(bucket: &Name) -> Key {
    Key::new(bucket.as_str().as_bytes().to_vec()).expect("a name is a valid key")
}

fn unknown(bucket: &Name, why: &str) -> String {
    format!("applications may have changed {bucket}: {why}")
}

fn warn(output: &mut Output, error: &str) {
    output.note(&format!("cannot record this import in the bucket {RECORDS_BUCKET}, so the next may ask for confirmation: {error}"));
}
