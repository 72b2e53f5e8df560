//! Reads keys from the source with pipelined commands. Sizes come first, so that no oversized value is fetched.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use dynamo_types::key::Value;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::types::{COLLECTION_BYTES_CEILING, COLLECTION_ENTRIES_CEILING, Collection};
use dynamo_types::wire::update::OperationError;
use redis::{Pipeline, Value as Reply};

use super::info::Clock;
use super::session::Session;
use super::source::failure;
use super::target::Target;
use crate::bulk::apply::{ImportLine, LineResult};
use crate::bulk::policy::LineOutcome;
use crate::data::types::errors::of_operation;
use crate::dump::sibling::ImportSibling;
use crate::prelude::*;

/// About how much is fetched at once.
const CHUNK_BYTES: u64 = 2 << 20;

/// Replies count towards `maxmemory`, so large ones make a full source evict keys.
const SMALL_CHUNK_BYTES: u64 = 32 << 10;

/// More than Redis needs for one entry besides its contents, which it may also round up to twice their size.
const ENTRY_OVERHEAD_MAX: u64 = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Type {
    String,
    Hash,
    Set,
}

/// A key that is worth fetching.
pub(super) struct Candidate {
    key: Key,
    held: Type,
    bytes: u64,
}

/// One database of the source.
#[derive(Clone)]
pub(super) struct Reader {
    pub(super) session: Session,
    pub(super) target: Target,
    pub(super) clock: Clock,
    pub(super) is_nearly_full: bool,
}

impl Reader {
    /// Returns the next cursor, which is 0 at the end, and distinct keys.
    pub(super) async fn scan(&mut self, cursor: u64, keys: u16) -> Result<(u64, Vec<Vec<u8>>), Problem> {
        let mut scan = redis::pipe();
        scan.cmd("SCAN").arg(cursor).arg("COUNT").arg(keys);
        let ((next, keys),): ((u64, BTreeSet<Vec<u8>>),) = self.session.query(&scan).await?;
        Ok((next, keys.into_iter().collect()))
    }

    /// The keys that the source does not have. Any error fails the call, since the caller may delete them.
    pub(super) async fn missing(&mut self, keys: Vec<Key>) -> Result<Vec<Key>, Problem> {
        let mut pipeline = redis::pipe();
        for key in &keys {
            pipeline.cmd("EXISTS").arg(key.as_bytes());
        }
        let found: Vec<u64> = self.session.query(&pipeline).await?;
        Ok(keys.into_iter().zip(found).filter(|(_, found)| *found == 0).map(|(key, _)| key).collect())
    }

    /// Divides the keys that may fit into chunks. The others get a result.
    pub(super) async fn measure(
        &mut self,
        keys: Vec<Vec<u8>>,
        results: &mut Vec<LineResult>,
    ) -> Result<Vec<Vec<Candidate>>, Problem> {
        let mut pipeline = redis::pipe();
        for key in &keys {
            pipeline.cmd("TYPE").arg(key);
        }
        let types = self.run(pipeline).await?;
        let mut typed = Vec::new();
        let mut pipeline = redis::pipe();
        for (key, reply) in keys.into_iter().zip(types) {
            match self.classify(&key, reply) {
                Ok(Some((key, held))) => {
                    let length = match held {
                        Type::String => "STRLEN",
                        Type::Hash => "HLEN",
                        Type::Set => "SCARD",
                    };
                    pipeline.cmd(length).arg(key.as_bytes());
                    if held != Type::String {
                        pipeline.cmd("MEMORY").arg("USAGE").arg(key.as_bytes());
                    }
                    typed.push((key, held));
                }
                Ok(None) => {}
                Err(problem) => results.push(self.skipped(&key, problem)),
            }
        }
        let mut replies = self.run(pipeline).await?.into_iter();
        let mut chunks = Vec::<Vec<_>>::new();
        let mut chunk_bytes = 0;
        let chunk_bytes_max = if self.is_nearly_full { SMALL_CHUNK_BYTES } else { CHUNK_BYTES };
        for (key, held) in typed {
            // A failure shows again when the key is fetched.
            let mut number = || replies.next().and_then(|reply| redis::from_redis_value::<u64>(reply).ok());
            let length = number().unwrap_or(0);
            let (entries, bytes) = if held == Type::String {
                (0, length)
            } else {
                (length, number().unwrap_or(CHUNK_BYTES / 16))
            };
            if let Err(problem) = self.check_estimate(held, entries, bytes) {
                results.push(self.skipped(key.as_bytes(), problem));
                continue;
            }
            chunk_bytes += bytes;
            let candidate = Candidate { key, held, bytes };
            if let Some(chunk) = chunks.last_mut()
                && chunk_bytes <= chunk_bytes_max
            {
                chunk.push(candidate);
            } else {
                chunk_bytes = candidate.bytes;
                chunks.push(vec![candidate]);
            }
        }
        Ok(chunks)
    }

    /// Reads values and deadlines. Keys that do not fit get a result, and those that are gone are dropped.
    pub(super) async fn fetch(
        &mut self,
        chunk: Vec<Candidate>,
        results: &mut Vec<LineResult>,
    ) -> Result<Vec<ImportLine>, Problem> {
        let mut pipeline = redis::pipe();
        for Candidate { key, held, .. } in &chunk {
            let contents = match held {
                Type::String => "GET",
                Type::Hash => "HGETALL",
                Type::Set => "SMEMBERS",
            };
            let deadline = if matches!(self.clock, Clock::Absolute) { "PEXPIRETIME" } else { "PTTL" };
            pipeline.cmd(contents).arg(key.as_bytes()).cmd(deadline).arg(key.as_bytes());
        }
        let asked_ms = now_ms();
        let mut replies = self.run(pipeline).await?.into_iter();
        let read_ms = asked_ms.midpoint(now_ms());
        let mut lines = Vec::new();
        for Candidate { key, held, .. } in chunk {
            let contents = replies.next().unwrap_or_default();
            let deadline = replies.next().unwrap_or_default();
            let version = match self.version(held, contents, deadline, read_ms) {
                Ok(Some(version)) => self.check_field_ttls(&key, &version).await.map(|()| version),
                Ok(None) => continue,
                Err(problem) => Err(problem),
            };
            match version {
                Ok(version) => lines.push(ImportLine {
                    line: lines.len() as u64,
                    bucket: self.target.bucket.name.clone(),
                    bytes: key.as_bytes().len() as u64 + version.bytes(),
                    key,
                    siblings: vec![version],
                    replaced_by: None,
                    export: None,
                }),
                Err(problem) => results.push(self.skipped(key.as_bytes(), problem)),
            }
        }
        Ok(lines)
    }

    /// The error of a single command is returned as its reply.
    async fn run(&mut self, mut pipeline: Pipeline) -> Result<Vec<Reply>, Problem> {
        if pipeline.is_empty() {
            return Ok(Vec::new());
        }
        self.session.query(pipeline.ignore_errors()).await
    }

    fn skipped(&self, key: &[u8], problem: Problem) -> LineResult {
        LineResult::of_key(&self.target.bucket.name, key, LineOutcome::Failed).failed(problem)
    }

    /// `None` if the key is gone.
    fn classify(&self, key: &[u8], reply: Reply) -> Result<Option<(Key, Type)>, Problem> {
        let held = match parse::<String>(reply)?.as_str() {
            "none" => return Ok(None),
            "string" => Type::String,
            "hash" => Type::Hash,
            "set" => Type::Set,
            other => return Err(unsupported(&format!("has the type {other}"))),
        };
        let key = Key::new(key.to_vec()).map_err(|error| {
            Problem::new(Exit::Refused, "bad-line", error.to_string())
                .with_hint("rename the key in the source, or leave it there with --exclude")
        })?;
        let bucket = &self.target.bucket;
        if held != Type::String && bucket.conflict_policy != ConflictPolicy::Lww && !bucket.linearizable {
            return Err(of_operation(&bucket.name, &key, OperationError::BucketKeepsSiblings));
        }
        Ok(Some((key, held)))
    }

    /// For a collection, `bytes` is its memory usage in Redis. That rules out only one that is far too large.
    fn check_estimate(&self, held: Type, entries: u64, bytes: u64) -> Result<(), Problem> {
        if held == Type::String {
            return self.check_value(bytes);
        }
        let least = bytes.saturating_sub(entries.saturating_mul(ENTRY_OVERHEAD_MAX)) / 2;
        self.check_collection(entries, if least > 8 * COLLECTION_BYTES_CEILING { bytes } else { 0 })
    }

    fn check_value(&self, bytes: u64) -> Result<(), Problem> {
        let max = self.target.value_bytes_max;
        if bytes <= max {
            return Ok(());
        }
        Err(Problem::new(Exit::Refused, "value-too-long", format!("has {bytes} bytes; the limit is {max}"))
            .with_hint("raise --value-max with `dynamo-ctl cluster set` or `bucket set`, up to 16MiB, and import again"))
    }

    fn check_collection(&self, entries: u64, bytes: u64) -> Result<(), Problem> {
        let Target { bucket, value_bytes_max, .. } = &self.target;
        let limits = bucket.collection_limits;
        let (size, max, ceiling, unit) = if entries > limits.entries_max() {
            (entries, limits.entries_max(), COLLECTION_ENTRIES_CEILING, "entries")
        } else if bytes > limits.bytes_max(*value_bytes_max) {
            (bytes, limits.bytes_max(*value_bytes_max), COLLECTION_BYTES_CEILING, "bytes")
        } else {
            return Ok(());
        };
        let hint = if size > ceiling {
            format!(
                "no bucket allows more than {ceiling} {unit}; split the key in the source, or leave it there with --exclude"
            )
        } else {
            // That command may create the bucket.
            let policy = if self.target.exists { "" } else { " --conflicts lww" };
            format!(
                "run `dynamo-ctl bucket set {}{policy} --collection-{unit}-max {ceiling}`, and import again",
                bucket.name
            )
        };
        Err(Problem::new(
            Exit::Refused,
            "collection-too-large",
            format!("has {size} {unit}; the limit is {max}"),
        )
        .with_hint(hint))
    }

    /// `None` if the key is gone.
    fn version(
        &self,
        held: Type,
        contents: Reply,
        deadline: Reply,
        read_ms: u64,
    ) -> Result<Option<ImportSibling>, Problem> {
        let value = |bytes: Bytes| Value::from(bytes);
        let (value, collection) = match held {
            Type::String => (parse::<Option<Bytes>>(contents)?.map(value), None),
            Type::Hash => {
                let fields = parse::<BTreeMap<Bytes, Bytes>>(contents)?.into_iter();
                (
                    None,
                    Some(Collection::Map(fields.map(|(field, held)| (value(field), value(held))).collect())),
                )
            }
            Type::Set => {
                (None, Some(Collection::Set(parse::<Vec<Bytes>>(contents)?.into_iter().map(value).collect())))
            }
        };
        let expires_ms = match (parse::<i64>(deadline)?, self.clock) {
            (-1, _) => None,
            (..0, _) => return Ok(None),
            (deadline_ms, Clock::Absolute) => Some(deadline_ms.cast_unsigned()),
            (ttl_ms, Clock::Relative { offset_ms }) => {
                Some(read_ms.saturating_add_signed(offset_ms.saturating_add(ttl_ms)))
            }
        };
        let collection = collection.filter(|collection| !collection.is_empty());
        match (&value, &collection) {
            (Some(value), _) => self.check_value(value.len() as u64)?,
            (_, Some(collection)) => {
                self.check_collection(collection.len() as u64, collection.bytes() as u64)?;
            }
            _ => return Ok(None),
        }
        Ok(Some(ImportSibling {
            value,
            collection,
            expires_ms,
            written_ms: None,
            conditions: None,
            ancestor: None,
        }))
    }

    /// A field that was meant to expire must not be kept forever.
    async fn check_field_ttls(&mut self, key: &Key, version: &ImportSibling) -> Result<(), Problem> {
        if !self.target.has_field_ttls {
            return Ok(());
        }
        let Some(Collection::Map(fields)) = &version.collection else {
            return Ok(());
        };
        let mut command = redis::pipe();
        command.cmd("HPTTL").arg(key.as_bytes()).arg("FIELDS").arg(fields.len());
        for field in fields.keys() {
            command.arg(field.as_bytes());
        }
        let (ttls,): (Vec<i64>,) = self.session.query(&command).await?;
        if ttls.iter().any(|ttl| *ttl >= 0) {
            Err(unsupported("has fields with their own TTL"))
        } else {
            Ok(())
        }
    }
}

fn parse<T: redis::FromRedisValue>(reply: Reply) -> Result<T, Problem> {
    let parsed = reply.extract_error().and_then(|reply| Ok(redis::from_redis_value(reply)?));
    parsed.map_err(|error| match error.code() {
        Some("WRONGTYPE") => Problem::new(Exit::Conflict, "conflict", "changed its type while it was read"),
        _ => Problem { exit: Exit::Refused, ..failure(error) },
    })
}

fn unsupported(what: &str) -> Problem {
    Problem::new(Exit::Refused, "wrong-type", format!("{what}, which is not supported")).with_hint(
        "leave such keys in Redis with --exclude PATTERN; dynamo-migration(7) lists what is supported",
    )
}
