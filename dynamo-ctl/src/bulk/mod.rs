//! What the commands that read or write many keys share: the write pipeline, rate limits, checkpoints and progress.

pub(crate) mod apply;
pub(crate) mod audit;
pub(crate) mod batches;
pub(crate) mod checkpoint;
pub(crate) mod flow;
pub(crate) mod own_export;
pub(crate) mod pace;
pub(crate) mod policy;
pub(crate) mod ranges;
pub(crate) mod replace;
pub(crate) mod throttle;
pub(crate) mod undo;
pub(crate) mod window;
pub(crate) mod writes;
