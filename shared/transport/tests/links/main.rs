//! Tests with real endpoints on loopback. They share one binary, so they link once and run concurrently.

mod admission;
mod conversation;
mod credentials;
mod fixture;
mod garbage;
mod key_exchange;
mod lanes;
mod lifetime;
mod path;
mod revoked;
