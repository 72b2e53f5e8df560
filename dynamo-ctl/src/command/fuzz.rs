//! The private parsers, for the targets in `shared/fuzz`.

pub use super::backup::fuzz as backup;
pub use super::deploy::fuzz as deploy;
pub use super::import::fuzz as import;
pub use super::key_list::fuzz as delete;
