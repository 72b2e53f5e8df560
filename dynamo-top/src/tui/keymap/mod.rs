//! Key bindings by context. The footer and help are generated from them. Text typed into a prompt bypasses
//! the key map.

pub mod action;
pub mod chord;
mod defaults;
pub mod file;

use crossterm::event::KeyEvent;

pub use action::Action;
pub use chord::Chord;
pub use file::{KeymapError, KeymapLoadError};

use crate::tui::glyphs::Glyphs;
use crate::tui::pane::Pane;
use crate::tui::widget::footer::Hint;

/// Quits in every context and cannot be rebound, so the user can always exit.
const QUIT_KEY: Chord = Chord::ctrl('c');

/// The scope of a binding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Context {
    /// Applies unless a more specific context binds the key.
    Global,
    Pane(Pane),
    /// The help overlay.
    Help,
}

impl Context {
    pub fn all() -> impl Iterator<Item = Self> {
        [Self::Global, Self::Help].into_iter().chain(Pane::all().map(Self::Pane))
    }

    /// Looks a context up by its name in the file.
    pub fn named(name: &str) -> Option<Self> {
        Pane::named(name).map(Self::Pane).or_else(|| Self::all().find(|context| context.name() == name))
    }

    /// The section name in the key-map file.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Global => "everywhere",
            Self::Pane(pane) => pane.name(),
            Self::Help => "help",
        }
    }
}

/// Maps a key to an action within a context.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Binding {
    pub context: Context,
    pub chord: Chord,
    pub action: Action,
}

/// The active key bindings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keymap {
    bindings: Vec<Binding>,
}

impl Default for Keymap {
    fn default() -> Self {
        Self::new(defaults::bindings())
    }
}

impl Keymap {
    /// Adds the fixed quit binding. It goes last, because the footer shows an action's first key.
    fn new(mut bindings: Vec<Binding>) -> Self {
        bindings.push(Binding { context: Context::Global, chord: QUIT_KEY, action: Action::Quit });
        Self { bindings }
    }

    /// Looks up a key. Bindings of `context` take precedence over global ones.
    pub fn action(&self, context: Context, key: KeyEvent) -> Option<Action> {
        let chord = Chord::from(key);
        let bound = |context: Context| {
            self.bindings.iter().find(|binding| binding.context == context && binding.chord == chord)
        };
        bound(context).or_else(|| bound(Context::Global)).map(|binding| binding.action)
    }

    pub fn bindings(&self) -> &[Binding] {
        &self.bindings
    }

    /// The keys that trigger `action` in `context`, with context-specific ones first.
    pub fn chords(&self, context: Context, action: Action) -> Vec<Chord> {
        let here =
            self.bindings.iter().filter(|binding| binding.context == context && binding.action == action);
        // Skip global bindings that the context shadows.
        let is_free = |binding: &&Binding| {
            !self.bindings.iter().any(|other| other.context == context && other.chord == binding.chord)
        };
        if context == Context::Global {
            return here.map(|binding| binding.chord).collect();
        }
        let global = self.bindings.iter().filter(|binding| {
            binding.context == Context::Global && binding.action == action && is_free(binding)
        });
        here.chain(global).map(|binding| binding.chord).collect()
    }

    /// The footer hints and their click actions. The other main views are first, and help is last.
    pub fn hints(&self, context: Context, glyphs: Glyphs) -> Vec<(Hint, Action)> {
        let here = self.bindings.iter().filter(|binding| binding.context == context);
        let wanted = here.map(|binding| binding.action).filter(|action| !action::AFTER.contains(action));
        let mut listed = Vec::new();
        // One hint is enough where `open` is bound: it zooms if there is nothing to open.
        let zoom = if self.chords(context, Action::Open).is_empty() { Action::Zoom } else { Action::Open };
        let mut hints = Vec::new();
        let views =
            action::VIEWS.into_iter().filter(|pane| context != Context::Pane(*pane)).map(Action::Show);
        for action in views.chain([Action::Palette, zoom, Action::Freeze]).chain(wanted).chain(action::AFTER)
        {
            if listed.contains(&action) {
                continue;
            }
            // Opposite directions share one hint.
            let both = [Some(action), action.opposite()].into_iter().flatten();
            let first = both.clone().filter_map(|action| self.chords(context, action).into_iter().next());
            let keys: Vec<String> = first.map(|chord| chord.short(glyphs)).collect();
            listed.extend(both);
            if !keys.is_empty() {
                hints.push((
                    Hint { key: join_keys(&keys), label: action.label_in(context).to_owned() },
                    action,
                ));
            }
        }
        hints
    }

    /// The help text: one section per context, with the keys and description of each action.
    pub fn help(&self, context: Context) -> Vec<(String, Vec<(String, &'static str)>)> {
        let mut sections = Vec::new();
        for shown in [context, Context::Global] {
            let mut lines: Vec<(String, &'static str)> = Vec::new();
            for action in Action::all() {
                let bound = self.bindings.iter().filter(|b| b.context == shown && b.action == action);
                let keys: Vec<String> = bound.map(|binding| binding.chord.to_string()).collect();
                if !keys.is_empty() {
                    lines.push((keys.join(" "), action.description()));
                }
            }
            if !lines.is_empty() && !sections.iter().any(|(name, _)| name == shown.name()) {
                sections.push((shown.name().to_owned(), lines));
            }
        }
        sections
    }
}

/// Joins keys with a slash, as in `h/l`, except for symbols, as in `←→`.
fn join_keys(keys: &[String]) -> String {
    let are_symbols = keys.iter().all(|key| key.chars().all(|letter| !letter.is_ascii()));
    keys.join(if are_symbols { "" } else { "/" })
}

#[cfg(test)]
mod tests;
