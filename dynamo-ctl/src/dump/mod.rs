//! The formats that `export`, `import` and backups read and write.

pub mod ancestors;
pub mod collection;
pub mod databases;
pub mod line;
pub mod resp;
pub mod sibling;
