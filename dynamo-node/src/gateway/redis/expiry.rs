//! The commands about a value's time to live. It is part of the value, so to change it writes the value again.

use bytes::Bytes;

use super::codec::{Error, Outcome, Reply, integer, keyword};
use super::database::{Database, Life, key_of, value_of};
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
    fn scale(self) -> (i64, i64) {
        match self {
            Self::Seconds => (now_ms().cast_signed(), 1000),
            Self::Milliseconds => (now_ms().cast_signed(), 1),
            Self::UnixSeconds => (0, 1000),
            Self::UnixMilliseconds => (0, 1),
        }
    }

    fn moment_ms(self, time: i64) -> Option<u64> {
        let (zero_ms, step_ms) = self.scale();
        Some(time.checked_mul(step_ms)?.checked_add(zero_ms)?.max(0).cast_unsigned())
    }

    /// A time that has to be above zero.
    pub(super) fn life(self, time: &[u8], command: &str) -> Result<Life, Error> {
        Some(integer(time)?)
            .filter(|time| *time > 0)
            .and_then(|time| self.moment_ms(time))
            .map(Life::Until)
            .ok_or_else(|| invalid(command))
    }
}

fn invalid(command: &str) -> Error {
    Error::new(format_args!("invalid expire time in '{command}' command"))
}

/// `EX 10` and its like.
pub(super) fn life_of(option: &[u8], time: &[u8], command: &str) -> Result<Life, Error> {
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
    let (zero_ms, step_ms) = unit.scale();
    let in_unit = |at_ms: u64| {
        (i64::try_from(at_ms).unwrap_or(i64::MAX) - zero_ms).max(0).saturating_add(step_ms / 2) / step_ms
    };
    Ok(Reply::Integer(entry.map_or(-2, |entry| entry.expires_ms.map_or(-1, in_unit))))
}

pub(super) async fn expire(database: &Database, words: &[Bytes], unit: Unit) -> Outcome {
    let (key, [_, time, options @ ..]) = (key_of(words)?, words) else { return Err(Error::syntax()) };
    let mut options: Vec<String> = options.iter().map(|option| keyword(option)).collect();
    options.sort();
    options.dedup();
    let condition: fn(Option<u64>, u64) -> bool = match options.join(" ").as_str() {
        "" => |_, _| true,
        "NX" => |old, _| old.is_none(),
        "XX" => |old, _| old.is_some(),
        "GT" | "GT XX" => |old, new| old.is_some_and(|old| new > old),
        "LT" => |old, new| old.is_none_or(|old| new < old),
        "LT XX" => |old, new| old.is_some_and(|old| new < old),
        _ => return Err(Error::new("these options are not compatible; give NX, XX, GT or LT")),
    };
    let at_ms = unit.moment_ms(integer(time)?).ok_or_else(|| invalid("expire"))?;
    let Some(entry) = database.peek(&key).await?.filter(|entry| condition(entry.expires_ms, at_ms)) else {
        return Ok(Reply::Integer(0));
    };
    database.rewrite(&key, &entry, Life::Until(at_ms)).await.map(|()| Reply::Integer(1))
}

pub(super) async fn persist(database: &Database, words: &[Bytes]) -> Outcome {
    let key = key_of(words)?;
    let Some(entry) = database.peek(&key).await?.filter(|entry| entry.expires_ms.is_some()) else {
        return Ok(Reply::Integer(0));
    };
    database.rewrite(&key, &entry, Life::Endless).await.map(|()| Reply::Integer(1))
}

pub(super) async fn get_expiring(database: &Database, words: &[Bytes]) -> Outcome {
    let life = match words {
        [_] => None,
        [_, option] if keyword(option) == "PERSIST" => Some(Life::Endless),
        [_, option, time] => Some(life_of(option, time, "getex")?),
        _ => return Err(Error::syntax()),
    };
    let key = key_of(words)?;
    let entry = database.read(&key).await?;
    if let (Some(entry), Some(life)) = (&entry, life) {
        database.rewrite(&key, entry, life).await?;
    }
    Ok(value_of(entry))
}
