//! The README works from top to bottom.
