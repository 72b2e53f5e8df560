//! Tests `dynamo-top` on scripted data, recordings and real clusters. One binary links once.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic fails the test")]

mod batch;
mod demo;
mod fixture;
mod live;
mod man_pages;
mod pty;
mod robot;
mod screens;
mod svg;
mod terminal;
mod widgets;
