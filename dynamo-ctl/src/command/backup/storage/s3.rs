//! A backup directory in S3-compatible storage. Files pass through unnamed temporary files.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Seek, Write};
use std::sync::{Arc, mpsc};

use futures_util::TryStreamExt;
use object_store::buffered::BufWriter;
use object_store::path::Path as ObjectPath;
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreExt};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::Runtime;

use super::lease::{self, Lease};
use super::{Staged, Storage, credentials, taken};
use crate::command::cert::authority::random;
use crate::prelude::*;
use crate::remote::S3_SCHEME;

/// Larger files are uploaded in parts of this size, of which S3 allows 10,000.
const PART_BYTES: usize = 8 << 20;

pub(super) struct S3 {
    url: String,
    store: Arc<dyn ObjectStore>,
    /// Its own, because callers block the program's runtime, and the lock must be renewed meanwhile. Taken on drop.
    runtime: Option<Runtime>,
    lease: Option<Arc<Lease>>,
}

impl S3 {
    /// `location` is `BUCKET` or `BUCKET/PREFIX`.
    pub(super) fn connect(location: &str) -> Result<Self, Problem> {
        let (bucket, prefix) = location.split_once('/').unwrap_or((location, ""));
        let is_bucket = !bucket.is_empty()
            && bucket.chars().all(|letter| letter.is_ascii_alphanumeric() || ".-_".contains(letter));
        // The URL is not quoted, since it may contain a password.
        let prefix = ObjectPath::parse(prefix).ok().filter(|_| is_bucket).ok_or_else(|| {
            Problem::usage("invalid S3 URL; nothing was changed")
                .with_hint("use s3://BUCKET/PREFIX, and set AWS_ENDPOINT_URL for a server other than AWS")
        })?;
        let url = format!("{S3_SCHEME}{location}");
        let variables: Vec<_> = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
            .collect();
        // Fails only if a provider is already installed.
        _ = rustls::crypto::ring::default_provider().install_default();
        let store = credentials::builder(&variables)?.with_bucket_name(bucket).build();
        let store = store.map_err(|error| {
            Problem::usage("invalid AWS_ variables; nothing was changed").because(error.to_string())
        })?;
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .map_err(|error| failed(&url, &error))?;
        Ok(Self {
            url,
            store: Arc::new(PrefixStore::new(store, prefix)),
            runtime: Some(runtime),
            lease: None,
        })
    }

    /// Runs a request about one name, and waits for it.
    fn run<T: Send + 'static, F>(
        &self,
        name: &str,
        request: impl FnOnce(Arc<dyn ObjectStore>, ObjectPath) -> F,
    ) -> io::Result<T>
    where
        F: Future<Output = io::Result<T>> + Send + 'static,
    {
        let ((sender, receiver), request) = (mpsc::channel(), request(Arc::clone(&self.store), name.into()));
        if let Some(runtime) = &self.runtime {
            runtime.spawn(async move { _ = sender.send(request.await) });
        }
        receiver.recv().map_err(io::Error::other).flatten().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => error,
            _ => failed(&self.url, &error).into_io(),
        })
    }

    /// Like [`Self::run`], for a request in which "not found" can only mean the bucket.
    fn run_on_bucket<T: Send + 'static, F>(
        &self,
        name: &str,
        request: impl FnOnce(Arc<dyn ObjectStore>, ObjectPath) -> F,
    ) -> io::Result<T>
    where
        F: Future<Output = io::Result<T>> + Send + 'static,
    {
        self.run(name, request).map_err(|error| {
            if error.kind() == io::ErrorKind::NotFound { failed(&self.url, &error).into_io() } else { error }
        })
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

fn failed(url: &str, error: &io::Error) -> Problem {
    Problem::new(Exit::Other, "storage", format!("a request to {url} failed"))
        .because(error.to_string().split_whitespace().collect::<Vec<_>>().join(" "))
        .with_hint("check AWS_ENDPOINT_URL, AWS_REGION, the credentials and that the bucket exists, then run the command again")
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
        let acquired = self
            .run_on_bucket("", async move |store, _| Ok(Lease::acquire(store, &owner, lease::EXPIRY).await?));
        let lease = acquired
            .map_err(|error| super::failed_request(&error).unwrap_or_else(|| failed(&self.url, &error)))?;
        let hint = "try again when it has finished; the lock of a crashed machine expires after 5 minutes";
        let lease =
            Arc::clone(self.lease.insert(Arc::new(lease.ok_or_else(|| taken(&self.url).with_hint(hint))?)));
        if let Some(runtime) = &self.runtime {
            runtime.spawn(async move { lease.keep().await });
        }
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
        let mut file = temporary_file()?;
        self.run(name, async move |store, path| {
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

    fn put(&self, name: &str, mut contents: Staged) -> io::Result<()> {
        self.check_lock()?;
        contents.file.rewind()?;
        self.run_on_bucket(name, async move |store, path| {
            let (mut file, mut upload) = (
                tokio::fs::File::from_std(contents.file),
                BufWriter::with_capacity(store, path, PART_BYTES).with_max_concurrency(2),
            );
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
        Err(Problem::new(
            Exit::Conflict,
            "file-taken",
            format!("the lock on {} was lost; completed backups are intact", self.url),
        )
        .because("it could not be renewed, or this process was paused")
        .with_hint("run the same command again")
        .into_io())
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        if let Some(lease) = self.lease.take() {
            _ = self.run("", async move |_, _| {
                lease.release().await;
                Ok(())
            });
        }
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
