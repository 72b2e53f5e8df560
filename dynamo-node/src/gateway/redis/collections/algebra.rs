//! SUNION, SINTER, SINTERCARD and SDIFF. Each key is read separately, so the sets are not one snapshot.

use std::collections::BTreeSet;

use bytes::Bytes;
use futures_util::future::try_join_all;

use super::sets;
use crate::gateway::redis::CONCURRENCY_MAX;
use crate::gateway::redis::codec::{self, BYTES_MAX, Error, Outcome, Reply, integer, keyword};
use crate::gateway::redis::database::{Database, parse_keys};

/// How several sets become one reply.
#[derive(Debug, Clone, Copy)]
pub(in crate::gateway::redis) enum Algebra {
    Union,
    Intersection,
    Difference,
    /// The size of the intersection, up to this limit.
    IntersectionSize(usize),
}

impl Algebra {
    /// Combines the replies of SMEMBERS for each key.
    pub(in crate::gateway::redis) fn of(self, replies: Vec<Reply>) -> Reply {
        let mut sets = replies.into_iter().map(|reply| match reply {
            Reply::Set(members) => BTreeSet::from_iter(members),
            _ => BTreeSet::new(),
        });
        let mut result = sets.next().unwrap_or_default();
        for set in sets {
            match self {
                Self::Union => result.extend(set),
                Self::Intersection | Self::IntersectionSize(_) => {
                    result.retain(|member| set.contains(member));
                }
                Self::Difference => result.retain(|member| !set.contains(member)),
            }
        }
        match self {
            Self::IntersectionSize(limit) => Reply::number(result.len().min(limit)),
            _ => Reply::Set(result.into_iter().collect()),
        }
    }

    async fn read(self, database: &Database, args: &[Bytes]) -> Outcome {
        let keys: Vec<_> = parse_keys(args)?;
        let call = sets::members();
        let held = database.backend.memory.buffers.charge();
        let mut replies = Vec::new();
        for keys in keys.chunks(CONCURRENCY_MAX) {
            let reads = keys.iter().map(|key| async {
                let outcome = database.call(key, &call).await;
                let bytes = codec::size(&outcome);
                if held.bytes() + bytes > BYTES_MAX {
                    return Err(Error::new("the sets exceed 64 MiB in total; request fewer keys"));
                }
                held.grow(bytes)?;
                outcome
            });
            replies.extend(try_join_all(reads).await?);
        }
        Ok(self.of(replies))
    }
}

pub(in crate::gateway::redis) async fn union(database: &Database, args: &[Bytes]) -> Outcome {
    Algebra::Union.read(database, args).await
}

pub(in crate::gateway::redis) async fn intersection(database: &Database, args: &[Bytes]) -> Outcome {
    Algebra::Intersection.read(database, args).await
}

pub(in crate::gateway::redis) async fn difference(database: &Database, args: &[Bytes]) -> Outcome {
    Algebra::Difference.read(database, args).await
}

pub(in crate::gateway::redis) async fn intersection_size(database: &Database, args: &[Bytes]) -> Outcome {
    let (keys, algebra) = counted_keys(args)?;
    algebra.read(database, keys).await
}

/// The arguments of SINTERCARD: `numkeys key [key ...] [LIMIT limit]`.
pub(in crate::gateway::redis) fn counted_keys(args: &[Bytes]) -> Result<(&[Bytes], Algebra), Error> {
    let size = |arg: &Bytes| usize::try_from(integer(arg).ok()?).ok();
    let (count, rest) = args.split_first().ok_or_else(Error::syntax)?;
    let count = size(count)
        .filter(|count| *count > 0)
        .ok_or_else(|| Error::new("numkeys should be greater than 0"))?;
    let (keys, options) = rest
        .split_at_checked(count)
        .ok_or_else(|| Error::new("Number of keys can't be greater than number of args"))?;
    let mut limit = 0;
    for pair in options.chunks(2) {
        limit = match pair {
            [option, limit] if keyword(option) == "LIMIT" => {
                size(limit).ok_or_else(|| Error::new("LIMIT can't be negative"))?
            }
            _ => return Err(Error::syntax()),
        };
    }
    Ok((keys, Algebra::IntersectionSize(if limit == 0 { usize::MAX } else { limit })))
}
