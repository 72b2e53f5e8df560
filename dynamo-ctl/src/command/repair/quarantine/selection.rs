//! Selects the quarantined records that a command applies to.

use crate::cluster::buckets::known;
use crate::prelude::*;
use crate::text::KeyEncoding;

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
    pub(super) node: Option<NodeRef>,
    /// Encoding of the KEY argument.
    #[arg(long, value_name = "ENCODING", default_value = "utf8")]
    key_encoding: KeyEncoding,
}

/// A [`Selection`] with the bucket resolved and the key decoded.
pub(super) struct RecordFilter {
    pub(super) bucket: Option<BucketId>,
    pub(super) key: Option<Key>,
}

impl Selection {
    pub(super) fn find(&self, map: &ClusterMap) -> Result<RecordFilter, Problem> {
        let bucket = self.bucket.as_ref().map(|name| known(map, name)).transpose()?.map(|(id, _)| id);
        let key = self.key.as_ref().map(|key| self.key_encoding.key(key)).transpose();
        let key = key.map_err(|cause| Problem::usage("invalid key").because(cause))?;
        Ok(RecordFilter { bucket, key })
    }
}

impl RecordFilter {
    pub(super) fn matches(&self, bucket: BucketId, key: &Key) -> bool {
        self.bucket.is_none_or(|wanted| wanted == bucket)
            && self.key.as_ref().is_none_or(|wanted| wanted == key)
    }

    /// The error for a selection that matches no record.
    pub(super) fn not_found(&self) -> Problem {
        let error = match &self.key {
            Some(key) => format!("`{}` is not quarantined", preview(key.as_bytes(), 80)),
            None => "no quarantined records".to_owned(),
        };
        Problem::new(Exit::NotFound, "not-quarantined", error)
            .with_hint("see `dynamo-ctl repair quarantine list`")
    }
}
