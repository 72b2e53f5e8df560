//! Code shared by `export`, `import` and backups: the line format, checkpoints, rate limits and progress.

pub mod checkpoint;
pub mod collection;
pub mod databases;
pub mod flow;
pub mod line;
pub mod pace;
pub mod ranges;
pub mod resp;
pub mod sibling;
pub mod window;
