//! Scripts: their commands (`eval`), storage (`scripts`), threads (`workers`) and commit (`optimistic`).

pub(super) mod eval;
pub(super) mod optimistic;
pub(super) mod scripts;
pub(super) mod workers;
