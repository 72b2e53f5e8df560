//! The versions that a put replaces. A pipeline that has failed must not replace siblings with nothing, and `pipefail`
//! cannot prevent that, because all stages run.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileTypeExt;

use dynamo_client::{Client, ConflictPolicy, GetOptions, Precondition};
use dynamo_types::context::Context;
use dynamo_types::key::Value;
use dynamo_types::wire::client::Got;

use crate::args::condition::Condition;
use crate::expiry::{later, time_to_live};
use crate::prelude::*;

/// Where an empty value came from, unless the user typed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EmptyInput {
    Pipe,
    File,
}

impl EmptyInput {
    pub(crate) fn of(argument: &OsStr, is_literal: bool, value: &Value) -> Option<Self> {
        let is_pipe =
            |path| std::fs::metadata(OsStr::from_bytes(path)).is_ok_and(|file| file.file_type().is_fifo());
        match argument.as_bytes() {
            _ if is_literal || !value.as_bytes().is_empty() => None,
            b"-" => Some(Self::Pipe),
            [b'@', path @ ..] => Some(if is_pipe(path) { Self::Pipe } else { Self::File }),
            _ => None,
        }
    }

    /// Checks a write that replaces these versions.
    fn check(self, output: &mut Output, key: &Key, got: &Got) -> Result<(), Problem> {
        let values = got.siblings.iter().flat_map(|sibling| &sibling.value);
        let bytes: u64 = values.map(|value| value.len() as u64).sum();
        let key = preview(key.as_bytes(), 80);
        let siblings = got.siblings.len();
        if bytes == 0 {
            return Ok(());
        }
        if siblings > 1 && self == Self::Pipe {
            let error =
                format!("the input is empty, and `{key}` has {siblings} siblings; nothing was written");
            return Err(Problem::new(Exit::Conflict, "siblings", error)
                .because("an earlier command in the pipeline may have failed, as `get` does for a key with siblings")
                .with_hint("merge them with `dynamo-ctl conflict resolve`, or pass '' to write an empty value"));
        }
        output.note(&format!(
            "the input is empty, so this replaces {} in `{key}` with an empty value",
            format_bytes(bytes)
        ));
        Ok(())
    }
}

/// Decides which versions a put replaces.
pub(crate) struct Replacement<'a> {
    pub(crate) bucket: &'a Name,
    pub(crate) key: &'a Key,
    /// From `--context-in`.
    pub(crate) given: Option<Context>,
    pub(crate) update: bool,
    pub(crate) ttl: Option<Duration>,
    pub(crate) condition: &'a Condition,
    pub(crate) empty: Option<EmptyInput>,
}

impl Replacement<'_> {
    /// The context and the TTL to write with.
    pub(crate) async fn resolve(
        self,
        client: &Client,
        options: &GetOptions,
        output: &mut Output,
    ) -> Result<(Option<Context>, Option<Duration>), Problem> {
        let read = || client.get_any(self.bucket, self.key, options);
        if self.update {
            let got = read().await?;
            self.empty.map_or(Ok(()), |empty| empty.check(output, self.key, &got))?;
            let values = got.siblings.iter().filter(|sibling| sibling.value.is_some());
            let expiry = values.map(|sibling| sibling.expires_ms).reduce(later);
            let remaining = expiry.map(|expires_ms| time_to_live(expires_ms, client.cluster_time_ms()));
            return Ok((Some(got.context), self.ttl.or(remaining)));
        }
        if let Some(empty) = self.empty
            && self.may_replace(&client.map())
        {
            // This write needs no read, so it stays available while reads fail.
            match read().await {
                Ok(got) => empty.check(output, self.key, &got)?,
                Err(_) => output.note("the input is empty, so this writes an empty value"),
            }
        }
        Ok((self.given, self.ttl))
    }

    fn may_replace(&self, map: &ClusterMap) -> bool {
        let is_lww = map
            .bucket_named(self.bucket)
            .is_some_and(|(_, bucket)| bucket.conflict_policy == ConflictPolicy::Lww);
        self.condition
            .precondition()
            .map_or(is_lww || self.given.is_some(), |condition| condition != Precondition::Absent)
    }
}
