//! A three-node `dynamo-node dev` cluster, accessed through the Rust client.

use std::collections::HashMap;

use bytes::Bytes;
use dynamo_client::{BatchWrite, Client, ConditionalOptions, GetOptions, Profile, PutOptions};
use dynamo_ops::Administrator;
use dynamo_types::context::Context;
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::settings::BucketConfigPatch;
use dynamo_types::wire::update::{Expiry, Operation, Version};

use crate::BoxError;
use crate::workload::{Change, KeyUsage};

/// A last-writer-wins bucket, which matches the semantics of etcd and Redis. The Redis port uses it too.
const LWW_BUCKET: &str = "redis-0";

#[derive(Clone)]
pub(super) struct Connections {
    client: Client,
    profile: Box<Profile>,
    default_bucket: Name,
    lww_bucket: Name,
}

/// One worker's client, with the latest contexts and versions of the keys that it overwrites.
pub(crate) struct WorkerSession {
    connections: Connections,
    contexts: HashMap<String, Context>,
    versions: HashMap<String, Version>,
}

pub(super) async fn connect(profile: &Profile) -> Result<Connections, BoxError> {
    let default_bucket: Name = "default".parse()?;
    let lww_bucket: Name = LWW_BUCKET.parse()?;
    let mut patch = BucketConfigPatch::default();
    patch.conflict_policy = Some(ConflictPolicy::Lww);
    let administrator = Administrator::connect(profile).await?;
    let command = Command::ConfigureBucket {
        name: lww_bucket.clone(),
        expects: BucketExpects::Either,
        patch: Box::new(patch),
    };
    administrator.command(administrator.addresses(), &command).await?;
    let client = Client::connect(profile).await?;
    Ok(Connections { client, profile: Box::new(profile.clone()), default_bucket, lww_bucket })
}

impl Connections {
    pub(super) fn session(&self) -> WorkerSession {
        WorkerSession { connections: self.clone(), contexts: HashMap::new(), versions: HashMap::new() }
    }

    pub(super) async fn session_with_own_client(&self) -> Result<WorkerSession, BoxError> {
        Ok(Self { client: Client::connect(&self.profile).await?, ..self.clone() }.session())
    }

    fn bucket(&self, usage: KeyUsage) -> &Name {
        if usage == KeyUsage::Shared { &self.lww_bucket } else { &self.default_bucket }
    }
}

impl WorkerSession {
    /// Overwrites with the last known context, as an application would. Reads first if it has none.
    pub(super) async fn put(&mut self, key: &str, value: &Bytes, usage: KeyUsage) -> Result<(), BoxError> {
        let name = Key::new(key.to_owned())?;
        let bucket = self.connections.bucket(usage);
        let client = &self.connections.client;
        let context = match (usage, self.contexts.remove(key)) {
            (KeyUsage::Overwritten, None) => {
                Some(client.get(bucket, &name, &GetOptions::default()).await?.context)
            }
            (_, context) => context,
        };
        let options = PutOptions { context, ..PutOptions::default() };
        let written = client.put(bucket, &name, Value(value.clone()), &options).await?;
        if usage == KeyUsage::Overwritten
            && let Some(context) = written.context
        {
            self.contexts.insert(key.to_owned(), context);
        }
        Ok(())
    }

    pub(super) async fn put_all(&self, pairs: &[(String, Bytes)]) -> Result<(), BoxError> {
        let Connections { client, lww_bucket, .. } = &self.connections;
        let mut writes = Vec::new();
        for (key, value) in pairs {
            let key = Key::new(key.clone())?;
            let value = Some(Value(value.clone()));
            writes.push(BatchWrite::new(lww_bucket.clone(), key, value, PutOptions::default()));
        }
        Ok(client.write_batch(writes).await.into_iter().try_for_each(|written| written.map(drop))?)
    }

    /// Replaces the version that it saw last. A conflict returns the current one.
    pub(super) async fn swap(&mut self, key: &str, value: &Bytes, usage: KeyUsage) -> Result<bool, BoxError> {
        let Connections { client, default_bucket, .. } = &self.connections;
        let expected = self.versions.get(key).copied().unwrap_or_else(Version::absent);
        let put = vec![Operation::Put(Value(value.clone()), Expiry::BucketDefault)];
        let name = Key::new(key.to_owned())?;
        let options = ConditionalOptions::default();
        let updated = client.apply(default_bucket, &name, vec![expected.into()], put, &options).await?;
        if usage != KeyUsage::New {
            self.versions.insert(key.to_owned(), updated.version);
        } else if !updated.is_applied {
            return Err("a new key already exists".into());
        }
        Ok(updated.is_applied)
    }

    pub(super) async fn update(&self, key: &str, change: &Change) -> Result<(), BoxError> {
        let Connections { client, lww_bucket, .. } = &self.connections;
        let key = Key::new(key.to_owned())?;
        match change {
            Change::Increment => client.counter_at(lww_bucket, &key).increment(1).await.map(drop),
            Change::Add(members) => client.set_at(lww_bucket, &key).add(members).await.map(drop),
            Change::Remove(member) => client.set_at(lww_bucket, &key).remove([member]).await.map(drop),
        }?;
        Ok(())
    }

    pub(super) async fn get(&self, key: &str, usage: KeyUsage) -> Result<usize, BoxError> {
        let bucket = self.connections.bucket(usage);
        let got =
            self.connections.client.get(bucket, &Key::new(key.to_owned())?, &GetOptions::default()).await?;
        Ok(got.siblings.iter().filter_map(|sibling| sibling.value.as_ref()).map(Value::len).sum())
    }
}
