//! A backup directory. No file in it ever changes, so any tool can copy it.
//!
//! ```text
//! backups/ID.json        a manifest: the buckets with their settings, and the layers of each slice; then a line with its hash
//! layers/HASH.jsonl.gz   records as `export` writes them, and {"gone": KEY}; HASH is the BLAKE3 of the text
//! digests/HASH           the Merkle leaves of a slice in the newest backup; without it, the next one reads more
//! unfinished.json        the manifest of a backup that was interrupted
//! lock, locks/           the writer's lock, on a file system and in object storage
//! pins/                  in object storage, the backups that are being restored
//! ```
//!
//! A slice is a 64th of the ring. Its first layer has all its keys, and each later one what changed. Backups share layers, and no
//! manifest refers to another.
//!
//! Old manifests lack the fields that have a default.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write};
use std::sync::Arc;

use dynamo_types::wire::settings::{BucketConfig, ClusterConfig};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::Deserialize;

use super::manifest_settings::{read_bucket, write_bucket, write_cluster};
use super::storage::{self, Locking, Staged, Storage, failed_request};
use crate::dump::sibling::InputBytes;
use crate::prelude::*;

const UNFINISHED: &str = "unfinished.json";

/// Format 1 is the same, but has no sets or maps.
pub(super) const FORMAT: u32 = 2;

/// A key and its line in a layer.
pub(super) type KeyLine = (Key, Vec<u8>);

/// By partition, the Merkle root that its saved keys correspond to; `None` if that is not certain.
pub(super) type Roots = BTreeMap<u32, Option<String>>;

/// Describes one backup.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub(super) format: u32,
    pub(super) id: String,
    pub(super) cluster: Name,
    pub(super) scope: Scope,
    pub(super) began_ms: u64,
    pub(super) ended_ms: u64,
    /// Total size of the layers that this backup wrote.
    pub(super) added_bytes: u64,
    #[serde(serialize_with = "write_cluster")]
    pub(super) settings: ClusterConfig,
    pub(super) buckets: Vec<SavedBucket>,
    #[serde(default)]
    pub(super) roots: Roots,
    /// By slice, the name of its file in `digests/`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) digests: BTreeMap<usize, String>,
    /// The backups that were taken before this one, although their ids are later.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) follows: Vec<String>,
    /// Whether the list of buckets came from a node whose metadata may have been stale.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_unconfirmed: bool,
    /// With replicas per zone, the site that was read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) zone: Option<Name>,
}

/// The data that a backup covers. Backups with the same scope form a series.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Scope {
    /// Identifies the cluster's metadata history. Bootstrapping the cluster again changes it.
    pub(super) lineage: String,
    pub(super) node: Option<Name>,
    /// Empty means all buckets.
    pub(super) buckets: BTreeSet<Name>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct SavedBucket {
    pub(super) id: String,
    #[serde(flatten, serialize_with = "write_bucket", deserialize_with = "read_bucket")]
    pub(super) settings: BucketConfig,
    pub(super) slices: Vec<Slice>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Slice {
    pub(super) keys: u64,
    /// Oldest first.
    pub(super) layers: Vec<Layer>,
    /// No saved value expires before this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) expires_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Layer {
    pub(super) hash: String,
    pub(super) bytes: u64,
    /// The BLAKE3 of the compressed file, which is much faster to check than `hash`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) checksum: Option<String>,
}

impl Manifest {
    /// Enough to choose among many backups, in a fraction of the memory.
    pub(super) fn without_slices(self) -> Self {
        Self { buckets: Vec::new(), roots: Roots::new(), ..self }
    }

    pub(super) fn slices(&self) -> impl Iterator<Item = &Slice> {
        self.buckets.iter().flat_map(|bucket| &bucket.slices)
    }

    pub(super) fn layers(&self) -> impl Iterator<Item = &Layer> {
        self.slices().flat_map(|slice| &slice.layers)
    }
}

fn corrupt(path: &Path, why: impl std::fmt::Display) -> Problem {
    Problem::new(Exit::Other, "backup-damaged", format!("{} is corrupt or missing", path.display()))
        .because(why.to_string())
        .with_hint(
            "recover the file from another copy of the directory; `dynamo-ctl backup verify` shows which \
             backups are intact",
        )
}

/// Whether a problem is about a file's contents. Otherwise the storage failed, and the file may well be intact.
pub(super) fn is_about_file(problem: &Problem) -> bool {
    !matches!(problem.code, "storage" | "file-taken")
}

/// A backup directory. Opening it for writing locks out other writers.
pub(super) struct BackupDir {
    path: PathBuf,
    storage: Arc<dyn Storage>,
}

impl BackupDir {
    pub(super) fn open(path: &Path) -> Result<Self, Problem> {
        let dir = Self { path: path.to_owned(), storage: storage::at(path)?.into() };
        if !dir.storage.exists().map_err(|error| dir.read_error("backups", &error))? {
            let problem = Problem::new(
                Exit::NotFound,
                "unknown-backup",
                format!("no backups found in {}", path.display()),
            );
            return Err(problem.with_hint("create one with `dynamo-ctl backup create`"));
        }
        Ok(dir)
    }

    /// Opens and locks the directory, creating it with owner-only permissions if it is missing.
    pub(super) fn open_to_write(path: &Path, locking: &Locking) -> Result<Self, Problem> {
        let mut storage = storage::at(path)?;
        locking.apply(storage.as_mut())?;
        Ok(Self { path: path.to_owned(), storage: storage.into() })
    }

    /// Lists the file names in a subdirectory.
    pub(super) fn names(&self, subdir: &str) -> Result<BTreeSet<String>, Problem> {
        self.storage.names(subdir).map_err(|error| {
            failed_request(&error).unwrap_or_else(|| Problem::unreadable(&self.path.join(subdir), &error))
        })
    }

    fn read_error(&self, name: &str, error: &io::Error) -> Problem {
        failed_request(error).unwrap_or_else(|| corrupt(&self.path.join(name), error))
    }

    fn read(&self, name: &str) -> Result<Vec<u8>, Problem> {
        let mut bytes = Vec::new();
        self.storage
            .read(name)
            .and_then(|mut file| file.read_to_end(&mut bytes))
            .map_err(|error| self.read_error(name, &error))?;
        Ok(bytes)
    }

    fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let mut file = self.storage.stage()?;
        file.write_all(bytes)?;
        self.storage.put(name, file)
    }

    /// Lists the backup ids, oldest first.
    pub(super) fn ids(&self) -> Result<Vec<String>, Problem> {
        let names = self.names("backups")?;
        Ok(names
            .iter()
            .filter(|name| !name.starts_with('.'))
            .filter_map(|name| name.strip_suffix(".json"))
            .map(str::to_owned)
            .collect())
    }

    /// Finds the newest backup id with the given prefix.
    pub(super) fn find(&self, start: Option<&str>) -> Result<String, Problem> {
        self.ids()?.into_iter().rfind(|id| id.starts_with(start.unwrap_or_default())).ok_or_else(|| {
            let error = format!("{} has no backup {}", self.path.display(), start.unwrap_or("yet"));
            Problem::new(Exit::NotFound, "unknown-backup", error)
                .with_hint("run `dynamo-ctl backup list` to see the available backups")
        })
    }

    pub(super) fn manifest(&self, id: &str) -> Result<Manifest, Problem> {
        Ok(Manifest { id: id.to_owned(), ..self.read_manifest(&manifest_of(id))? })
    }

    /// Keeps `prune` from removing a backup while this directory is open, if the storage allows that.
    pub(super) fn pin(&self, id: &str, output: &mut Output) -> Result<(), Problem> {
        let pinned = self.storage.pin(&manifest_of(id));
        self.find(Some(id))?;
        if let Err(error) = pinned {
            output.note(&format!("cannot mark backup {id} as in use ({error}); do not prune it meanwhile"));
        }
        Ok(())
    }

    pub(super) fn is_pinned(&self, id: &str) -> Result<bool, Problem> {
        let name = manifest_of(id);
        self.storage.is_pinned(&name).map_err(|error| self.read_error(&name, &error))
    }

    /// Removes a backup's manifest, or returns `false` if it is pinned.
    pub(super) fn retire(&self, id: &str) -> Result<bool, Problem> {
        self.storage.retire(&manifest_of(id)).map_err(|error| self.write_error(&error))
    }

    fn read_manifest(&self, name: &str) -> Result<Manifest, Problem> {
        parse_manifest(&self.path.join(name), &String::from_utf8_lossy(&self.read(name)?))
    }

    /// The manifest of an interrupted backup, if there is an intact one.
    pub(super) fn unfinished(&self) -> Result<Option<Manifest>, Problem> {
        match self.read_manifest(UNFINISHED) {
            Err(problem) if !is_about_file(&problem) => Err(problem),
            // A crash may have come between the commit and the removal of the checkpoint.
            read => Ok(read.ok().filter(|left| !self.ids().is_ok_and(|ids| ids.contains(&left.id)))),
        }
    }

    pub(super) fn discard_unfinished(&self) -> Result<(), Problem> {
        match self.storage.remove(UNFINISHED) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(self.write_error(&error)),
            _ => Ok(()),
        }
    }

    /// Checkpoints or commits a manifest, after syncing the layers that it references.
    pub(super) fn save(&self, manifest: &Manifest, is_finished: bool) -> Result<(), Problem> {
        let name = if is_finished { manifest_of(&manifest.id) } else { UNFINISHED.to_owned() };
        let save = || {
            self.sync()?;
            let text = serde_json::to_string(manifest)?;
            self.write(&name, format!("{text}\n\"{}\"\n", blake3::hash(text.as_bytes())).as_bytes())?;
            // After a long pause, a prune may have removed the layers before the manifest arrived.
            self.storage.check_lock()
        };
        save().map_err(|error| self.write_error(&error))?;
        if is_finished {
            self.sync().map_err(|error| self.write_error(&error))?;
            // The backup is complete even if the checkpoint stays.
            _ = self.discard_unfinished();
        }
        Ok(())
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        self.storage.sync()
    }

    pub(super) fn write_error(&self, error: &io::Error) -> Problem {
        let problem = failed_request(error).unwrap_or_else(|| Problem::file("write", &self.path, error));
        if error.kind() == io::ErrorKind::Unsupported {
            return problem.with_hint(
                "the file system must support renaming; back up to a local directory and copy that",
            );
        }
        problem
    }

    pub(super) fn remove(&self, name: &str) -> Result<(), Problem> {
        let removed = self.storage.remove(name);
        removed.map_err(|error| {
            failed_request(&error).unwrap_or_else(|| Problem::file("remove", &self.path.join(name), &error))
        })
    }

    /// A file of `digests/`; `None` if it is missing or corrupt.
    pub(super) fn read_digests(&self, name: &str) -> Option<Vec<u8>> {
        let hash = blake3::Hash::from_hex(name).ok()?;
        self.read(&format!("digests/{name}")).ok().filter(|bytes| blake3::hash(bytes) == hash)
    }

    /// Returns the file's name.
    pub(super) fn write_digests(&self, bytes: &[u8]) -> io::Result<String> {
        let name = blake3::hash(bytes).to_string();
        self.write(&format!("digests/{name}"), bytes)?;
        Ok(name)
    }

    /// Removes the files of `digests/` that are obsolete. One that stays does no harm.
    pub(super) fn remove_digests(&self, is_obsolete: impl Fn(&String) -> bool) {
        let names = self.names("digests").unwrap_or_default();
        for name in names.iter().filter(|name| blake3::Hash::from_hex(name).is_ok() && is_obsolete(name)) {
            _ = self.storage.remove(&format!("digests/{name}"));
        }
    }

    pub(super) fn new_layer(&self) -> LayerWriter {
        LayerWriter { storage: Arc::clone(&self.storage), file: None }
    }

    /// Checks a layer as cheaply as its storage allows, and returns it with its current checksum. Object storage guards the contents
    /// itself, so there only the size is compared.
    pub(super) fn recheck(&self, layer: &Layer) -> Result<Layer, Problem> {
        let name = file_of(&layer.hash);
        if self.storage.remote_size(&name).map_err(|error| self.read_error(&name, &error))?
            == Some(layer.bytes)
        {
            return Ok(layer.clone());
        }
        Ok(Layer { checksum: Some(self.verified(layer)?.1), ..layer.clone() })
    }

    /// Opens and checks a layer, without unpacking it if the file still has its checksum. Also returns that.
    fn verified(&self, layer: &Layer) -> Result<(File, String), Problem> {
        let name = file_of(&layer.hash);
        let verify = || {
            let mut file = self.storage.read(&name)?;
            let checksum = blake3::Hasher::new().update_reader(&file)?.finalize().to_string();
            file.rewind()?;
            if layer.checksum.as_ref() != Some(&checksum) {
                check_text(&file, layer)?;
                file.rewind()?;
            }
            Ok((file, checksum))
        };
        verify().map_err(|error| self.read_error(&name, &error))
    }

    /// Reads a layer, and compares it with its hash.
    pub(super) fn check(&self, layer: &Layer) -> Result<(), Problem> {
        let name = file_of(&layer.hash);
        self.storage
            .read(&name)
            .and_then(|file| check_text(&file, layer))
            .map_err(|error| self.read_error(&name, &error))
    }

    /// Returns the newest line of each key in a slice, without the newline, and the error of the newest
    /// corrupt layer, if any.
    ///
    /// Only layers newer than a corrupt one are read, because it may have replaced or deleted any key in the
    /// older ones.
    pub(super) fn records(
        &self,
        slice: &Slice,
    ) -> (impl Iterator<Item = Result<KeyLine, Problem>> + use<>, Option<Problem>) {
        #[derive(Deserialize)]
        struct Named {
            key: Option<InputBytes>,
            gone: Option<InputBytes>,
        }
        let named = |line: io::Result<Vec<u8>>| -> Result<_, Box<dyn std::error::Error>> {
            let line = line?;
            let Named { key, gone } = serde_json::from_slice(&without_siblings(&line))?;
            let line = key.is_some().then_some(line);
            Ok((Key::new(key.or(gone).ok_or("a line has no key")?.into_bytes()?)?, line))
        };
        let layers = slice
            .layers
            .iter()
            .rev()
            .map(|layer| Ok((self.path.join(file_of(&layer.hash)), unpacked(self.verified(layer)?.0))));
        let mut corruption: Option<Problem> = None;
        let intact: Vec<_> =
            layers.map_while(|layer| layer.map_err(|problem| corruption = Some(problem)).ok()).collect();
        let lines = intact.into_iter().flat_map(move |(path, text)| {
            text.split(b'\n').map(move |line| named(line).map_err(|error| corrupt(&path, error)))
        });
        let mut seen = HashSet::new();
        let records = lines.filter_map(move |line| {
            line.map(|(key, line)| seen.insert(key.clone()).then_some(key).zip(line)).transpose()
        });
        let failed_request = corruption.take_if(|problem| !is_about_file(problem));
        (failed_request.into_iter().map(Err).chain(records), corruption)
    }
}

/// A line up to its values, which take far longer to parse than its key. In a string, the quotes would be escaped.
fn without_siblings(line: &[u8]) -> Vec<u8> {
    const FIELD: &[u8] = br#","siblings":"#;
    let head = line.windows(FIELD.len()).position(|bytes| bytes == FIELD).and_then(|end| line.get(..end));
    head.map_or_else(|| line.to_vec(), |head| [head, b"}"].concat())
}

fn manifest_of(id: &str) -> String {
    format!("backups/{id}.json")
}

fn file_of(hash: &str) -> String {
    format!("layers/{hash}.jsonl.gz")
}

fn unpacked<R: Read>(file: R) -> BufReader<GzDecoder<R>> {
    BufReader::with_capacity(64 << 10, GzDecoder::new(file))
}

fn check_text(file: &File, layer: &Layer) -> io::Result<()> {
    let hash = blake3::Hasher::new().update_reader(unpacked(file))?.finalize();
    if hash.to_string() == layer.hash { Ok(()) } else { Err(io::Error::other("checksum mismatch")) }
}

fn parse_manifest(path: &Path, text: &str) -> Result<Manifest, Problem> {
    let mut lines = text.lines();
    let whole =
        lines.next().filter(|first| lines.next() == Some(&format!("\"{}\"", blake3::hash(first.as_bytes()))));
    let value: serde_json::Value =
        serde_json::from_str(whole.ok_or_else(|| corrupt(path, "checksum mismatch"))?).unwrap_or_default();
    if !value
        .get("format")
        .and_then(serde_json::Value::as_u64)
        .is_some_and(|format| (1..=FORMAT.into()).contains(&format))
    {
        return Err(Problem::refused(format!("{} was written by a newer dynamo-ctl", path.display())));
    }
    let manifest: Manifest = serde_json::from_value(value).map_err(|error| corrupt(path, error))?;
    let keys = manifest.slices().map(|slice| slice.keys).try_fold(0, u64::checked_add);
    let bytes = manifest.layers().map(|layer| layer.bytes).try_fold(0, u64::checked_add);
    keys.and(bytes).map(|_| manifest).ok_or_else(|| corrupt(path, "its totals are out of range"))
}

/// A writer that hashes the bytes written through it.
struct Hashed<W>(W, blake3::Hasher);

impl<W: Write> Hashed<W> {
    /// BLAKE3 is several times faster on long inputs than line by line.
    fn buffered(inner: W) -> BufWriter<Self> {
        BufWriter::with_capacity(64 << 10, Self(inner, blake3::Hasher::new()))
    }
}

impl<W: Write> Write for Hashed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write_all(bytes)?;
        self.1.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

type HashedWriter<W> = BufWriter<Hashed<W>>;

/// A layer that is being written. It has no file before its first line.
pub(super) struct LayerWriter {
    storage: Arc<dyn Storage>,
    file: Option<Box<HashedWriter<GzEncoder<HashedWriter<Staged>>>>>,
}

impl LayerWriter {
    pub(super) fn write(&mut self, line: &[u8]) -> io::Result<()> {
        if let Some(file) = &mut self.file {
            return file.write_all(line);
        }
        let file = Hashed::buffered(self.storage.stage()?);
        self.file
            .insert(Box::new(Hashed::buffered(GzEncoder::new(file, Compression::fast()))))
            .write_all(line)
    }

    pub(super) fn write_gone(&mut self, key: &Key) -> io::Result<()> {
        self.write(format!("{}\n", serde_json::json!({ "gone": JsonBytes::from(key.as_bytes()) })).as_bytes())
    }

    pub(super) fn finish(self) -> io::Result<Option<Layer>> {
        let Some(file) = self.file else { return Ok(None) };
        let Hashed(encoder, text) = file.into_inner()?;
        let Hashed(file, packed) = encoder.finish()?.into_inner()?;
        let hash = text.finalize().to_string();
        let bytes = file.size()?;
        self.storage.put(&file_of(&hash), file)?;
        Ok(Some(Layer { hash, bytes, checksum: Some(packed.finalize().to_string()) }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_whose_totals_overflow_is_corrupt() {
        let error = |keys: u64, bytes: u64| {
            let slice = serde_json::json!({ "keys": keys, "layers": [{ "hash": "ab", "bytes": bytes }] });
            let manifest = serde_json::json!({
                "format": 1, "id": "id", "cluster": "c", "began_ms": 1, "ended_ms": 2, "added_bytes": 3,
                "scope": { "lineage": "ab", "buckets": [] },
                "settings": {
                    "r": 2, "w": 2, "strict": false, "durability": "synced", "value_bytes_max": 9, "siblings_max": 9,
                },
                "buckets": [{
                    "id": "1", "settings": { "name": "b", "conflict_policy": "siblings" }, "slices": [slice, slice],
                }],
            });
            let text = format!("{manifest}\n\"{}\"\n", blake3::hash(manifest.to_string().as_bytes()));
            parse_manifest(Path::new("id.json"), &text).err().map(|problem| problem.code)
        };
        assert_eq!(error(1, 1), None);
        assert_eq!([error(u64::MAX, 1), error(1, u64::MAX)], [Some("backup-damaged"); 2]);
    }
}
