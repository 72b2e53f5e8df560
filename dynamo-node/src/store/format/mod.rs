//! The on-disk format: key layout, value encodings and range sizes.

pub(super) mod encoding;
pub(super) mod layout;
pub(super) mod sizes;
