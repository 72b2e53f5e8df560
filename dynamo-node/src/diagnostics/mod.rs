//! What went wrong in this process, for the log and for `doctor`. Every layer reports here, so it depends on none.

pub(crate) mod failed_tasks;
pub mod stderr;
pub(crate) mod warnings;
