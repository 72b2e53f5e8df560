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

/// Ends the program in every pane, whatever a file says, so that nobody is locked in.
const END: Chord = Chord::ctrl('c');

/// Where a key is pressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Context {
    /// Wherever nothing nearer binds the key.
    Everywhere,
    /// In this pane.
    Pane(Pane),
    /// In the help.
    Help,
}

impl Context {
    /// All of them.
    pub fn all() -> impl Iterator<Item = Self> {
        [Self::Everywhere, Self::Help].into_iter().chain(Pane::all().map(Self::Pane))
    }

    /// Looks a context up by its name in the file.
    pub fn named(name: &str) -> Option<Self> {
        Pane::named(name).map(Self::Pane).or_else(|| Self::all().find(|context| context.name() == name))
    }

    /// Its name in the file.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Everywhere => "everywhere",
            Self::Pane(pane) => pane.name(),
            Self::Help => "help",
        }
    }
}

/// A key, where it works and what it does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Binding {
    /// Where.
    pub context: Context,
    /// The key.
    pub chord: Chord,
    /// What it does.
    pub action: Action,
}

/// All that is bound.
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
    /// These, and the key that is always bound: behind the others, as the first is the one that is shown.
    fn new(mut bindings: Vec<Binding>) -> Self {
        bindings.push(Binding { context: Context::Everywhere, chord: END, action: Action::Quit });
        Self { bindings }
    }

    /// What a key means here; what is bound in the context itself goes before what is bound everywhere.
    pub fn action(&self, context: Context, key: KeyEvent) -> Option<Action> {
        let chord = Chord::from(key);
        let bound = |context: Context| {
            self.bindings.iter().find(|binding| binding.context == context && binding.chord == chord)
        };
        bound(context).or_else(|| bound(Context::Everywhere)).map(|binding| binding.action)
    }

    /// All bindings.
    pub fn bindings(&self) -> &[Binding] {
        &self.bindings
    }

    /// The keys that do this here, first of those that are bound in the context itself.
    pub fn chords(&self, context: Context, action: Action) -> Vec<Chord> {
        let here =
            self.bindings.iter().filter(|binding| binding.context == context && binding.action == action);
        // What the context binds otherwise does not do this here.
        let is_free = |binding: &&Binding| {
            !self.bindings.iter().any(|other| other.context == context && other.chord == binding.chord)
        };
        let everywhere = self.bindings.iter().filter(|binding| {
            binding.context == Context::Everywhere && binding.action == action && is_free(binding)
        });
        here.chain(everywhere.filter(|_| context != Context::Everywhere))
            .map(|binding| binding.chord)
            .collect()
    }

    /// What the footer says here, and what a click on it does: the keys of this context among those that work
    /// everywhere, help last.
    pub fn hints(&self, context: Context, glyphs: Glyphs) -> Vec<(Hint, Action)> {
        let here = self.bindings.iter().filter(|binding| binding.context == context);
        let wanted = here.map(|binding| binding.action).filter(|action| *action != Action::Help);
        let mut said = Vec::new();
        // One hint is enough where `open` is bound: it zooms if there is nothing to open.
        let zoom = if self.chords(context, Action::Open).is_empty() { Action::Zoom } else { Action::Open };
        let mut hints = Vec::new();
        for action in action::BEFORE.into_iter().chain([zoom]).chain(wanted).chain(action::AFTER) {
            if said.contains(&action) {
                continue;
            }
            // Two directions of one thing share a hint.
            let both = [Some(action), action.pair()].into_iter().flatten();
            let first = both.clone().filter_map(|action| self.chords(context, action).into_iter().next());
            let keys: Vec<String> = first.map(|chord| chord.short(glyphs)).collect();
            said.extend(both);
            if !keys.is_empty() {
                hints.push((Hint { key: joined(&keys), does: action.word_in(context).to_owned() }, action));
            }
        }
        hints
    }

    /// What the help says here: a section a context, a line an action: its keys, then what it does.
    pub fn help(&self, context: Context) -> Vec<(String, Vec<(String, &'static str)>)> {
        let mut sections = Vec::new();
        for shown in [context, Context::Everywhere] {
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

/// `h/l`, but `←→`: between signs nothing is needed.
fn joined(keys: &[String]) -> String {
    let are_signs = keys.iter().all(|key| key.chars().all(|letter| !letter.is_ascii()));
    keys.join(if are_signs { "" } else { "/" })
}

#[cfg(test)]
mod tests;
