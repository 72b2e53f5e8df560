//! What `export` writes and `import` reads: the lines, how far each of them is, and how fast it may go.
//!
//! | room | noun |
//! |---|---|
//! | [`mod@line`] | a line of an export: header, record, end |
//! | [`sibling`] | one version of a key, as it stands in a record |
//! | [`ranges`] | a set of numbers that mostly follow each other |
//! | [`checkpoint`] | a file that says how far something was, replaced as a whole |
//! | [`pace`] | so many a second, and no more |
//! | [`window`] | `--concurrency` as pages or batches |
//! | [`flow`] | how far it is, for whoever watches |
//!
//! Deliberately absent: asking anybody anything.

pub mod checkpoint;
pub mod flow;
pub mod line;
pub mod pace;
pub mod ranges;
pub mod sibling;
pub mod window;
