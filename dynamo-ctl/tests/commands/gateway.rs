//! The Redis and HTTP protocols at their limits.
