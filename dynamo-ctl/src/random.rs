//! Random bytes from the operating system.

use crate::prelude::*;

/// Returns bytes from the system's random number generator.
pub(crate) fn random<const BYTES: usize>() -> Result<[u8; BYTES], Problem> {
    let mut bytes = [0; BYTES];
    getrandom::fill(&mut bytes).map_err(|error| {
        Problem::new(Exit::Other, "no-randomness", "the system's random number generator failed")
            .because(error.to_string())
    })?;
    Ok(bytes)
}
