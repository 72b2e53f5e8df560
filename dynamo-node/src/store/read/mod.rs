//! The read path: uncommitted writes first, then the row cache, then the engine.

pub(crate) mod budget;
mod cache_lookup;
mod keys;
pub(super) mod overlay;
pub(super) mod prefetch;
pub(super) mod row_cache;
pub(super) mod scan;
pub(super) mod view;
