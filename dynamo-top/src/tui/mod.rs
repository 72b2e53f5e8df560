//! Terminal building blocks: setup and restore, widgets, themes, key bindings and the prompt. Nothing here
//! depends on cluster state.

pub mod clipboard;
pub mod glyphs;
pub mod keymap;
pub mod mouse;
pub mod pane;
pub mod prompt;
pub mod terminal;
pub mod theme;
pub mod widget;
