//! The files of the audit log, and their recovery at startup.
//!
//! ```text
//! DATA_DIR/audit.jsonl          the active file
//! DATA_DIR/audit.000001.jsonl   a file that was rotated because it was full or corrupt
//! DATA_DIR/audit.torn.42        the part of line 42 that was written before a crash
//! ```

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use dynamo_files::take_place;
use dynamo_types::wire::audit::Chain;

/// The rotation size. It holds tens of thousands of lines, which are quick to verify at startup.
pub(super) const FILE_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// How long to wait for the node's previous process to release the file lock.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(10);

/// How much of a file's tail is read to find its last line. Lines are far shorter.
const TAIL_BYTES: u64 = 1024 * 1024;

/// The audit log's directory and rotation size.
#[derive(Debug)]
pub(super) struct Files {
    dir: PathBuf,
    pub(super) bytes_max: u64,
}

/// The active file, locked and recovered.
#[derive(Debug)]
pub(super) struct ActiveFile {
    pub(super) file: File,
    /// The length in bytes, which covers only complete lines.
    pub(super) length: u64,
    /// The hash chain up to the last line.
    pub(super) chain: Chain,
    /// Descriptions of any corruption found during recovery.
    pub(super) findings: Vec<String>,
}

impl Files {
    pub(super) fn new(dir: PathBuf, bytes_max: u64) -> Self {
        Self { dir, bytes_max }
    }

    pub(super) fn active(&self) -> PathBuf {
        self.dir.join("audit.jsonl")
    }

    fn rotated(&self, number: u64) -> PathBuf {
        self.dir.join(format!("audit.{number:06}.jsonl"))
    }

    /// The rotated files and the active file, oldest first.
    pub(super) fn in_order(&self) -> io::Result<Vec<PathBuf>> {
        let numbers = self.numbers()?;
        Ok(numbers.into_iter().map(|number| self.rotated(number)).chain([self.active()]).collect())
    }

    /// The numbers of the rotated files, in ascending order.
    pub(super) fn numbers(&self) -> io::Result<Vec<u64>> {
        let mut numbers = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            let name = entry?.file_name();
            let number = name.to_str().and_then(|name| name.strip_prefix("audit.")?.strip_suffix(".jsonl"));
            numbers.extend(number.and_then(|number| number.parse::<u64>().ok()));
        }
        numbers.sort_unstable();
        Ok(numbers)
    }

    /// Opens the active file, quarantines a torn last line, and verifies the hash chain.
    pub(super) fn open(&self) -> io::Result<ActiveFile> {
        let mut file = self.open_active()?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let mut chain = self.chain_before()?;
        let mut findings = Vec::new();
        let whole = bytes.iter().rposition(|&byte| byte == b'\n').map_or(0, |last| last + 1);
        let (lines, torn) = bytes.split_at_checked(whole).unwrap_or((&bytes, &[]));
        let breaks: Vec<_> = lines_of(lines).filter_map(|line| chain.follow(line).err()).collect();
        if !torn.is_empty() {
            let moved_to = self.quarantine(torn, chain.sequence() + 1)?;
            file.set_len(whole as u64)?;
            file.sync_all()?;
            let bytes = torn.len();
            findings.push(format!(
                "the last line was truncated, probably by a crash; its {bytes} bytes were moved to {moved_to}"
            ));
        }
        if let Some(first) = breaks.first() {
            let moved_to = self.rotate_active()?;
            file = self.open_active()?;
            let more = match breaks.len() - 1 {
                0 => String::new(),
                more => format!(" (and {more} more breaks)"),
            };
            findings
                .push(format!("the hash chain is broken: {first}{more}; the file was renamed to {moved_to}"));
        }
        let length = file.metadata()?.len();
        Ok(ActiveFile { file, length, chain, findings })
    }

    /// Renames the active file to the next number, and returns its new name.
    pub(super) fn rotate_active(&self) -> io::Result<String> {
        let number = self.numbers()?.last().map_or(1, |last| last + 1);
        let rotated = self.rotated(number);
        take_place(&self.active(), &rotated)?;
        Ok(rotated.display().to_string())
    }

    /// Opens or creates the active file for appending, with an exclusive lock.
    pub(super) fn open_active(&self) -> io::Result<File> {
        let path = self.active();
        let is_new = !path.exists();
        let file = OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(&path)?;
        let deadline = Instant::now() + LOCK_TIMEOUT;
        loop {
            match file.try_lock() {
                Ok(()) => break,
                Err(TryLockError::WouldBlock) if Instant::now() < deadline => thread::sleep(RETRY_INTERVAL),
                Err(TryLockError::WouldBlock) => {
                    return Err(io::Error::other("the audit log is locked by another process"));
                }
                Err(TryLockError::Error(error)) => return Err(error),
            }
        }
        if is_new {
            file.sync_all()?;
            self.sync_dir()?;
        }
        Ok(file)
    }

    /// Restores the hash chain from the end of the last rotated file.
    fn chain_before(&self) -> io::Result<Chain> {
        let mut chain = Chain::default();
        if let Some(&last) = self.numbers()?.last() {
            let end = read_end(&self.rotated(last))?;
            // Any corruption in this file was reported while it was active.
            lines_of(&end).for_each(|line| drop(chain.follow(line)));
        }
        Ok(chain)
    }

    fn quarantine(&self, torn: &[u8], sequence: u64) -> io::Result<String> {
        let path = self.dir.join(format!("audit.torn.{sequence}"));
        let mut file = OpenOptions::new().append(true).create(true).mode(0o600).open(&path)?;
        file.write_all(torn)?;
        file.sync_all()?;
        self.sync_dir()?;
        Ok(path.display().to_string())
    }

    fn sync_dir(&self) -> io::Result<()> {
        File::open(&self.dir)?.sync_all()
    }
}

/// The end of a file, which may begin within a line.
pub(super) fn read_end(path: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let mut end = Vec::new();
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
    file.read_to_end(&mut end)?;
    Ok(end)
}

/// Splits `bytes` into non-empty lines, without newlines.
pub(super) fn lines_of(bytes: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    let bytes = bytes.strip_suffix(b"\n").unwrap_or(bytes);
    bytes.split(|&byte| byte == b'\n').filter(|line| !line.is_empty())
}
