//! Loads the key-map file, `dynamo/top.toml` in the XDG configuration directory.
//!
//! ```toml
//! [everywhere]
//! quit = ["q", "ctrl-q"]
//!
//! [ring]
//! left = "a"
//! right = "d"
//! ```
//!
//! An entry replaces the action's default keys in that context. Pane bindings override global ones, and
//! Ctrl-C always quits. An invalid file is rejected as a whole, with the line number of every error.

use std::io;
use std::path::{Path, PathBuf};

use dynamo_types::id::Name;
use dynamo_types::suggest::near;
use etcetera::BaseStrategy;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::{Action, Binding, Chord, Context, Keymap, QUIT_KEY};
use crate::tui::pane::Pane;

/// One error in a key-map file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct KeymapError {
    /// One-based.
    pub line: usize,
    pub reason: String,
}

/// The key-map file is unreadable or invalid.
#[derive(Debug, thiserror::Error)]
pub enum KeymapLoadError {
    #[error("cannot read {}: {source}", .path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error("invalid key bindings in {}", .path.display())]
    Invalid {
        path: PathBuf,
        /// Sorted by line.
        errors: Vec<KeymapError>,
    },
}

impl KeymapLoadError {
    /// Lists the errors one per line, with file name and line number.
    pub fn cause(&self) -> Option<String> {
        match self {
            Self::Invalid { path, errors } => {
                let lines = errors.iter().map(|error| format!("{}, {error}", path.display()));
                Some(lines.collect::<Vec<_>>().join("\n       "))
            }
            Self::Unreadable { .. } => None,
        }
    }
}

/// A binding from the file, with its line number.
struct UserBinding {
    binding: Binding,
    line: usize,
}

impl Keymap {
    /// The default location of the file; `None` without a home directory.
    pub fn default_path() -> Option<PathBuf> {
        let base = etcetera::choose_base_strategy().ok()?;
        Some(base.config_dir().join("dynamo").join("top.toml"))
    }

    /// Loads `path`, or else [`Keymap::default_path`]. A missing file yields the default bindings.
    pub fn load(path: Option<&Path>) -> Result<Self, KeymapLoadError> {
        let Some(path) = path.map(Path::to_owned).or_else(Self::default_path) else {
            return Ok(Self::default());
        };
        Self::read(&path, true)
    }

    /// Reads a key-map file, which must exist unless `is_optional`.
    pub fn read(path: &Path, is_optional: bool) -> Result<Self, KeymapLoadError> {
        match dynamo_files::read_text(path) {
            Ok(text) => Self::parse(&text)
                .map_err(|errors| KeymapLoadError::Invalid { path: path.to_owned(), errors }),
            Err(error) if is_optional && error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            Err(source) => Err(KeymapLoadError::Unreadable { path: path.to_owned(), source }),
        }
    }

    /// Applies the bindings in `text` on top of the defaults.
    pub fn parse(text: &str) -> Result<Self, Vec<KeymapError>> {
        let table = DeTable::parse(text).map_err(|error| {
            let at = error.span().map_or(0, |span| span.start);
            vec![KeymapError { line: line(text, at), reason: error.message().to_owned() }]
        })?;
        let mut reader = Reader { text, rebound: Vec::new(), errors: Vec::new(), replaced: Vec::new() };
        reader.contexts(table.get_ref());
        reader.finish()
    }
}

struct Reader<'a> {
    text: &'a str,
    rebound: Vec<UserBinding>,
    /// The actions whose default keys the file replaces.
    replaced: Vec<(Context, Action)>,
    errors: Vec<KeymapError>,
}

impl Reader<'_> {
    fn contexts(&mut self, table: &DeTable<'_>) {
        for (name, value) in table {
            let known = Context::all().map(Context::name);
            let Some(context) = Context::named(name.get_ref()) else {
                let reason = unknown("section", name.get_ref(), known);
                self.report(name, reason);
                continue;
            };
            match value.get_ref() {
                DeValue::Table(actions) => self.actions(context, actions),
                _ => self.report(value, format!("`{}` must be a table of actions", context.name())),
            }
        }
    }

    fn actions(&mut self, context: Context, table: &DeTable<'_>) {
        for (name, value) in table {
            let Some(action) = Action::named(name.get_ref()) else {
                let reason = unknown("action", name.get_ref(), Action::all().map(Action::name));
                self.report(name, reason);
                continue;
            };
            self.replaced.push((context, action));
            match value.get_ref() {
                DeValue::String(_) => self.bind(context, action, value),
                DeValue::Array(keys) => keys.iter().for_each(|key| self.bind(context, action, key)),
                _ => self.report(value, format!("`{}` must be a key or a list of keys", action.name())),
            }
        }
    }

    fn bind(&mut self, context: Context, action: Action, key: &Spanned<DeValue<'_>>) {
        let Some(text) = key.get_ref().as_str() else {
            return self.report(key, "a key must be a string".to_owned());
        };
        match text.parse::<Chord>() {
            Ok(QUIT_KEY) if action == Action::Quit => {}
            Ok(QUIT_KEY) => {
                self.report(key, format!("`{QUIT_KEY}` always quits and cannot be rebound"));
            }
            Ok(chord) => {
                let line = line(self.text, key.span().start);
                self.rebound.push(UserBinding { binding: Binding { context, chord, action }, line });
            }
            Err(error) => self.report(key, error.to_string()),
        }
    }

    fn report<T>(&mut self, at: &Spanned<T>, reason: String) {
        self.errors.push(KeymapError { line: line(self.text, at.span().start), reason });
    }

    fn finish(mut self) -> Result<Keymap, Vec<KeymapError>> {
        let mut bindings = super::defaults::bindings();
        bindings.retain(|binding| !self.replaced.contains(&(binding.context, binding.action)));
        let mut ours = std::mem::take(&mut self.rebound);
        ours.sort_by_key(|rebound| rebound.line);
        // The keys of the node detail are only shortcuts, so they yield to the user's.
        let detail = Context::Pane(Pane::NodeDetail);
        for wanted in ours.iter().map(|rebound| &rebound.binding) {
            if [Context::Global, detail].contains(&wanted.context) {
                bindings.retain(|default| (default.context, default.chord) != (detail, wanted.chord));
            }
        }
        for UserBinding { binding, line } in ours {
            let taken: Vec<&Binding> =
                bindings.iter().filter(|other| self.conflicts(other, &binding)).collect();
            if let Some(first) = taken.first() {
                let same = taken.iter().filter(|other| other.action == first.action);
                let places: Vec<&str> = same.map(|other| other.context.name()).collect();
                let reason = format!(
                    "cannot bind `{}` to `{}`: already bound to `{}` ({}); rebind that action too",
                    binding.chord,
                    binding.action.name(),
                    first.action.name(),
                    places.join(", "),
                );
                self.errors.push(KeymapError { line, reason });
            } else if !bindings.contains(&binding) {
                bindings.push(binding);
            }
        }
        if self.errors.is_empty() {
            return Ok(Keymap::new(bindings));
        }
        self.errors.sort_by_key(|error| error.line);
        Err(self.errors)
    }

    /// Whether `other` conflicts with a user binding: it uses the key in the same context, or is a pane
    /// default that would shadow a global binding. Shadowing by the user's own pane bindings is intentional.
    fn conflicts(&self, other: &Binding, wanted: &Binding) -> bool {
        let is_default = !self.replaced.contains(&(other.context, other.action));
        let is_more_specific = wanted.context == Context::Global && matches!(other.context, Context::Pane(_));
        let shadows = other.context == wanted.context || is_more_specific && is_default;
        other.chord == wanted.chord && other.action != wanted.action && shadows
    }
}

fn unknown<'a>(what: &str, typed: &str, known: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<Name> = known.filter_map(|name| name.parse().ok()).collect();
    let near: Vec<String> = near(typed, &names).iter().map(|name| format!("`{name}`")).collect();
    if near.is_empty() {
        let all: Vec<String> = names.iter().map(ToString::to_string).collect();
        format!("unknown {what} `{typed}`; expected one of: {}", all.join(", "))
    } else {
        format!("unknown {what} `{typed}`; did you mean {}?", near.join(" or "))
    }
}

fn line(text: &str, at: usize) -> usize {
    text.get(..at).unwrap_or(text).matches('\n').count() + 1
}
