//! Write order and expiry under clock skew.
