//! Tests `dynamo-top` on scripted data, recordings and real clusters. One binary links once.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic fails the test")]

mod batch;
mod demo;
mod fixture;
mod handouts;
mod live;
mod pty;
mod robot;
mod screens;
mod svg;
mod terminal;
mod widgets;
