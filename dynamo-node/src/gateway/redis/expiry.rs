//! The TTL commands. A plain string stores its TTL with the value, so changing it rewrites the value.

use bytes::Bytes;
use dynamo_core::gateway::{Condition, Expiry};
use dynamo_types::wire::update::Operation;

use super::call::{Call, Format};
use super::codec::{Error, integer, keyword};
use crate::gateway::backend::now_ms;

/// The unit and origin of a time argument.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    Seconds,
    Milliseconds,
    UnixSeconds,
    UnixMilliseconds,
}

impl Unit {
    /// The unit's origin and length, both in milliseconds.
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

    /// Converts `at_ms` to this unit, rounding to nearest.
    pub(super) fn convert(self, at_ms: u64, now_ms: u64) -> i64 {
        let (zero_ms, step_ms) = self.scale(now_ms);
        (i64::try_from(at_ms).unwrap_or(i64::MAX) - zero_ms).max(0).saturating_add(step_ms / 2) / step_ms
    }

    /// Parses an expiry time, which must be positive.
    pub(super) fn parse_expiry(self, time: &[u8], command: &str) -> Result<Expiry, Error> {
        Some(integer(time)?)
            .filter(|time| *time > 0)
            .and_then(|time| self.expiry(time))
            .ok_or_else(|| invalid(command))
    }
}

fn invalid(command: &str) -> Error {
    Error::new(format_args!("invalid expire time in '{command}' command"))
}

/// Parses an option such as `EX 10`.
pub(super) fn parse_expiry_option(option: &[u8], time: &[u8], command: &str) -> Result<Expiry, Error> {
    let unit = match keyword(option).as_str() {
        "EX" => Unit::Seconds,
        "PX" => Unit::Milliseconds,
        "EXAT" => Unit::UnixSeconds,
        "PXAT" => Unit::UnixMilliseconds,
        _ => return Err(Error::syntax()),
    };
    unit.parse_expiry(time, command)
}

pub(super) fn ttl(unit: Unit) -> Call {
    Call { operation: Operation::GetExpiry, format: Format::Time(unit) }
}

pub(super) fn expire(args: &[Bytes], unit: Unit) -> Result<Call, Error> {
    let [_, time, options @ ..] = args else { return Err(Error::syntax()) };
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
    Ok(Operation::Expire(unit.expiry(integer(time)?).ok_or_else(|| invalid("expire"))?, condition).into())
}

pub(super) const PERSIST: Operation = Operation::Expire(Expiry::Never, Condition::HasTtl);

pub(super) fn get_expiring(args: &[Bytes]) -> Result<Call, Error> {
    Ok(Call::from(match args {
        [_] => Operation::Get,
        [_, option] if keyword(option) == "PERSIST" => Operation::GetAndExpire(Expiry::Never),
        [_, option, time] => Operation::GetAndExpire(parse_expiry_option(option, time, "getex")?),
        _ => return Err(Error::syntax()),
    }))
}
