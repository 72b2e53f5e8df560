//! Saves the profiles of this tool.

use crate::prelude::*;

/// Unlike other profile errors, a failed write is not a usage error.
pub(crate) fn save(profiles: &dynamo_client::Profiles) -> Result<(), Problem> {
    profiles.save().map_err(|error| Problem { exit: Exit::Other, ..error.into() })
}
