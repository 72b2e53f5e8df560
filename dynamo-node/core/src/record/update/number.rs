//! Values as decimal numbers, by the rules of Redis.

use std::str::FromStr;

use dynamo_types::wire::update::OperationError;

const DIGITS_MAX: usize = 5 << 10;
const DECIMALS_MAX: usize = 17;

fn parse<T: FromStr>(bytes: &[u8]) -> Option<T> {
    if bytes.len() > DIGITS_MAX { None } else { str::from_utf8(bytes).ok()?.parse().ok() }
}

/// Only the canonical form counts: no plus sign, spaces or leading zeros.
pub(crate) fn integer(bytes: &[u8]) -> Result<i64, OperationError> {
    parse(bytes)
        .filter(|number: &i64| number.to_string().as_bytes() == bytes)
        .ok_or(OperationError::NotAnInteger)
}

pub(super) fn float(bytes: &[u8]) -> Result<f64, OperationError> {
    parse(bytes).filter(|number: &f64| !number.is_nan()).ok_or(OperationError::NotAFloat)
}

/// Rounds to the decimals of the operands, so that 0.1 + 0.2 is 0.3, as with the wider floats of Redis.
pub(super) fn add_floats(left: &[u8], right: &[u8]) -> Result<String, OperationError> {
    let left = float(left)?;
    let right = float(right)?;
    let decimals = |number: f64| number.to_string().split_once('.').map_or(0, |(_, decimals)| decimals.len());
    let rounded = format!("{:.*}", decimals(left).max(decimals(right)).min(DECIMALS_MAX), left + right);
    let sum = rounded.parse().ok().filter(|sum: &f64| sum.is_finite()).ok_or(OperationError::NotFinite)?;
    // Adding zero removes the sign of a negative zero.
    Ok((sum + 0.0).to_string())
}
