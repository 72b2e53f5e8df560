//! WATCH: the version that a key must still have at the next `EXEC`.

use bytes::Bytes;
use shared::key::Key;
use shared::wire::update::Version;

use super::codec::{Error, OK, Outcome};
use super::database::{Database, key_of};

/// A database number and a key.
pub(super) type Target = (usize, Key);

#[derive(Default)]
pub(super) enum Watch {
    #[default]
    Nothing,
    Key(Target, Version),
    /// The connection has read another version since, be it newer or stale.
    Changed,
    /// The client may have sent its transaction before reading this error.
    Failed(Error),
}

impl Watch {
    /// Takes note of a read on this connection.
    pub(super) fn observe(&mut self, number: usize, key: &Key, version: impl FnOnce() -> Version) {
        if matches!(self, Self::Key(target, watched) if (target.0, &target.1) == (number, key) && *watched != version())
        {
            *self = Self::Changed;
        }
    }
}

pub(super) async fn watch(database: &Database, words: &[Bytes]) -> Outcome {
    start(database, words).await.inspect_err(|error| *database.watch() = Watch::Failed(error.clone()))
}

async fn start(database: &Database, words: &[Bytes]) -> Outcome {
    let key = key_of(words)?;
    if words.iter().any(|word| word != key.as_bytes()) {
        return Err(across_keys());
    }
    database.backend.check_updates()?;
    let version = database.look(&key).await?.as_ref().map_or_else(Version::absent, Version::of);
    let target = (database.number, key);
    match &mut *database.watch() {
        watch @ Watch::Nothing => *watch = Watch::Key(target, version),
        Watch::Key(watched, _) if *watched != target => return Err(across_keys()),
        _ => {}
    }
    Ok(OK)
}

pub(super) fn across_keys() -> Error {
    Error::new(
        "WATCH across keys is not supported: a transaction is atomic on one key only; watch one key, and use no other between MULTI and EXEC",
    )
}
