//! Checkpoint files. They are replaced atomically, so a crash leaves either the old or the new one.

use std::fs::File;
use std::io::{self, BufReader, Write};
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::exit::Exit;
use crate::problem::Problem;

/// How often progress is saved.
pub(crate) const INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);

/// The hint for a run that stops after many consecutive failures.
pub(crate) const OUTAGE_HINT: &str =
    "run `dynamo-ctl status` to see which nodes are down; a run started with --resume can be continued";

const START_OVER: &str = "to start over, give --resume a new file name";

/// Returns `None` if the file does not exist.
pub(crate) fn load<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, Problem> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Problem::unreadable(path, &error)),
    };
    // Checkpoints grow with progress, so there is no size limit. Streaming rejects an invalid file without
    // reading all of it.
    let text =
        dynamo_files::text::TextReader::new(file).map_err(|error| Problem::unreadable(path, &error))?;
    serde_json::from_reader(BufReader::new(text)).map(Some).map_err(|error| {
        if error.is_io() {
            return Problem::unreadable(path, &error.into());
        }
        Problem::usage(format!("{} is not a checkpoint for this command", path.display()))
            .because(error.to_string())
            .with_hint(START_OVER)
    })
}

/// Replaces the checkpoint atomically.
pub(crate) fn save<T: Serialize>(path: &Path, checkpoint: &T) -> Result<(), Problem> {
    replace(path, checkpoint).map_err(|error| Problem::file("write", path, &error))
}

fn replace<T: Serialize>(path: &Path, checkpoint: &T) -> io::Result<()> {
    let mut text = serde_json::to_vec_pretty(checkpoint)?;
    text.push(b'\n');
    dynamo_files::replace(path, 0o666, dynamo_files::Writers::Several, |file| file.write_all(&text))
}

/// Fails with the first property in which a checkpoint differs from this run of `command`.
pub(crate) fn check_same(command: &str, differences: &[(&str, bool)]) -> Result<(), Problem> {
    let Some((what, _)) = differences.iter().find(|(_, differs)| *differs) else { return Ok(()) };
    Err(mismatch(format!("the checkpoint belongs to another {command}: different {what}")))
}

/// The error for a checkpoint of another run.
pub(crate) fn mismatch(error: String) -> Problem {
    Problem::new(Exit::Conflict, "other-checkpoint", error).with_hint(START_OVER)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::bulk::ranges::Ranges;

    #[test]
    fn checkpoint_round_trips_without_leftover_files() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("far");
        assert_eq!(load::<Ranges>(&path).unwrap(), None);
        let mut ranges = Ranges::default();
        for number in [1, 2, 7] {
            ranges.insert(number);
            save(&path, &ranges).unwrap();
        }
        assert_eq!(load(&path).unwrap(), Some(ranges));
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 1);
        fs::write(&path, "milk").unwrap();
        for other in [&path, Path::new("/dev/zero")] {
            assert_eq!(load::<Ranges>(other).unwrap_err().exit.code(), 2);
        }
        assert_eq!(save(Path::new("/nowhere/at/all"), &1).unwrap_err().exit.code(), 1);
    }
}
