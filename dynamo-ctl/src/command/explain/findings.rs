//! Explains the finding codes of `doctor`. The text comes from the client library.

use dynamo_client::findings::Code;

use super::entry::Entry;

/// Finding something changes nothing.
const LOOKED: &str = "The check changed nothing.";

/// In the order in which they are looked for.
pub(super) fn entries() -> impl Iterator<Item = Entry> {
    Code::ALL.iter().map(|code| Entry {
        code: code.as_str(),
        what: code.meaning(),
        state: LOOKED,
        look: Some(code.look()),
        what_to_try: code.mend(),
    })
}
