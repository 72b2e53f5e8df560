//! Selects the quarantined records that a command applies to.

use shared::id::BucketId;

use crate::command::place::unknown_bucket;
use crate::prelude::*;
use crate::text::{KeyEncoding, preview};

/// Which records.
#[derive(Debug, Args)]
pub(super) struct Selection {
    /// The key.
    #[arg(value_name = "KEY", required_unless_present = "all", conflicts_with = "all")]
    key: Option<OsString>,
    /// Every quarantined record.
    #[arg(long)]
    pub(super) all: bool,
    /// Only this bucket.
    #[arg(short, long, value_name = "NAME")]
    bucket: Option<Name>,
    /// Only this node's quarantine.
    #[arg(long, value_name = "NODE")]
    pub(super) node: Option<Name>,
    /// Encoding of the KEY argument.
    #[arg(long, value_name = "ENCODING", default_value = "utf8")]
    key_encoding: KeyEncoding,
}

/// A [`Selection`] with the bucket resolved and the key decoded.
pub(super) struct Wanted {
    pub(super) bucket: Option<BucketId>,
    pub(super) key: Option<Key>,
}

impl Selection {
    pub(super) fn find(&self, map: &ClusterMap) -> Result<Wanted, Problem> {
        let bucket = match &self.bucket {
            Some(name) => Some(map.bucket_named(name).ok_or_else(|| unknown_bucket(map, name))?.0),
            None => None,
        };
        let key = self.key.as_ref().map(|key| self.key_encoding.key(key)).transpose();
        let key = key.map_err(|wrong| Problem::usage("invalid key").because(wrong))?;
        Ok(Wanted { bucket, key })
    }
}

impl Wanted {
    pub(super) fn fits(&self, bucket: BucketId, key: &Key) -> bool {
        self.bucket.is_none_or(|wanted| wanted == bucket)
            && self.key.as_ref().is_none_or(|wanted| wanted == key)
    }

    /// The error for a selection that matches no record.
    pub(super) fn not_there(&self) -> Problem {
        let error = match &self.key {
            Some(key) => format!("`{}` is not quarantined", preview(key.as_bytes(), 80)),
            None => "no quarantined records".to_owned(),
        };
        Problem::new(Exit::NotFound, "not-quarantined", error)
            .try_this("see `dynamo-ctl repair quarantine list`")
    }
}
