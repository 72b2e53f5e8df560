//! The built-in recording of a real cluster. `demo/README.md` says how to record it again.

use std::path::Path;
use std::time::Duration;

use crate::replay::{CannotReplay, Replay};

/// The recording, as [`crate::tape`] says.
const TAPE: &[u8] = include_bytes!("../demo/tape.jsonl");

/// How long its end is shown before it begins again.
pub const REST: Duration = Duration::from_secs(8);

/// Opens it.
pub fn open() -> Result<Replay, CannotReplay> {
    Replay::read(Path::new("demo"), TAPE)
}
