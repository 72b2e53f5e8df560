//! What the commands on counters, sets and maps share with `get`, `trace` and `import`.

pub(crate) mod errors;
pub(crate) mod lines;
pub(crate) mod totals;
pub(crate) mod update;
