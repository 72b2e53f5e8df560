//! Transactions: the queue (`transaction`), its validation (`check`), and their run key by key (`exec`, `watch`).

pub(super) mod check;
pub(super) mod exec;
pub(super) mod transaction;
pub(super) mod watch;
