//! Reads and writes values and contexts in files and pipes.

mod records;

pub use records::WholeRecords;

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, BufRead, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use shared::context::Context;
use shared::key::{VALUE_BYTES_MAX, Value};
use tokio::io::Interest;
use tokio::net::unix::pipe::Sender;

use crate::problem::Problem;

/// The maximum size of a context as text, including surrounding whitespace.
const CONTEXT_TEXT_BYTES_MAX: usize = shared::context::CONTEXT_BYTES_MAX * 2;

const OVER_LIMIT: &str = "exceeds the hard limit";

/// The maximum length of an answer to a prompt.
const LINE_BYTES_MAX: u64 = 1024;

/// Resolves a value argument: `-` reads standard input, `@FILE` reads a file, and anything else is literal.
pub async fn value(argument: &OsStr, is_literal: bool) -> Result<Value, Problem> {
    let bytes = argument.as_bytes();
    if is_literal {
        return Ok(Value::from(bytes.to_vec()));
    }
    match bytes.split_first() {
        Some((b'-', [])) => standard_input(VALUE_BYTES_MAX).await.map(Value::from).map_err(name_the_limit),
        Some((b'@', name)) => {
            let path = Path::new(OsStr::from_bytes(name));
            let file = fs::File::open(path).map_err(|error| Problem::file("read", path, &error))?;
            let value = bounded(file, VALUE_BYTES_MAX).map_err(|error| Problem::file("read", path, &error));
            value.map(Value::from).map_err(name_the_limit)
        }
        _ => Ok(Value::from(bytes.to_vec())),
    }
}

/// Points to the cluster's limit, which is usually lower than the hard one.
fn name_the_limit(problem: Problem) -> Problem {
    if problem.cause.as_ref().is_none_or(|cause| !cause.contains(OVER_LIMIT)) {
        return problem;
    }
    problem.try_this("run `dynamo-ctl cluster show` to see this cluster's value size limit (1MiB by default)")
}

/// The context in a file, or in standard input for `-`.
pub async fn context_in(path: &Path) -> Result<Context, Problem> {
    let text = bytes(path, CONTEXT_TEXT_BYTES_MAX).await?;
    let wrong = |reason: String| {
        Problem::usage(format!("{} does not contain a valid context", path.display()))
            .because(reason)
            .try_this("create one with `dynamo-ctl get KEY --context-out FILE`")
    };
    let text = shared::text::decode(&text).map_err(|error| wrong(error.to_string()))?;
    if text.trim().is_empty() {
        return Err(wrong("the file is empty".to_owned()));
    }
    text.parse().map_err(|error: shared::context::NotAContext| wrong(error.to_string()))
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
                .try_this("give a file name, or use -o json, which includes the context"));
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
    shared::text::decode(&bytes).map_err(|error| {
        Problem::usage(format!("cannot read {} as text", path.display())).because(error.to_string())
    })
}

/// Reads a file, or standard input for `-`. Fails if it exceeds `bytes_max`.
pub async fn bytes(path: &Path, bytes_max: usize) -> Result<Vec<u8>, Problem> {
    if path == Path::new("-") {
        return standard_input(bytes_max).await;
    }
    let file = fs::File::open(path).map_err(|error| Problem::file("read", path, &error))?;
    bounded(file, bytes_max).map_err(|error| Problem::file("read", path, &error))
}

/// Waits until the reader of standard output closes the pipe. Never completes if that cannot be detected.
pub async fn nobody_reads() {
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
    read.map_err(|error| Problem::file("read", Path::new("standard input"), &error))
}

/// Reads standard input up to `bytes_max`. A blocking thread keeps Ctrl-C responsive.
async fn standard_input(bytes_max: usize) -> Result<Vec<u8>, Problem> {
    let read = tokio::task::spawn_blocking(move || bounded(io::stdin().lock(), bytes_max)).await;
    let read = read.unwrap_or_else(|error| Err(io::Error::other(error)));
    read.map_err(|error| Problem::file("read", Path::new("standard input"), &error))
}

fn bounded(from: impl Read, bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > bytes_max {
        return Err(io::Error::other(format!("input {OVER_LIMIT} of {bytes_max} bytes")));
    }
    Ok(bytes)
}

/// Whether both the value and the context would be read from standard input.
pub fn read_it_twice(value: &OsString, is_literal: bool, context_in: Option<&Path>) -> bool {
    value == "-" && !is_literal && context_in == Some(Path::new("-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_value_is_itself_or_a_files() {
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
    fn a_file_for_a_context_that_never_came_has_none() {
        let home = tempfile::tempdir().unwrap();
        let (old, new) = (home.path().join("old"), home.path().join("new"));
        fs::write(&old, "AQL-\n").unwrap();
        drop(ContextFile::open(&old).unwrap());
        assert_eq!(fs::read_to_string(&old).unwrap(), "AQL-\n", "nothing was written: it holds still");
        ContextFile::open(&old).unwrap().clear().unwrap();
        assert_eq!(fs::read_to_string(&old).unwrap(), "", "it would make a sibling of the next write");
        ContextFile::open(&new).unwrap().clear().unwrap();
        assert!(!new.exists());
    }

    #[tokio::test]
    async fn a_context_file_without_an_end_is_refused() {
        let endless = context_in(Path::new("/dev/zero")).await.unwrap_err();
        assert!(endless.cause.unwrap().contains("hard limit of 131072 bytes"));
    }

    #[test]
    fn too_much_is_refused() {
        assert!(bounded(&[0; 9][..], 8).is_err());
        assert_eq!(bounded(&[0; 8][..], 8).unwrap().len(), 8);
    }
}
