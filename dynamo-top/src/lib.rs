//! A live, read-only terminal dashboard for a cluster.
//!
//! Data flows one way: [`input`] → [`state`] → [`model`] → [`view`] or [`batch`]. State, model and view do no
//! I/O and read no clock, so a recording replays like a live cluster. Each module imports only from those
//! listed above it.
//!
//! | module | purpose |
//! |---|---|
//! | [`text`] | formatting of numbers and times |
//! | [`stats`] | compact histograms and other measurement types |
//! | [`tui`] | terminal handling, widgets, themes and key bindings |
//! | [`input`] | polling nodes; writing and replaying recordings |
//! | [`state`] | the observed cluster state and its history |
//! | [`app`] | that state together with the settings and the user's selections |
//! | [`model`] | the data of each pane at one point in time |
//! | [`view`] | rendering of the model |
//! | [`control`] | handling of keys, clicks and commands |
//! | [`cli`] | the command line |
//! | [`screen`], [`batch`] | the main loops of interactive and batch mode |

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod app;
pub mod batch;
pub mod cli;
pub mod control;
pub mod input;
pub mod model;
pub mod screen;
pub mod state;
pub mod stats;
pub mod text;
pub mod tui;
pub mod view;
