//! Listings are complete or fail.
