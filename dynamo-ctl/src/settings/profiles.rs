//! Saves the profiles of this tool.

use crate::prelude::*;

/// Unlike other profile errors, a failed write is not a usage error.
pub(crate) fn save(editor: &dynamo_setup::ProfileEditor) -> Result<(), Problem> {
    editor.save().map_err(|error| Problem { exit: Exit::Other, ..error.into() })
}
