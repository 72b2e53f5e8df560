//! A backup directory in S3-compatible storage. Files pass through unnamed temporary files.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Seek, Write};
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use futures_util::TryStreamExt;
use object_store::buffered::BufWriter;
use object_store::path::Path as ObjectPath;
use object_store::prefix::PrefixStore;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::failure::failed;
use super::lease::{self, Lease};
use super::requests::Requests;
use super::{Staged, Storage, credentials, taken};
use crate::args::remote::S3_SCHEME;
use crate::prelude::*;
use crate::random::random;

/// Larger files are uploaded in parts of this size, of which S3 allows 10,000.
const PART_BYTES: usize = 8 << 20;

pub(super) struct S3 {
    url: String,
    store: Arc<dyn ObjectStore>,
    requests: Requests,
    lease: Option<Arc<Lease>>,
    pin: OnceLock<Arc<Lease>>,
}

impl S3 {
    /// `location` is `BUCKET` or `BUCKET/PREFIX`.
    pub(super) fn connect(location: &str) -> Result<Self, Problem> {
        let (bucket, prefix) = location.split_once('/').unwrap_or((location, ""));
        let is_bucket = !bucket.is_empty()
            && bucket.chars().all(|letter| letter.is_ascii_alphanumeric() || ".-_".contains(letter));
        // The URL is not quoted, since it may contain a password.
        let prefix = if is_bucket { ObjectPath::parse(prefix).ok() } else { None };
        let prefix = prefix.ok_or_else(|| {
            Problem::usage("invalid S3 URL; nothing was changed")
                .with_hint("use s3://BUCKET/PREFIX, and set AWS_ENDPOINT_URL for a server other than AWS")
        })?;
        let url = format!("{S3_SCHEME}{location}");
        let variables: Vec<_> = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
            .collect();
        let store = credentials::builder(&variables)?.with_bucket_name(bucket).build();
        let store = store.map_err(|error| {
            if error.to_string().contains("builder error")
                && rustls_native_certs::load_native_certs().certs.is_empty()
            {
                return Problem::usage("this host has no root certificates; nothing was changed")
                    .with_hint("install the ca-certificates package, or set AWS_CA_BUNDLE");
            }
            Problem::usage("invalid AWS_ variables; nothing was changed").because(error.to_string())
        })?;
        Ok(Self {
            requests: Requests::new(&url).map_err(|error| failed(&url, &error, false))?,
            url,
            store: Arc::new(PrefixStore::new(store, prefix)),
            lease: None,
            pin: OnceLock::new(),
        })
    }

    /// Runs a request about one name, and waits for it.
    fn run<T: Send + 'static, F>(
        &self,
        name: &str,
        request: impl FnOnce(Arc<dyn ObjectStore>, ObjectPath) -> F + Clone + Send + 'static,
    ) -> io::Result<T>
    where
        F: Future<Output = io::Result<T>> + Send + 'static,
    {
        let store = Arc::clone(&self.store);
        let path = ObjectPath::from(name);
        self.requests.run(move || request.clone()(Arc::clone(&store), path.clone()))
    }

    /// Like [`Self::run`], for a request in which "not found" can only mean the bucket.
    fn run_on_bucket<T: Send + 'static, F>(
        &self,
        name: &str,
        request: impl FnOnce(Arc<dyn ObjectStore>, ObjectPath) -> F + Clone + Send + 'static,
    ) -> io::Result<T>
    where
        F: Future<Output = io::Result<T>> + Send + 'static,
    {
        self.run(name, request).map_err(|error| self.requests.problem(&error).into_io())
    }

    /// The live and the abandoned pins of a file.
    fn pins(&self, name: &str) -> io::Result<(Vec<ObjectMeta>, Vec<ObjectMeta>)> {
        let pins: Vec<ObjectMeta> = self.run_on_bucket(&format!("pins/{name}"), async |store, path| {
            Ok(store.list(Some(&path)).try_collect().await?)
        })?;
        let now = self.lease.as_ref().map_or_else(SystemTime::now, |lease| lease.acquired);
        Ok(pins.into_iter().partition(|pin| !lease::is_abandoned(pin, now, lease::EXPIRY)))
    }

    fn lost_lock(&self) -> Problem {
        let error = format!("the lock on {} was lost; completed backups are intact", self.url);
        Problem::new(Exit::Conflict, "file-taken", error)
            .because("the server was unavailable for over two minutes, or this process was paused")
            .with_hint("run the same command again")
    }
}

/// Not `?`, which would make a missing temporary directory look like a missing object.
fn temporary_file() -> io::Result<File> {
    tempfile::tempfile().map_err(|error| {
        Problem { code: "storage", ..Problem::file("create a file in", &std::env::temp_dir(), &error) }
            .with_hint("set TMPDIR")
            .into_io()
    })
}

impl Storage for S3 {
    fn exists(&self) -> io::Result<bool> {
        Ok(!self.names("backups")?.is_empty()
            || self.run_on_bucket("layers", async |store, path| {
                Ok(store.list(Some(&path)).try_next().await?.is_some())
            })?)
    }

    fn open_to_write(&mut self, locks: bool) -> Result<(), Problem> {
        if !locks {
            return Ok(());
        }
        let owner = lease::owner(u64::from_be_bytes(random()?));
        let lease = self
            .run("", |store, _| async move { Ok(Lease::acquire(store, &owner, lease::EXPIRY).await?) })
            .map_err(|error| self.requests.problem(&error))?;
        let hint = "try again when it has finished; the lock of a crashed machine expires after 5 minutes";
        let lease =
            Arc::clone(self.lease.insert(Arc::new(lease.ok_or_else(|| taken(&self.url).with_hint(hint))?)));
        let lost = self.lost_lock();
        // A request that is being repeated must not outlive the lock.
        self.requests.stop_after(async move {
            lease.keep().await;
            lost
        });
        Ok(())
    }

    fn names(&self, subdir: &str) -> io::Result<BTreeSet<String>> {
        self.run_on_bucket(subdir, async |store, path| {
            let listed = store.list_with_delimiter(Some(&path)).await?;
            Ok(listed
                .objects
                .iter()
                .filter_map(|object| object.location.filename())
                .map(str::to_owned)
                .collect())
        })
    }

    fn read(&self, name: &str) -> io::Result<File> {
        self.run(name, async |store, path| {
            let mut file = temporary_file()?;
            let mut body = store.get(&path).await?.into_stream();
            while let Some(bytes) = body.try_next().await? {
                file.write_all(&bytes)?;
            }
            file.rewind()?;
            Ok(file)
        })
    }

    fn remote_size(&self, name: &str) -> io::Result<Option<u64>> {
        self.run(name, async |store, path| Ok(Some(store.head(&path).await?.size)))
    }

    fn stage(&self) -> io::Result<Staged> {
        Ok(Staged { file: temporary_file()?, path: None })
    }

    fn put(&self, name: &str, contents: Staged) -> io::Result<()> {
        self.check_lock()?;
        let contents = Arc::new(contents.file);
        self.run_on_bucket(name, |store, path| async move {
            contents.as_ref().rewind()?;
            let mut file = tokio::fs::File::from_std(contents.try_clone()?);
            let mut upload = BufWriter::with_capacity(store, path, PART_BYTES).with_max_concurrency(2);
            loop {
                let mut part = Vec::new();
                let sent = match (&mut file).take(PART_BYTES as u64).read_to_end(&mut part).await {
                    Ok(0) => return upload.shutdown().await,
                    Ok(_) => upload.put(part.into()).await.map_err(io::Error::from),
                    Err(error) => Err(error),
                };
                if sent.is_err() {
                    // The parts of an unfinished upload are invisible, but are billed.
                    _ = upload.abort().await;
                    return sent;
                }
            }
        })
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.check_lock()?;
        self.run(name, async |store, path| Ok(store.delete(&path).await?))
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn check_lock(&self) -> io::Result<()> {
        if self.lease.as_ref().is_none_or(|lease| lease.is_held()) {
            return Ok(());
        }
        Err(self.lost_lock().into_io())
    }

    fn pin(&self, name: &str) -> io::Result<()> {
        let owner = lease::owner(u64::from_be_bytes(random().map_err(Problem::into_io)?));
        let pin = Lease::new(Arc::clone(&self.store), &format!("pins/{name}/{owner}"), lease::EXPIRY);
        let pin = Arc::clone(self.pin.get_or_init(|| Arc::new(pin)));
        let first = Arc::clone(&pin);
        self.requests.spawn(async move { pin.keep_shared().await });
        // Not repeated, because a server that fails all writes must not delay a restore.
        let is_written = self.run("", |_, _| async move { Ok(first.write().await) })?;
        if is_written { Ok(()) } else { Err(io::Error::other("pins/ is not writable")) }
    }

    fn is_pinned(&self, name: &str) -> io::Result<bool> {
        Ok(!self.pins(name)?.0.is_empty())
    }

    /// A reader pins and then reads, so it either finds the file gone or has its pin seen here.
    fn retire(&self, name: &str) -> io::Result<bool> {
        let file = self.read(name)?;
        self.remove(name)?;
        let (live, abandoned) = self.pins(name)?;
        if !live.is_empty() {
            self.put(name, Staged { file, path: None })?;
        }
        abandoned.iter().try_for_each(|pin| self.remove(pin.location.as_ref()))?;
        Ok(live.is_empty())
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        for lease in self.lease.take().into_iter().chain(self.pin.take()) {
            self.requests.clean_up(async move { lease.release().await });
        }
    }
}
