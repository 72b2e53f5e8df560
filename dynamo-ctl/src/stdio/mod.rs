//! Reads and writes values and contexts in files and pipes.

mod records;

pub use records::WholeRecords;

use std::ffi::OsStr;
use std::fs;
use std::io::{self, BufRead, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use dynamo_types::context::Context;
use dynamo_types::error::ErrorCode;
use dynamo_types::key::{VALUE_BYTES_MAX, Value};
use futures_util::future::OptionFuture;
use tokio::io::Interest;
use tokio::net::unix::pipe::Sender;

use crate::problem::Problem;
use crate::units::format_bytes;

/// The maximum size of a context as text, including surrounding whitespace.
const CONTEXT_TEXT_BYTES_MAX: usize = dynamo_types::context::CONTEXT_BYTES_MAX * 2;

/// Points to the cluster's limit, which is usually lower than the hard one.
const LIMIT_HINT: &str =
    "run `dynamo-ctl cluster show` to see this cluster's value size limit (1MiB by default)";

/// The maximum length of an answer to a prompt.
const LINE_BYTES_MAX: u64 = 1024;

/// Resolves a value argument: `-` reads standard input, `@FILE` reads a file, and anything else is literal.
pub async fn value(argument: &OsStr, is_literal: bool) -> Result<Value, Problem> {
    let bytes = argument.as_bytes();
    let path = match bytes.split_first() {
        Some((b'-', [])) if !is_literal => None,
        Some((b'@', name)) if !is_literal => Some(Path::new(OsStr::from_bytes(name))),
        _ => return Ok(Value::from(bytes.to_vec())),
    };
    read(path, VALUE_BYTES_MAX).await.map(Value::from).map_err(|error| match error.kind() {
        io::ErrorKind::FileTooLarge => {
            Problem { code: ErrorCode::ValueTooLong.as_str(), ..unreadable(path, &error) }
                .with_hint(LIMIT_HINT)
        }
        _ => unreadable(path, &error),
    })
}

/// Reads the [`value`] of a write, and its context if a file is given.
pub async fn value_and_context(
    argument: &OsStr,
    is_literal: bool,
    path: Option<&Path>,
) -> Result<(Value, Option<Context>), Problem> {
    if argument == "-" && !is_literal && path == Some(Path::new("-")) {
        return Err(Problem::usage("value and context cannot both come from standard input"));
    }
    Ok((value(argument, is_literal).await?, OptionFuture::from(path.map(context_in)).await.transpose()?))
}

/// The context in a file, or in standard input for `-`.
pub async fn context_in(path: &Path) -> Result<Context, Problem> {
    let text = bytes(path, CONTEXT_TEXT_BYTES_MAX).await?;
    let invalid = |reason: String| {
        Problem::usage(format!("{} does not contain a valid context", path.display()))
            .because(reason)
            .with_hint("create one with `dynamo-ctl get KEY --context-out FILE`")
    };
    let text = dynamo_files::text::decode(&text).map_err(|error| invalid(error.to_string()))?;
    if text.trim().is_empty() {
        return Err(invalid("the file is empty".to_owned()));
    }
    text.parse().map_err(|error: dynamo_types::context::NotAContext| invalid(error.to_string()))
}

/// The output file for a context. It is opened before the request, so that no write happens if its context
/// cannot be saved.
#[derive(Debug)]
pub struct ContextFile {
    path: PathBuf,
    file: fs::File,
    /// Whether the file was created here and is still empty. If so, it is removed on drop.
    is_unused: bool,
}

impl ContextFile {
    /// Opens the file without truncating it.
    pub fn open(path: &Path) -> Result<Self, Problem> {
        if path == Path::new("-") {
            return Err(Problem::usage("cannot write a context to standard output")
                .with_hint("give a file name, or use -o json, which includes the context"));
        }
        let is_unused = !path.exists();
        let file = fs::OpenOptions::new().write(true).create(true).truncate(false).open(path);
        let file = file.map_err(|error| Problem::file("write", path, &error))?;
        Ok(Self { path: path.to_owned(), file, is_unused })
    }

    /// Writes the context, as one line.
    pub fn write(mut self, context: &Context) -> Result<(), Problem> {
        self.is_unused = false;
        self.replace(format!("{context}\n").as_bytes())
    }

    /// Empties the file, so that an old context is not mistaken for the new one.
    pub fn clear(mut self) -> Result<(), Problem> {
        self.replace(b"")
    }

    fn replace(&mut self, text: &[u8]) -> Result<(), Problem> {
        // A pipe cannot be truncated.
        let is_file = self.file.metadata().is_ok_and(|about| about.is_file());
        let emptied = if is_file { self.file.set_len(0) } else { Ok(()) };
        let written = emptied.and_then(|()| self.file.write_all(text));
        written.map_err(|error| Problem::file("write", &self.path, &error))
    }
}

impl Drop for ContextFile {
    fn drop(&mut self) {
        if self.is_unused {
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Like [`bytes()`], decoded from any supported text encoding.
pub async fn text(path: &Path, bytes_max: usize) -> Result<String, Problem> {
    let bytes = bytes(path, bytes_max).await?;
    dynamo_files::text::decode(&bytes).map_err(|error| {
        Problem::usage(format!("cannot read {} as text", path.display())).because(error.to_string())
    })
}

/// Reads a file, or standard input for `-`. Fails if it exceeds `bytes_max`.
pub async fn bytes(path: &Path, bytes_max: usize) -> Result<Vec<u8>, Problem> {
    let path = Some(path).filter(|path| *path != Path::new("-"));
    read(path, bytes_max).await.map_err(|error| unreadable(path, &error))
}

/// Like [`bytes()`], and fails as soon as a line exceeds `line_bytes_max`.
pub async fn lines(path: &Path, bytes_max: usize, line_bytes_max: usize) -> Result<Vec<u8>, Problem> {
    let path = Some(path).filter(|path| *path != Path::new("-"));
    let read =
        move |from: &mut dyn Read| bounded(ShortLines { from, line_bytes: 0, line_bytes_max }, bytes_max);
    read_with(path, read).await.map_err(|error| unreadable(path, &error))
}

/// A reader that fails once too many bytes have passed without a line end or NUL.
struct ShortLines<R> {
    from: R,
    /// The bytes since the last read that had a line end.
    line_bytes: usize,
    line_bytes_max: usize,
}

impl<R: Read> Read for ShortLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.from.read(buffer)?;
        let read = buffer.get(..length).unwrap_or_default();
        // NUL ends a key, but nothing ends in a run of them.
        let has_end = b"\n\r\0".iter().any(|end| read.contains(end)) && read.iter().any(|&byte| byte != 0);
        self.line_bytes = if has_end { 0 } else { self.line_bytes + length };
        if self.line_bytes > self.line_bytes_max {
            let error = format!("a line exceeds the limit of {}", format_bytes(self.line_bytes_max as u64));
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, error));
        }
        Ok(length)
    }
}

/// Call this before printing secrets, in case standard output is a file.
pub fn make_stdout_private() -> Result<(), Problem> {
    let stdout = io::stdout().as_fd().try_clone_to_owned();
    stdout.and_then(|stdout| dynamo_files::make_private(&stdout.into())).map_err(|error| {
        Problem::refused("other users can read the file on standard output; nothing was written")
            .because(format!("its mode cannot be changed: {error}"))
            .with_hint("run `umask 077` before redirecting to a new file")
    })
}

/// Waits until the reader of standard output closes the pipe. Never completes if that cannot be detected.
pub async fn stdout_closed() {
    // The duplicate is only polled, never written to, so it can stay in blocking mode like the original.
    let watched = io::stdout().as_fd().try_clone_to_owned().and_then(Sender::from_owned_fd_unchecked);
    match watched {
        Ok(watched) if watched.ready(Interest::ERROR).await.is_ok() => {}
        _ => std::future::pending().await,
    }
}

/// Reads a trimmed line from standard input, which is empty at EOF. A blocking thread keeps Ctrl-C
/// responsive.
pub async fn line() -> Result<String, Problem> {
    let read = tokio::task::spawn_blocking(|| {
        let mut line = String::new();
        io::stdin().lock().take(LINE_BYTES_MAX).read_line(&mut line).map(|_| line.trim().to_owned())
    });
    let read = read.await.unwrap_or_else(|error| Err(io::Error::other(error)));
    read.map_err(|error| unreadable(None, &error))
}

async fn read(path: Option<&Path>, bytes_max: usize) -> io::Result<Vec<u8>> {
    read_with(path, move |from| bounded(from, bytes_max)).await
}

/// Reads a file, or standard input for `None`. A blocking thread keeps Ctrl-C responsive.
async fn read_with(
    path: Option<&Path>,
    read: impl FnOnce(&mut dyn Read) -> io::Result<Vec<u8>> + Send + 'static,
) -> io::Result<Vec<u8>> {
    match path {
        Some(path) => read(&mut fs::File::open(path)?),
        None => tokio::task::spawn_blocking(move || read(&mut io::stdin().lock())).await?,
    }
}

fn unreadable(path: Option<&Path>, error: &io::Error) -> Problem {
    Problem::unreadable(path.unwrap_or(Path::new("standard input")), error)
}

fn bounded(mut from: impl Read, bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.by_ref().take(bytes_max as u64).read_to_end(&mut bytes)?;
    // One more byte in the buffer would double its size. After a short read, a terminal would wait for more input.
    if bytes.len() == bytes_max && io::copy(&mut from.take(1), &mut io::sink())? > 0 {
        let error = format!("input exceeds the hard limit of {bytes_max} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, error));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn value_is_literal_or_read_from_a_file() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("value");
        fs::write(&file, [0, 255]).unwrap();
        let at = format!("@{}", file.display());
        assert_eq!(value(at.as_ref(), false).await.unwrap(), Value::from(vec![0, 255]));
        assert_eq!(value(at.as_ref(), true).await.unwrap(), Value::from(at.clone()));
        assert_eq!(value("-".as_ref(), true).await.unwrap(), Value::from("-"));
        assert_eq!(value("".as_ref(), false).await.unwrap(), Value::from(""));
        let missing = value("@/nowhere/at all".as_ref(), false).await.unwrap_err();
        assert_eq!(missing.error, "cannot read /nowhere/at all");
    }

    #[tokio::test]
    async fn a_context_file_is_one_line_of_base64url() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("context");
        let context = Context::new(vec![1, 2, 254]).unwrap();
        ContextFile::open(&file).unwrap().write(&context).unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), "AQL-\n");
        assert_eq!(context_in(&file).await.unwrap(), context);
        for text in ["not one!", ""] {
            fs::write(&file, text).unwrap();
            assert_eq!(context_in(&file).await.unwrap_err().exit.code(), 2);
        }
        assert_eq!(ContextFile::open(Path::new("-")).unwrap_err().exit.code(), 2);
    }

    #[test]
    fn unused_context_file_is_kept_cleared_or_removed() {
        let home = tempfile::tempdir().unwrap();
        let old = home.path().join("old");
        let new = home.path().join("new");
        fs::write(&old, "AQL-\n").unwrap();
        drop(ContextFile::open(&old).unwrap());
        assert_eq!(fs::read_to_string(&old).unwrap(), "AQL-\n", "nothing was written: it holds still");
        ContextFile::open(&old).unwrap().clear().unwrap();
        assert_eq!(fs::read_to_string(&old).unwrap(), "", "it would make a sibling of the next write");
        ContextFile::open(&new).unwrap().clear().unwrap();
        assert!(!new.exists());
    }

    #[tokio::test]
    async fn unbounded_context_file_is_rejected() {
        let endless = context_in(Path::new("/dev/zero")).await.unwrap_err();
        assert!(endless.cause.unwrap().contains("hard limit of 131072 bytes"));
    }

    #[test]
    fn an_endless_line_is_rejected_long_before_the_size_limit() {
        let read =
            |from: &mut dyn Read| bounded(ShortLines { from, line_bytes: 0, line_bytes_max: 100 }, 1 << 20);
        assert_eq!(read(&mut io::repeat(b'k')).unwrap_err().to_string(), "a line exceeds the limit of 100B");
        assert!(read(&mut io::repeat(0)).unwrap_err().to_string().starts_with("a line"));
        for end in ["\n", "\r", "\0"] {
            let list = ("k".repeat(100) + end).repeat(1_000);
            assert_eq!(read(&mut list.as_bytes()).unwrap(), list.as_bytes());
        }
    }

    #[test]
    fn input_over_the_limit_is_rejected() {
        assert!(bounded(&[0; 9][..], 8).is_err());
        assert_eq!(bounded(&[0; 8][..], 8).unwrap().len(), 8);
    }
}
