//! Looks up buckets in the cluster metadata, and confirms that it is current before anything is reported as absent.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Intake;
use dynamo_core::metadata::ClusterMetadata;
use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::Name;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Author;
use dynamo_types::wire::rpc::Verb;
use dynamo_types::wire::settings::BucketConfigPatch;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::{Backend, Bucket, TIMEOUT, unexpected_response};
use crate::audit::Caller;
use crate::context::inbox::NodeRequest;
use crate::control;

/// The backoff between attempts to create a bucket, which can lose to concurrent metadata changes.
const CREATE_PAUSES_MS: [u64; 5] = [10, 50, 150, 400, 900];

/// If the node cannot confirm its metadata this long after startup, it uses its stored copy, like any
/// partitioned node.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Lets concurrent requests share one metadata confirmation or bucket creation.
#[derive(Debug)]
pub(super) struct MetadataSync {
    started: Instant,
    was_confirmed: AtomicBool,
    /// When the last confirmation began, and its result.
    confirmation: Mutex<Option<(Instant, Result<(), Failure>)>>,
    creating: Mutex<()>,
}

impl MetadataSync {
    pub(super) fn new() -> Self {
        Self {
            started: Instant::now(),
            was_confirmed: AtomicBool::new(false),
            confirmation: Mutex::default(),
            creating: Mutex::default(),
        }
    }
}

impl Backend {
    /// This node's current cluster metadata.
    pub(in crate::gateway) fn metadata(&self) -> Result<Arc<ClusterMetadata>, Failure> {
        self.server
            .metadata
            .borrow()
            .clone()
            .ok_or_else(|| Failure::Waiting { node: self.server.name.to_string() })
    }

    /// Looks up a bucket in the local metadata, which may be stale. Only [`Self::find_bucket`] can prove
    /// absence.
    pub(in crate::gateway) fn bucket(&self, name: &Name) -> Result<Bucket, Failure> {
        let state = &self.metadata()?.state;
        let found = state.buckets.iter().find(|(_, bucket)| bucket.name == *name);
        let (&id, bucket) = found.ok_or_else(|| Failure::NoSuchBucket { name: name.to_string() })?;
        Ok(Bucket {
            id,
            policy: bucket.conflict_policy,
            value_bytes_max: bucket.value_bytes_max.unwrap_or(state.value_bytes_max),
        })
    }

    /// Creates a last-writer-wins bucket unless it already exists. The change is audited like any other.
    pub(in crate::gateway) async fn create(&self, name: &Name, from: SocketAddr) -> Result<Bucket, Failure> {
        let _guard = self.metadata.creating.lock().await;
        let mut failure = unexpected_response();
        for pause_ms in CREATE_PAUSES_MS {
            if self.bucket(name).is_ok() {
                break;
            }
            let mut patch = Box::<BucketConfigPatch>::default();
            patch.conflict_policy = Some(ConflictPolicy::Lww);
            let command =
                Command::ConfigureBucket { name: name.clone(), expects: BucketExpects::Absent, patch };
            let author =
                Author { name: format!("the gateway of {}", self.server.name), serial: String::new() };
            let caller = Caller { known: Some((author.name.clone(), String::new())), from };
            let command = control::audit(&self.server, &caller, author, command).await?;
            match self
                .dispatch(|to| self.server.dispatcher.request_node(NodeRequest::Command(command, to)))
                .await?
            {
                Reply::Command(Err(lost @ Failure::NoMajority { .. })) => return Err(lost),
                Reply::Command(Err(refused)) => failure = refused,
                _ => {}
            }
            sleep(Duration::from_millis(pause_ms)).await;
        }
        self.bucket(name).map_err(|_| failure)
    }

    /// Looks up a bucket, including one that was just created through another node.
    pub(in crate::gateway) async fn find_bucket(&self, name: &Name) -> Result<Bucket, Failure> {
        match self.bucket(name) {
            Err(Failure::NoSuchBucket { .. }) => {
                Box::pin(self.confirm_metadata()).await?;
                self.bucket(name)
            }
            found => found,
        }
    }

    /// Whether the node has just started, and may have missed a revocation while it was down.
    pub(in crate::gateway) fn is_starting(&self) -> bool {
        !self.metadata.was_confirmed.load(Relaxed) && self.metadata.started.elapsed() < STARTUP_TIMEOUT
    }

    /// Keeps the node unready while it would refuse every access token.
    pub(in crate::gateway) async fn finish_starting(self: Arc<Self>) {
        let has_tokens = || self.metadata().map_or(true, |metadata| !metadata.state.access_tokens.is_empty());
        while self.is_starting() && has_tokens() && self.confirm_metadata().await.is_err() {
            sleep(Duration::from_millis(100)).await;
        }
        self.lifecycle().set_refuses_tokens(false);
    }

    /// Waits until this node knows every change that was decided before the call. A failure is retryable.
    pub(in crate::gateway) async fn confirm_metadata(&self) -> Result<(), Failure> {
        let called = Instant::now();
        let mut last = self.metadata.confirmation.lock().await;
        if let Some((_, result)) = last.as_ref().filter(|(began, _)| *began > called) {
            return result.clone();
        }
        let began = Instant::now();
        let result = self.query_voters().await;
        self.metadata.was_confirmed.fetch_or(result.is_ok(), Relaxed);
        *last = Some((began, result.clone()));
        result
    }

    async fn query_voters(&self) -> Result<(), Failure> {
        let mut request = self.new_request(Verb::Map { known_version: u64::MAX });
        request.options.confirms_metadata = true;
        let response = self.attempt(request, Intake::Bulk).await?;
        response.result?;
        // The runtime may publish the version after it has answered.
        let mut published = self.server.metadata.subscribe();
        let version = Some(response.state_version);
        let current = published.wait_for(|known| known.as_ref().map(|known| known.state.version) >= version);
        timeout(TIMEOUT, current).await.map(drop).map_err(|_| self.busy(BusyCause::Metadata))
    }
}
