//! Without inotify, no file has a count of its open descriptors, so deleted files are freed at once.

use std::fs::File;
use std::io;
use std::path::Path;

pub(super) struct OpenCounts;

impl OpenCounts {
    pub(super) fn new() -> Self {
        Self
    }

    pub(super) fn watch(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    pub(super) fn descriptors(&self, _: &File) -> Option<u32> {
        None
    }

    pub(super) fn update(&self) {}
}
