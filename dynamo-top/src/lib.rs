//! A live, read-only view of a cluster in the terminal. It always shows how old its data is.
//!
//! Answers come in, and are pure from there on: [`input`] → [`app`] (what is known: [`world`]; which moment: [`clock`]; what has
//! been chosen: [`ui`]) → [`model`] (what panes show at that moment) → [`view`] or [`batch`].
//!
//! | module | purpose |
//! |---|---|
//! | [`cli`] | the command line |
//! | [`feed`] | asks every node what is due, and hands over answers as they come |
//! | [`tape`], [`record`], [`replay`] | the format of a recording, writing and reading one |
//! | [`input`] | where answers come from: the nodes, or a recording |
//! | [`demo`] | the recording that is built in |
//! | [`source`] | one node as far as it was heard |
//! | [`history`], [`digest`], [`counts`], [`buckets`] | what was measured, within a bounded room |
//! | [`answers`] | what each replica answered to each coordinator |
//! | [`past`] | what the cluster said of itself before |
//! | [`event_log`] | what happened |
//! | [`judge`] | the findings of `dynamo-ctl doctor`, from the same answers |
//! | [`world`] | all of that, and how an answer changes it; pure |
//! | [`clock`] | which moment all panes show; pure |
//! | [`baseline`] | how things stood in a window of time, to compare with |
//! | [`scale`] | which durations a heat map shows, so that its rows stay where they are |
//! | [`ui`] | pane, cursor, order, filter, theme; pure |
//! | [`app`] | everything, and how an event changes it; pure |
//! | [`control`] | applies keys, clicks and typed commands; pure |
//! | [`freshness`], [`op_kind`] | live, stale or down; reads or writes |
//! | [`model`] | what is shown of it, pane by pane; pure |
//! | [`view`] | how that looks in so many columns and rows; pure |
//! | [`widget`] | what a view is drawn with: strips, bars, maps, tables; plain data in, cells out |
//! | [`theme`], [`glyphs`] | colours by meaning, and characters by what they stand for |
//! | [`text`] | amounts, durations and times as people read them |
//! | [`pane`], [`keymap`] | the panes that there are, and which key does what where |
//! | [`prompt`], [`when`], [`clipboard`] | a line that is typed, a moment that is meant by it, and a command that is copied |
//! | [`terminal`] | the terminal, taken and always given back |
//! | [`mouse`] | what lies where on the screen |
//! | [`cost`] | what this program itself takes |
//! | [`screen`] | the loop that draws, and asks |
//! | [`batch`] | the same model as a table, JSON lines or CSV, for pipes |
//!
//! Deliberately absent: anything that changes the cluster, and a clock outside of [`input`], [`screen`] and [`batch`].

pub mod answers;
pub mod app;
pub mod background;
pub mod baseline;
pub mod batch;
pub mod buckets;
pub mod cli;
pub mod clipboard;
pub mod clock;
pub mod control;
pub mod cost;
pub mod counts;
pub mod demo;
pub mod digest;
pub mod event_log;
pub mod feed;
pub mod freshness;
pub mod glyphs;
pub mod history;
pub mod input;
pub mod judge;
pub mod keymap;
pub mod model;
pub mod mouse;
pub mod op_kind;
pub mod pane;
pub mod past;
pub mod prompt;
pub mod record;
pub mod replay;
pub mod scale;
pub mod screen;
pub mod source;
pub mod tape;
pub mod terminal;
pub mod text;
pub mod theme;
pub mod ui;
pub mod view;
pub mod when;
pub mod widget;
pub mod world;
