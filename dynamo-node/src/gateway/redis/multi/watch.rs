//! WATCH: the version that a key must still have at the next `EXEC`.

use bytes::Bytes;
use dynamo_types::key::Key;
use dynamo_types::wire::client::ClockEntry;
use dynamo_types::wire::update::Version;

use crate::gateway::redis::codec::{Error, OK, Outcome};
use crate::gateway::redis::database::{Database, parse_key};

/// A database number and a key.
pub(in crate::gateway::redis) type Target = (usize, Key);

#[derive(Default)]
pub(in crate::gateway::redis) enum Watch {
    #[default]
    Nothing,
    Key(Target, Version, Vec<ClockEntry>),
    /// The connection has since read a different version, newer or stale.
    Changed,
    /// The client may have sent its transaction before reading this error.
    Failed(Error),
}

impl Watch {
    /// Records a read on this connection.
    pub(in crate::gateway::redis) fn observe(
        &mut self,
        number: usize,
        key: &Key,
        version: impl FnOnce() -> Version,
    ) {
        if matches!(self, Self::Key(target, watched, _) if (target.0, &target.1) == (number, key) && *watched != version())
        {
            *self = Self::Changed;
        }
    }
}

pub(in crate::gateway::redis) async fn watch(database: &Database, args: &[Bytes]) -> Outcome {
    start(database, args).await.inspect_err(|error| *database.watch() = Watch::Failed(error.clone()))
}

async fn start(database: &Database, args: &[Bytes]) -> Outcome {
    let key = parse_key(args)?;
    if args.iter().any(|arg| arg != key.as_bytes()) {
        return Err(across_keys());
    }
    let got = database.fetch(&key).await?;
    let version = got.as_ref().map_or_else(Version::absent, Version::of);
    let target = (database.number, key);
    match &mut *database.watch() {
        watch @ Watch::Nothing => {
            *watch = Watch::Key(target, version, got.map_or_default(|got| got.clock));
        }
        Watch::Key(watched, ..) if *watched != target => return Err(across_keys()),
        _ => {}
    }
    Ok(OK)
}

/// All absent keys share one version, so only the clock shows that one was created and deleted again.
pub(in crate::gateway::redis) async fn is_written_since(
    database: &Database,
    key: &Key,
    clock: &[ClockEntry],
) -> Result<bool, Error> {
    let is_known =
        |new: &ClockEntry| clock.iter().any(|old| old.actor == new.actor && old.counter >= new.counter);
    Ok(database.fetch(key).await?.is_some_and(|got| !got.clock.iter().all(is_known)))
}

pub(in crate::gateway::redis) fn across_keys() -> Error {
    Error::unsupported(
        "WATCH across keys is not supported: a transaction is atomic on one key only; watch one key, and use no other between MULTI and EXEC",
    )
}
