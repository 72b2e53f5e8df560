//! Commands on one key, as an optional read followed by an optional write.

use dynamo_types::context::Context;
use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::key::{Key, Value};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{Ancestry, Got, Put, Sibling};
use dynamo_types::wire::rpc::{LATE_MS, Origin, Stamping};
use dynamo_types::wire::update::Contents;
pub use dynamo_types::wire::update::{Expiry, TtlCondition as Condition};

use crate::version::Actor;

/// Whether a read found a value that an update wrote. Its TTL then has to be changed by an update too.
pub fn is_conditionally_written(got: &Got) -> bool {
    got.siblings.iter().any(|sibling| sibling.value.is_some() && sibling.dot.actor == Actor::CONSENSUS.0)
}

/// Whether a version was written so long after a command arrived that the command must not replace it (rule P22).
pub fn is_later(version: &Sibling, arrived_ms: u64) -> bool {
    version.wall_ms > arrived_ms.saturating_add(LATE_MS)
}

/// Fails if a late command has read a later version. The core cannot tell, because the write's context covers that version.
pub fn check_not_overtaken(got: &Got, arrived_ms: u64, age_ms: u32) -> Result<(), Failure> {
    // For a prompt command, such a version comes from a fast clock.
    let is_late = u64::from(age_ms) >= LATE_MS;
    // A TTL change keeps the time of its version, so only the clock shows it.
    let has_later_entry = || got.clock.iter().any(|entry| entry.wall_ms > arrived_ms.saturating_add(LATE_MS));
    let is_overtaken = |version: &Sibling| {
        is_later(version, arrived_ms) || (version.policy == ConflictPolicy::Siblings && has_later_entry())
    };
    if is_late && got.siblings.iter().any(is_overtaken) {
        return Err(Failure::Overtaken { waited_ms: age_ms });
    }
    Ok(())
}

/// A command needs a single value, but the key has this many conflicting siblings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Conflict(pub usize);

/// The only value of a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub value: Value,
    /// The expiry time, in milliseconds since the Unix epoch.
    pub expires_ms: Option<u64>,
    /// The context for replacing this value.
    pub context: Context,
    written_ms: u64,
}

impl Entry {
    /// Extracts the value from a read. Siblings with equal values count as one, with the latest expiry.
    pub fn of(got: &Got) -> Result<Option<Self>, Conflict> {
        match Contents::of(&got.siblings) {
            Contents::Absent => Ok(None),
            Contents::Value(value, expires_ms) => {
                let longest = got.siblings.iter().rfind(|sibling| sibling.expires_ms == expires_ms);
                let written_ms = longest.map_or(0, |sibling| sibling.wall_ms);
                Ok(Some(Self { value, expires_ms, written_ms, context: got.context.clone() }))
            }
            _ => Err(Conflict(got.siblings.len())),
        }
    }
}

/// A command that may change a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// SET and its variants.
    Set {
        value: Value,
        /// `None` keeps the current expiry.
        expiry: Option<Expiry>,
        /// The context supplied by the client.
        context: Option<Context>,
    },
    /// DEL: deletes every sibling.
    Delete,
    /// EXPIRE, PERSIST and GETEX. With a time that has passed it deletes the value that was read, as GETDEL does.
    Expire(Expiry, Condition),
}

impl Command {
    /// GETDEL.
    pub const TAKE: Self = Self::Expire(Expiry::At(0), Condition::Always);

    /// Whether [`Self::decide`] needs the result of a read.
    pub fn reads_first(&self) -> bool {
        !matches!(self, Self::Set { expiry: Some(_), .. })
    }

    /// What to write at the cluster time `now_us`, in microseconds since 1970, if anything.
    pub fn decide(
        self,
        got: Option<&Got>,
        policy: ConflictPolicy,
        now_us: u64,
    ) -> Result<Option<Mutation>, Conflict> {
        let entry = || got.map_or(Ok(None), Entry::of);
        Ok(match self {
            Self::Set { value, expiry, context } => {
                let expiry = match expiry {
                    Some(expiry) => expiry,
                    None => entry()?.map_or(Expiry::BucketDefault, |old| {
                        old.expires_ms.map_or(Expiry::Never, Expiry::At)
                    }),
                };
                Some(Mutation::new(value, expiry, context, now_us))
            }
            Self::Delete => {
                // A value that looks expired here may be live elsewhere. Under last-writer-wins the tombstone also beats one that the read missed.
                let is_needed = |got: &&Got| policy == ConflictPolicy::Lww || !got.clock.is_empty();
                got.filter(is_needed).map(|got| Mutation::deletion(Some(got.context.clone()), now_us))
            }
            Self::Expire(expiry, condition) => {
                let entry =
                    entry()?.filter(|entry| condition.holds(entry.expires_ms, expiry.at_ms(now_us / 1_000)));
                entry.map(|Entry { value, context, written_ms, .. }| {
                    let mut mutation = Mutation::new(value, expiry, Some(context), now_us);
                    if mutation.value.is_some() {
                        mutation.stamping = Stamping::Backdated(Origin::new(written_ms, policy));
                    }
                    mutation
                })
            }
        })
    }
}

/// The write that a command has decided on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mutation {
    /// `None` deletes.
    pub value: Option<Value>,
    /// Identifies the versions to replace.
    pub context: Option<Context>,
    /// How it ranks under last-writer-wins.
    pub stamping: Stamping,
    time_to_live_ms: Option<u64>,
}

impl Mutation {
    fn deletion(context: Option<Context>, now_us: u64) -> Self {
        Self { value: None, context, stamping: Stamping::At(now_us), time_to_live_ms: None }
    }

    fn new(value: Value, expiry: Expiry, context: Option<Context>, now_us: u64) -> Self {
        let now_ms = now_us / 1_000;
        let time_to_live_ms = match expiry.at_ms(now_ms) {
            Some(at_ms) if at_ms <= now_ms => return Self::deletion(context, now_us),
            Some(at_ms) => Some(at_ms - now_ms),
            None => (expiry == Expiry::Never).then_some(0),
        };
        Self { value: Some(value), context, stamping: Stamping::At(now_us), time_to_live_ms }
    }

    /// Converts to a put with the bucket's settings. The TTL is relative to the time of the decision, which
    /// the request must carry.
    pub fn into_put(self, bucket: BucketId, key: Key) -> Put {
        let Self { value, context, time_to_live_ms, .. } = self;
        Put {
            bucket,
            key,
            value,
            context,
            w: None,
            strict: None,
            durability: None,
            time_to_live_ms,
            ancestry: Ancestry::Context,
            protects_unseen: false,
        }
    }
}
