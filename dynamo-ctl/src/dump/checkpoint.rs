//! Checkpoint files. They are replaced atomically, so a crash leaves either the old or the new one.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Write};
use std::path::Path;

use dynamo_transport::files;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::problem::Problem;

/// Returns `None` if the file does not exist.
pub fn load<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, Problem> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Problem::file("read", path, &error)),
    };
    // Checkpoints grow with progress, so there is no size limit. Streaming rejects an invalid file without
    // reading all of it.
    let text = files::TextReader::new(file).map_err(|error| Problem::file("read", path, &error))?;
    serde_json::from_reader(BufReader::new(text)).map(Some).map_err(|error| {
        if error.is_io() {
            return Problem::file("read", path, &error.into());
        }
        Problem::usage(format!("{} is not a checkpoint for this command", path.display()))
            .because(error.to_string())
            .try_this("to start over, give --resume a new file name")
    })
}

/// Replaces the checkpoint atomically.
pub fn save<T: Serialize>(path: &Path, checkpoint: &T) -> Result<(), Problem> {
    replace(path, checkpoint).map_err(|error| Problem::file("write", path, &error))
}

fn replace<T: Serialize>(path: &Path, checkpoint: &T) -> io::Result<()> {
    let mut text = serde_json::to_vec_pretty(checkpoint)?;
    text.push(b'\n');
    let mut beside = path.as_os_str().to_owned();
    beside.push(format!(".{}.new", std::process::id()));
    let beside = Path::new(&beside);
    let written = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .open(beside)
        .and_then(|mut file| file.write_all(&text).and_then(|()| file.sync_all()))
        .and_then(|()| files::take_place(beside, path));
    if written.is_err() {
        // Report the original error. A leftover temporary file is harmless.
        let _ = fs::remove_file(beside);
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dump::ranges::Ranges;

    #[test]
    fn what_was_saved_is_loaded_and_nothing_is_left_beside_it() {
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
