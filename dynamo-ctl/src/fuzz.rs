//! The private parsers, for the targets in `shared/fuzz`.

pub use crate::args::key_list::fuzz as delete;
pub use crate::cluster_file::fuzz as deploy;
pub use crate::command::backup::fuzz as backup;
pub use crate::command::import::fuzz as import;
