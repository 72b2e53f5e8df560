//! Reads and writes of single keys, as several commands perform and report them.

pub(crate) mod read;
pub(crate) mod types;
pub(crate) mod write;
