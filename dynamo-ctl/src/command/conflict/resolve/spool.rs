//! A list of records that moves to an unnamed temporary file as it grows, so that memory stays flat.

use std::cell::RefCell;
use std::io::{self, Read, Seek, SeekFrom, Write};

use tempfile::SpooledTempFile;

use crate::prelude::*;

const IN_MEMORY_BYTES_MAX: usize = 2 << 20;

pub(super) struct Spool {
    file: RefCell<SpooledTempFile>,
}

impl Spool {
    pub(super) fn new() -> Self {
        Self { file: RefCell::new(SpooledTempFile::new(IN_MEMORY_BYTES_MAX)) }
    }

    /// Returns the record's position. That of the first is 0.
    pub(super) fn push(&self, record: &[u8]) -> Result<u64, Problem> {
        let mut file = self.file.borrow_mut();
        let position = file.seek(SeekFrom::End(0)).map_err(|error| failed(&error))?;
        let framed = [&record.len().to_ne_bytes(), record].concat();
        file.write_all(&framed).map_err(|error| failed(&error))?;
        Ok(position)
    }

    /// Reads a record, and advances the position to the next.
    pub(super) fn read(&self, position: &mut u64) -> Result<Vec<u8>, Problem> {
        let mut file = self.file.borrow_mut();
        let mut read = || {
            let mut length = [0; size_of::<usize>()];
            file.seek(SeekFrom::Start(*position))?;
            file.read_exact(&mut length)?;
            let mut record = vec![0; usize::from_ne_bytes(length)];
            file.read_exact(&mut record)?;
            *position += (length.len() + record.len()) as u64;
            Ok(record)
        };
        read().map_err(|error| failed(&error))
    }
}

fn failed(error: &io::Error) -> Problem {
    Problem::file("use a temporary file in", &std::env::temp_dir(), error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_survive_the_move_to_disk() {
        let spool = Spool::new();
        let records = [vec![1; 9], Vec::new(), vec![2; IN_MEMORY_BYTES_MAX], vec![3]];
        let mut position = 0;
        for record in &records {
            assert_eq!(spool.push(record).unwrap(), position);
            assert_eq!(spool.read(&mut 0).unwrap(), records[0]);
            assert_eq!(&spool.read(&mut position).unwrap(), record);
        }
    }
}
