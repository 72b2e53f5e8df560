//! A three-node `dynamo-node dev` cluster, accessed through the Rust client.

use std::collections::HashMap;
use std::path::Path;

use bytes::Bytes;
use dynamo_client::{Administrator, Client, ConditionalOptions, GetOptions, Profile, PutOptions, Settings};
use shared::context::Context;
use shared::id::Name;
use shared::key::{Key, Value};
use shared::map::ConflictPolicy;
use shared::wire::Plane;
use shared::wire::admin::{Admin, BucketExpects, BucketPatch};
use shared::wire::update::{Expiry, Operation, Version};

use super::dev::DevCluster;
use super::servers::Servers;
use crate::Problem;
use crate::options::Options;
use crate::workload::{Change, How};

/// A last-writer-wins bucket, which matches the semantics of etcd and Redis.
const LAST_WINS: &str = "last-wins";

#[derive(Clone)]
pub(super) struct Connections {
    client: Client,
    profile: Box<Profile>,
    usual: Name,
    last_wins: Name,
}

/// One worker's client, with the latest contexts and versions of the keys that it overwrites.
pub(crate) struct Hand {
    connections: Connections,
    seen: HashMap<String, Context>,
    versions: HashMap<String, Version>,
}

pub(super) async fn start(
    programs: &Path,
    directory: &Path,
    options: &Options,
) -> Result<(Servers, Connections), Problem> {
    let cluster = DevCluster::start(programs, directory, &[]).await?;
    let connections = connect(&cluster.profile, options).await?;
    Ok((cluster.servers, connections))
}

async fn connect(profile: &Profile, options: &Options) -> Result<Connections, Problem> {
    let (usual, last_wins): (Name, Name) = ("default".parse()?, LAST_WINS.parse()?);
    let patch = BucketPatch { conflict_policy: Some(ConflictPolicy::Lww), ..BucketPatch::default() };
    let administrator = Administrator::connect(profile).await?;
    let bucket =
        Admin::SetBucket { name: last_wins.clone(), expects: BucketExpects::Either, patch: Box::new(patch) };
    administrator.ask_first_of(administrator.addresses(), &bucket).await?;
    let mut settings = Settings::default();
    if !options.offers.is_empty() {
        // At a fixed rate new requests keep arriving, so rejected ones are not retried.
        settings.rounds_max = 1;
    }
    let client =
        Client::connect_with(&profile.addresses, &profile.credentials(Plane::Client)?, settings).await?;
    Ok(Connections { client, profile: Box::new(profile.clone()), usual, last_wins })
}

impl Connections {
    pub(super) fn hand(&self) -> Hand {
        Hand { connections: self.clone(), seen: HashMap::new(), versions: HashMap::new() }
    }

    pub(super) async fn hand_with_own_client(&self) -> Result<Hand, Problem> {
        Ok(Self { client: Client::connect(&self.profile).await?, ..self.clone() }.hand())
    }

    fn bucket(&self, how: How) -> &Name {
        if how == How::Shared { &self.last_wins } else { &self.usual }
    }
}

impl Hand {
    /// Overwrites with the last known context, as an application would. Reads first if it has none.
    pub(super) async fn put(&mut self, key: &str, value: &Bytes, how: How) -> Result<(), Problem> {
        let (name, bucket) = (Key::new(key.to_owned())?, self.connections.bucket(how));
        let client = &self.connections.client;
        let context = match (how, self.seen.remove(key)) {
            (How::Again, None) => Some(client.get(bucket, &name, &GetOptions::default()).await?.context),
            (_, seen) => seen,
        };
        let options = PutOptions { context, ..PutOptions::default() };
        let written = client.put(bucket, &name, Value(value.clone()), &options).await?;
        if let Some(context) = written.context.filter(|_| how == How::Again) {
            self.seen.insert(key.to_owned(), context);
        }
        Ok(())
    }

    /// Replaces the version that it saw last. A conflict returns the current one.
    pub(super) async fn swap(&mut self, key: &str, value: &Bytes, how: How) -> Result<bool, Problem> {
        let Connections { client, usual, .. } = &self.connections;
        let expected = self.versions.get(key).copied().unwrap_or_else(Version::absent);
        let put = vec![Operation::Put(Value(value.clone()), Expiry::BucketDefault)];
        let (name, options) = (Key::new(key.to_owned())?, ConditionalOptions::default());
        let updated = client.apply(usual, &name, vec![expected.into()], put, &options).await?;
        if how != How::New {
            self.versions.insert(key.to_owned(), updated.version);
        } else if !updated.is_applied {
            return Err("a new key already exists".into());
        }
        Ok(updated.is_applied)
    }

    pub(super) async fn update(&self, key: &str, change: &Change) -> Result<(), Problem> {
        let (Connections { client, last_wins, .. }, key) = (&self.connections, Key::new(key.to_owned())?);
        match change {
            Change::Increment => client.counter_at(last_wins, &key).increment(1).await.map(drop),
            Change::Add(members) => client.set_at(last_wins, &key).add(members).await.map(drop),
            Change::Remove(member) => client.set_at(last_wins, &key).remove([member]).await.map(drop),
        }?;
        Ok(())
    }

    pub(super) async fn get(&self, key: &str, how: How) -> Result<usize, Problem> {
        let bucket = self.connections.bucket(how);
        let got =
            self.connections.client.get(bucket, &Key::new(key.to_owned())?, &GetOptions::default()).await?;
        Ok(got.siblings.iter().filter_map(|sibling| sibling.value.as_ref()).map(Value::len).sum())
    }
}
