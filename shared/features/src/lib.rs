//! No code. Its manifest turns on the features that some crate of the workspace gives to a common dependency.
//!
//! Cargo builds a dependency anew for each set of features, and everything above it. With this crate, the documentation and the client's
//! examples reuse what the tests have built. No program depends on it.
