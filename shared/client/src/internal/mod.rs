//! What Dynamo's own programs need beyond the API for applications. **Any release may change or remove it.**
//!
//! The methods that this module adds to public types are hidden from their documentation.

mod build;
mod channel;
pub mod json;
mod records;
mod requests;

use std::sync::Arc;
use std::time::Duration;

use dynamo_transport::Credentials;
use dynamo_types::key::Value;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::Plane;
use dynamo_types::wire::client::Ancestry;
use dynamo_types::wire::rpc::{Options, Origin};
use serde::de::DeserializeOwned;
use tokio::time::Instant;

pub use self::channel::{Channel, ChannelError};
pub use self::records::{Record, RecordCursor};
pub use crate::address::resolve;
use crate::batch::BatchWrite;
use crate::client::Client;
pub use crate::clock::now_ms;
use crate::clock::now_us;
pub use crate::error::{Attempt, AttemptError};
use crate::error::{Attempts, ClientError};
pub use crate::host_port::is_written_well;
use crate::merge::Merge;
use crate::options::WriteMode;
use crate::profile::{Profile, ProfileError, Profiles, parse_toml};
pub use crate::request::call::{any_type, deadline_after};

#[doc(hidden)]
impl Client {
    /// The cached cluster map.
    pub fn map(&self) -> Arc<ClusterMap> {
        self.whole_map()
    }

    /// Refreshes and returns the cluster map.
    pub async fn refresh(&self) -> Result<Arc<ClusterMap>, ClientError> {
        self.refresh_map(Options::default()).await?;
        Ok(self.map())
    }

    /// A map that has every change made before this call. It fails unless a node can reach half of the members.
    pub async fn confirmed_map(&self) -> Result<Arc<ClusterMap>, ClientError> {
        let mut confirmed = Options::default();
        confirmed.confirms_metadata = true;
        self.refresh_map(confirmed).await?;
        Ok(self.map())
    }

    /// The longest round-trip time between nodes, as they last reported it. It is zero on a LAN.
    pub fn farthest_rtt(&self) -> Duration {
        self.dispatcher().distances.farthest()
    }

    /// The local time in Unix milliseconds, corrected if it is far from the cluster's.
    pub fn cluster_time_ms(&self) -> u64 {
        self.dispatcher().clock.correct(now_us()) / 1_000
    }

    /// When a request with this timeout, or else the default one, ends.
    pub fn deadline(&self, timeout: Option<Duration>) -> Instant {
        deadline_after(timeout.unwrap_or(self.dispatcher().settings.timeout))
    }
}

#[doc(hidden)]
impl BatchWrite {
    /// Writes with this timestamp, as a restore does. Under last-writer-wins it then loses to newer writes.
    /// Without one, it writes as [`Client::overwrite`] does.
    #[must_use]
    pub fn with_origin(self, origin: Option<Origin>) -> Self {
        Self { mode: origin.map_or(WriteMode::Overwrite, WriteMode::Backdate), ..self }
    }

    /// Says what the value was derived from, if not from the versions that its context covers.
    #[must_use]
    pub fn with_ancestry(self, ancestry: Ancestry) -> Self {
        Self { ancestry, ..self }
    }

    /// Prefers the same coordinator as a single put. Otherwise a write with a context may go to any of the nearest owners.
    #[must_use]
    pub fn with_first_owner(self, needs_first_owner: bool) -> Self {
        Self { needs_first_owner, ..self }
    }
}

#[doc(hidden)]
impl Merge {
    /// The result for an editor, with markers around the undecided paths. JSON is indented. `None` for binary values.
    pub fn draft(&self, marker_len: usize, label: impl Fn(usize) -> String) -> Option<String> {
        self.write_draft(marker_len, &label)
    }

    /// Undoes the layout of a draft that has no markers left. Broken JSON is returned as it is.
    pub fn value_of_draft(&self, edited: &[u8]) -> Value {
        self.read_draft(edited)
    }
}

#[doc(hidden)]
impl Attempts {
    pub fn new(attempts: Vec<Attempt>) -> Self {
        Self(attempts)
    }

    pub fn into_vec(self) -> Vec<Attempt> {
        self.0
    }
}

#[doc(hidden)]
impl Profile {
    /// The credentials for a plane, read from their files. An operator sees masked keys, so status prefers a usable admin certificate.
    pub fn credentials(&self, plane: Plane) -> Result<Credentials, ProfileError> {
        if plane == Plane::Status
            && let Ok(admin) = self.credentials(Plane::Admin)
        {
            return Ok(admin);
        }
        let pair = self.pair_for(plane)?;
        Ok(Credentials::read(&self.ca, &pair.cert, &pair.key)?)
    }
}

#[doc(hidden)]
impl Profiles {
    /// The text that was loaded.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Parses the text again, for a table that the client does not read.
    pub fn parse_as<T: DeserializeOwned>(&self) -> Result<T, ProfileError> {
        parse_toml(self.path(), &self.text)
    }
}
