//! A backup directory. No file in it ever changes, so any tool can copy it.
//!
//! ```text
//! backups/ID.json        a manifest: the buckets with their settings, and the layers of each slice; then a line with its hash
//! layers/HASH.jsonl.gz   records as `export` writes them, and {"gone": KEY}; HASH is the BLAKE3 of the text
//! digests/HASH           the Merkle leaves of a slice in the newest backup; without it, the next one reads more
//! unfinished.json        the manifest of a backup that was interrupted
//! ```
//!
//! A slice is a 64th of the ring. Its first layer has all its keys, and each later one what changed. Backups share layers, and no
//! manifest refers to another.
//!
//! Releases before 0.4 ignore `digests`, and those before 0.3 also `roots`, `expires_ms` and `checksum`. They write manifests
//! without them. Releases before 0.3 cannot restore a set or a map, so a manifest that may have one has format 2, which they refuse.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs::{self, DirBuilder, File};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::os::unix::fs::DirBuilderExt;

use dynamo_transport::files::sync_directory;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::Deserialize;
use shared::wire::settings::{BucketConfig, ClusterConfig};
use tempfile::NamedTempFile;

use super::compat;
use super::lock::Locking;
use crate::dump::sibling::InputBytes;
use crate::prelude::*;

pub(super) const FORMAT: u32 = 1;
pub(super) const FORMAT_WITH_COLLECTIONS: u32 = 2;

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
    #[serde(serialize_with = "compat::write_cluster")]
    pub(super) settings: ClusterConfig,
    pub(super) buckets: Vec<SavedBucket>,
    #[serde(default)]
    pub(super) roots: Roots,
    /// By slice, the name of its file in `digests/`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) digests: BTreeMap<usize, String>,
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
    #[serde(flatten, serialize_with = "compat::write_bucket", deserialize_with = "compat::read_bucket")]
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
    /// Whether the slice may contain a set or a map.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_collections: bool,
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

/// A backup directory. Opening it for writing locks out other writers.
pub(super) struct BackupDir {
    path: PathBuf,
    _lock: Option<File>,
}

impl BackupDir {
    pub(super) fn open(path: &Path) -> Result<Self, Problem> {
        if !path.join("backups").is_dir() {
            let problem = Problem::new(
                Exit::NotFound,
                "unknown-backup",
                format!("no backups found in {}", path.display()),
            );
            return Err(problem.with_hint("create one with `dynamo-ctl backup create`"));
        }
        Ok(Self { path: path.to_owned(), _lock: None })
    }

    /// Opens and locks the directory, creating it with owner-only permissions if it is missing.
    pub(super) fn open_to_write(path: &Path, locking: &Locking) -> Result<Self, Problem> {
        let created = ["backups", "layers"]
            .iter()
            .try_for_each(|subdir| DirBuilder::new().recursive(true).mode(0o700).create(path.join(subdir)));
        created.map_err(|error| Problem::file("write", path, &error))?;
        Ok(Self { path: path.to_owned(), _lock: locking.lock(path)? })
    }

    /// Lists the file names in a subdirectory.
    pub(super) fn names(&self, subdir: &str) -> Result<BTreeSet<String>, Problem> {
        let path = self.path.join(subdir);
        let names = fs::read_dir(&path).and_then(|entries| {
            entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
        });
        names.map_err(|error| Problem::unreadable(&path, &error))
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
        let manifest = read_manifest(&self.path.join(format!("backups/{id}.json")))?;
        Ok(Manifest { id: id.to_owned(), ..manifest })
    }

    pub(super) fn unfinished(&self) -> Option<Manifest> {
        read_manifest(&self.path.join("unfinished.json")).ok()
    }

    /// Checkpoints or commits a manifest, after syncing the layers that it references.
    pub(super) fn save(&self, manifest: &Manifest, is_finished: bool) -> Result<(), Problem> {
        let save = || {
            sync_directory(&self.path.join("layers"))?;
            let (text, mut file) =
                (serde_json::to_string(manifest)?, NamedTempFile::new_in(self.path.join("layers"))?);
            writeln!(file, "{text}\n\"{}\"", blake3::hash(text.as_bytes()))?;
            file.as_file().sync_all()?;
            let unfinished = self.path.join("unfinished.json");
            file.persist(&unfinished)?;
            if is_finished {
                fs::rename(unfinished, self.path.join(format!("backups/{}.json", manifest.id)))?;
                self.sync()?;
            }
            Ok(())
        };
        save().map_err(|error| self.write_error(&error))
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        sync_directory(&self.path.join("backups"))?;
        sync_directory(&self.path)
    }

    pub(super) fn write_error(&self, error: &io::Error) -> Problem {
        let problem = Problem::file("write", &self.path, error);
        if error.kind() == io::ErrorKind::Unsupported {
            return problem.with_hint(
                "the file system must support renaming; back up to a local directory and copy that",
            );
        }
        problem
    }

    pub(super) fn remove(&self, name: &str) -> Result<(), Problem> {
        let path = self.path.join(name);
        fs::remove_file(&path).map_err(|error| Problem::file("remove", &path, &error))
    }

    /// A file of `digests/`; `None` if it is missing or corrupt.
    pub(super) fn read_digests(&self, name: &str) -> Option<Vec<u8>> {
        let hash = blake3::Hash::from_hex(name).ok()?;
        fs::read(self.path.join("digests").join(name)).ok().filter(|bytes| blake3::hash(bytes) == hash)
    }

    /// Returns the file's name. It is not synced, since a backup is complete without it.
    pub(super) fn write_digests(&self, bytes: &[u8]) -> io::Result<String> {
        let (folder, name) = (self.path.join("digests"), blake3::hash(bytes).to_string());
        DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
        let mut file = NamedTempFile::new_in(self.path.join("layers"))?;
        file.write_all(bytes)?;
        file.persist(folder.join(&name))?;
        Ok(name)
    }

    /// Removes the files of `digests/` that are obsolete. One that stays does no harm.
    pub(super) fn remove_digests(&self, is_obsolete: impl Fn(&String) -> bool) {
        let names = self.names("digests").unwrap_or_default();
        for name in names.iter().filter(|name| blake3::Hash::from_hex(name).is_ok() && is_obsolete(name)) {
            _ = fs::remove_file(self.path.join("digests").join(name));
        }
    }

    pub(super) fn new_layer(&self) -> LayerWriter {
        LayerWriter { folder: self.path.join("layers"), file: None }
    }

    fn path_of(&self, layer: &Layer) -> PathBuf {
        self.path.join(format!("layers/{}.jsonl.gz", layer.hash))
    }

    /// Checks a layer, without unpacking it if the file still has its checksum. Returns it with the current checksum.
    pub(super) fn recheck(&self, layer: &Layer) -> Result<Layer, Problem> {
        let path = self.path_of(layer);
        let checksum = Some(checksum(&path).map_err(|error| corrupt(&path, error))?);
        if checksum != layer.checksum {
            self.check(layer)?;
        }
        Ok(Layer { checksum, ..layer.clone() })
    }

    fn unpacked(&self, layer: &Layer) -> Result<(PathBuf, BufReader<GzDecoder<File>>), Problem> {
        let path = self.path_of(layer);
        let file = File::open(&path).map_err(|error| corrupt(&path, error))?;
        Ok((path, BufReader::with_capacity(64 << 10, GzDecoder::new(file))))
    }

    /// Reads a layer, and compares it with its hash.
    pub(super) fn check(&self, layer: &Layer) -> Result<(), Problem> {
        let ((path, text), mut hasher) = (self.unpacked(layer)?, blake3::Hasher::new());
        hasher.update_reader(text).map_err(|error| corrupt(&path, error))?;
        if hasher.finalize().to_string() == layer.hash {
            Ok(())
        } else {
            Err(corrupt(&path, "checksum mismatch"))
        }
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
        let layers =
            slice.layers.iter().rev().map(|layer| self.recheck(layer).and_then(|_| self.unpacked(layer)));
        let mut corruption = None;
        let intact: Vec<_> =
            layers.map_while(|layer| layer.map_err(|problem| corruption = Some(problem)).ok()).collect();
        let lines = intact.into_iter().flat_map(move |(path, text)| {
            text.split(b'\n').map(move |line| named(line).map_err(|error| corrupt(&path, error)))
        });
        let mut seen = HashSet::new();
        let records = lines.filter_map(move |line| {
            line.map(|(key, line)| seen.insert(key.clone()).then_some(key).zip(line)).transpose()
        });
        (records, corruption)
    }
}

/// A line up to its values, which take far longer to parse than its key. In a string, the quotes would be escaped.
fn without_siblings(line: &[u8]) -> Vec<u8> {
    const FIELD: &[u8] = br#","siblings":"#;
    let head = line.windows(FIELD.len()).position(|bytes| bytes == FIELD).and_then(|end| line.get(..end));
    head.map_or_else(|| line.to_vec(), |head| [head, b"}"].concat())
}

fn checksum(path: &Path) -> io::Result<String> {
    Ok(blake3::Hasher::new().update_reader(File::open(path)?)?.finalize().to_string())
}

fn read_manifest(path: &Path) -> Result<Manifest, Problem> {
    let text = fs::read_to_string(path).map_err(|error| corrupt(path, error))?;
    let mut lines = text.lines();
    let whole =
        lines.next().filter(|first| lines.next() == Some(&format!("\"{}\"", blake3::hash(first.as_bytes()))));
    let value: serde_json::Value =
        serde_json::from_str(whole.ok_or_else(|| corrupt(path, "checksum mismatch"))?).unwrap_or_default();
    if ![FORMAT, FORMAT_WITH_COLLECTIONS].iter().any(|format| value.get("format") == Some(&(*format).into()))
    {
        return Err(Problem::refused(format!("{} was written by a newer dynamo-ctl", path.display())));
    }
    serde_json::from_value(value).map_err(|error| corrupt(path, error))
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
    folder: PathBuf,
    file: Option<Box<HashedWriter<GzEncoder<HashedWriter<NamedTempFile>>>>>,
}

impl LayerWriter {
    pub(super) fn write(&mut self, line: &[u8]) -> io::Result<()> {
        if let Some(file) = &mut self.file {
            return file.write_all(line);
        }
        let file = Hashed::buffered(NamedTempFile::new_in(&self.folder)?);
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
        file.as_file().sync_all()?;
        let bytes = file.persist(self.folder.join(format!("{hash}.jsonl.gz")))?.metadata()?.len();
        Ok(Some(Layer { hash, bytes, checksum: Some(packed.finalize().to_string()) }))
    }
}
