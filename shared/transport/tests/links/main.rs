//! Links between real endpoints on loopback. One program, so that it is linked once and its tests wait side by side.

mod admission;
mod conversation;
mod credentials;
mod fixture;
mod garbage;
mod lifetime;
mod path;
mod revoked;
