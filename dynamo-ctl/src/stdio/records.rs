//! Buffered output that ends at a record boundary, because the start of a key may be another key.

use std::io::{self, Write};
use std::os::fd::AsFd;

use rustix::fs::{self, FileType, SeekFrom};
use rustix::io::{Errno, retry_on_intr};
use rustix::process::{Resource, getrlimit};

/// Writes of up to this size to a pipe are atomic, even if the process is killed.
const PIPE_BUF: usize = 4096;

/// Treats each `write` as a record. If a file fills up, the incomplete record is removed from it.
#[derive(Debug)]
pub struct WholeRecords<F: AsFd> {
    file: F,
    buffer: Vec<u8>,
}

impl<F: AsFd> WholeRecords<F> {
    /// Writes directly to the descriptor of `file`.
    pub fn new(file: F) -> Self {
        Self { file, buffer: Vec::with_capacity(PIPE_BUF) }
    }

    fn write_buffer(&self) -> Result<(), Errno> {
        let mut written = 0;
        while let Some(rest) = self.buffer.get(written..).filter(|rest| !rest.is_empty()) {
            let end = (written > 0).then(|| self.end_of_file()).flatten();
            // Another write at the file size limit would kill the process with SIGXFSZ.
            let result = if end.is_some() && end == getrlimit(Resource::Fsize).current {
                Err(Errno::FBIG)
            } else {
                retry_on_intr(|| rustix::io::write(&self.file, rest))
            };
            match result {
                Ok(0) => return Err(Errno::IO),
                Ok(bytes) => written += bytes,
                Err(error) => {
                    if let Some(start) = end.and_then(|end| end.checked_sub(written as u64)) {
                        _ = fs::ftruncate(&self.file, start)
                            .and_then(|()| fs::seek(&self.file, SeekFrom::Start(start)));
                    }
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    /// The current position, if it is the end of a regular file.
    fn end_of_file(&self) -> Option<u64> {
        let stat = fs::fstat(&self.file).ok()?;
        let is_regular = FileType::from_raw_mode(stat.st_mode) == FileType::RegularFile;
        fs::tell(&self.file)
            .ok()
            .filter(|&position| is_regular && u64::try_from(stat.st_size) == Ok(position))
    }
}

impl<F: AsFd> Write for WholeRecords<F> {
    fn write(&mut self, record: &[u8]) -> io::Result<usize> {
        if self.buffer.len() + record.len() > PIPE_BUF {
            self.flush()?;
        }
        self.buffer.extend_from_slice(record);
        if self.buffer.len() >= PIPE_BUF {
            self.flush()?;
        }
        Ok(record.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let result = self.write_buffer();
        self.buffer.clear();
        Ok(result?)
    }
}

impl<F: AsFd> Drop for WholeRecords<F> {
    fn drop(&mut self) {
        _ = self.flush();
    }
}
