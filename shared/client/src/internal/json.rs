//! A JSON tree that keeps the text of its values.

pub use crate::json::{BYTE_ORDER_MARK, Field, Json, duplicate, items, number};
