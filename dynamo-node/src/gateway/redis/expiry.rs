//! The commands about a value's time to live. It is part of the value, so to change it writes the value again.

use bytes::Bytes;
use dynamo_core::gateway::{Command, Condition, Expiry};

use super::codec::{Error, Outcome, Reply, integer, keyword};
use super::database::{Database, key_of, value_of};
use crate::gateway::backend::now_ms;

/// How a command names a moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    Seconds,
    Milliseconds,
    UnixSeconds,
    UnixMilliseconds,
}

impl Unit {
    /// From when it counts, and in steps of how many milliseconds.
    fn scale(self, now_ms: u64) -> (i64, i64) {
        match self {
            Self::Seconds => (now_ms.cast_signed(), 1000),
            Self::Milliseconds => (now_ms.cast_signed(), 1),
            Self::UnixSeconds => (0, 1000),
            Self::UnixMilliseconds => (0, 1),
        }
    }

    /// `None`: the time does not fit into Redis's 64 bits.
    fn expiry(self, time: i64) -> Option<Expiry> {
        let (zero_ms, step_ms) = self.scale(now_ms());
        let ms =
            time.checked_mul(step_ms).filter(|ms| ms.checked_add(zero_ms).is_some())?.max(0).cast_unsigned();
        Some(if matches!(self, Self::Seconds | Self::Milliseconds) {
            Expiry::After(ms)
        } else {
            Expiry::At(ms)
        })
    }

    /// A time that has to be above zero.
    pub(super) fn life(self, time: &[u8], command: &str) -> Result<Expiry, Error> {
        Some(integer(time)?)
            .filter(|time| *time > 0)
            .and_then(|time| self.expiry(time))
            .ok_or_else(|| invalid(command))
    }
}

fn invalid(command: &str) -> Error {
    Error::new(format_args!("invalid expire time in '{command}' command"))
}

/// `EX 10` and its like.
pub(super) fn life_of(option: &[u8], time: &[u8], command: &str) -> Result<Expiry, Error> {
    let unit = match keyword(option).as_str() {
        "EX" => Unit::Seconds,
        "PX" => Unit::Milliseconds,
        "EXAT" => Unit::UnixSeconds,
        "PXAT" => Unit::UnixMilliseconds,
        _ => return Err(Error::syntax()),
    };
    unit.life(time, command)
}

pub(super) async fn tell(database: &Database, words: &[Bytes], unit: Unit) -> Outcome {
    let entry = database.peek(&key_of(words)?).await?;
    let (zero_ms, step_ms) = unit.scale(database.backend.now_ms());
    let in_unit = |at_ms: u64| {
        (i64::try_from(at_ms).unwrap_or(i64::MAX) - zero_ms).max(0).saturating_add(step_ms / 2) / step_ms
    };
    Ok(Reply::Integer(entry.map_or(-2, |entry| entry.expires_ms.map_or(-1, in_unit))))
}

pub(super) fn parse_expire(words: &[Bytes], unit: Unit) -> Result<Command, Error> {
    let [_, time, options @ ..] = words else { return Err(Error::syntax()) };
    let mut options: Vec<String> = options.iter().map(|option| keyword(option)).collect();
    options.sort();
    options.dedup();
    let condition = match options.join(" ").as_str() {
        "" => Condition::Always,
        "NX" => Condition::HasNoTtl,
        "XX" => Condition::HasTtl,
        "GT" | "GT XX" => Condition::Later,
        "LT" => Condition::Earlier,
        "LT XX" => Condition::HasTtlAndEarlier,
        _ => return Err(Error::new("these options are not compatible; use NX, XX, GT or LT")),
    };
    Ok(Command::Expire(unit.expiry(integer(time)?).ok_or_else(|| invalid("expire"))?, condition))
}

pub(super) async fn expire(database: &Database, words: &[Bytes], unit: Unit) -> Outcome {
    Ok(Reply::Integer(database.run(&key_of(words)?, parse_expire(words, unit)?).await?.into()))
}

pub(super) async fn persist(database: &Database, words: &[Bytes]) -> Outcome {
    let command = Command::Expire(Expiry::Never, Condition::HasTtl);
    Ok(Reply::Integer(database.run(&key_of(words)?, command).await?.into()))
}

pub(super) fn parse_get_expiring(words: &[Bytes]) -> Result<Option<Expiry>, Error> {
    match words {
        [_] => Ok(None),
        [_, option] if keyword(option) == "PERSIST" => Ok(Some(Expiry::Never)),
        [_, option, time] => life_of(option, time, "getex").map(Some),
        _ => Err(Error::syntax()),
    }
}

pub(super) async fn get_expiring(database: &Database, words: &[Bytes]) -> Outcome {
    let (expiry, key) = (parse_get_expiring(words)?, key_of(words)?);
    Ok(value_of(match expiry {
        Some(expiry) => database.read_and_run(&key, Command::Expire(expiry, Condition::Always)).await?,
        None => database.read(&key).await?,
    }))
}
