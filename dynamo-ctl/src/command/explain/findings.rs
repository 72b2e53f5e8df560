//! Explains the finding codes of `doctor`. The text comes from the client library.

use dynamo_ops::findings::Check;

use super::entry::Entry;

/// The `state` of every finding, since checks are read-only.
const READ_ONLY: &str = "The check changed nothing.";

pub(super) fn entries() -> impl Iterator<Item = Entry> {
    Check::ALL.iter().map(|code| Entry {
        code: code.as_str(),
        what: code.meaning(),
        state: READ_ONLY,
        look: Some(code.look()),
        what_to_try: code.mend(),
    })
}
