//! Compares JSON numbers exactly, whatever their length and notation.

use std::collections::BTreeMap;

use super::Json;

/// The significant digits and the exponent of a number. `None` for other text.
pub fn identity(text: &str) -> Option<String> {
    let (sign, unsigned) = text.strip_prefix('-').map_or(("", text), |rest| ("-", rest));
    if !unsigned.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{whole}{fraction}");
    let digits = digits.trim_end_matches('0');
    if digits.is_empty() {
        return Some("0".to_owned());
    }
    let exponent =
        exponent.parse::<isize>().ok()?.checked_add(whole.len().checked_signed_diff(digits.len())?)?;
    Some(format!("{sign}{}e{exponent}", digits.trim_start_matches('0')))
}

/// Finds a number of the inputs that the output has only as the nearest double. Returns both.
pub fn find_rounded<'a>(inputs: &[Json<'a>], output: &Json<'a>) -> Option<(&'a str, &'a str)> {
    let written: BTreeMap<String, &str> =
        output.scalars().filter_map(|text| Some((identity(text)?, text))).collect();
    inputs.iter().flat_map(Json::scalars).find_map(|original| {
        let exact = identity(original).filter(|exact| !written.contains_key(exact))?;
        // jq prints the largest double in place of infinity.
        let double = original.parse::<f64>().ok()?.clamp(f64::MIN, f64::MAX);
        // Programs print a double with the fewest digits that identify it, or with 17.
        let spellings = [identity(&format!("{double:e}"))?, identity(&format!("{double:.16e}"))?];
        if original.contains('.') && spellings.contains(&exact) {
            return None;
        }
        spellings.iter().find_map(|rounded| Some((original, *written.get(rounded)?)))
    })
}
