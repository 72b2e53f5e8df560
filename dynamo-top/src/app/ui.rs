//! UI state: the selected pane, cursor, sort order, filter and theme.

use dynamo_client::{Key, Name};

use crate::input::poller::Scope;
use crate::stats::op_kind::OpKind;
use crate::tui::keymap::Context;
use crate::tui::pane::{NODE_COLUMNS, Pane};
use crate::tui::prompt::Prompt;
use crate::tui::widget::Skin;
use crate::tui::widget::table::Sort;

/// The user's selections.
#[derive(Debug, Clone)]
pub struct Ui {
    /// The open pane.
    pub pane: Pane,
    /// The pane with keyboard focus in the overview.
    pub focus: Pane,
    /// Selects reads or writes in panes that show only one of them.
    pub kind: OpKind,
    /// Whether the ring shows bytes, not operations.
    pub by_bytes: bool,
    pub shows_help: bool,
    /// The scroll offset of the help, in lines.
    pub help_scroll: usize,
    pub shows_usage: bool,
    /// A case-insensitive substring filter on names. Empty matches everything.
    pub filter: String,
    /// The sort order of the node table; `None` for the default.
    pub sort: Option<Sort>,
    /// The order of the open listing; `None`: its default.
    pub listing_sort: Option<Sort>,
    /// The pane from which this one was opened, with its selected line and order.
    pub parent: Option<(Pane, usize, Option<Sort>)>,
    /// The scope of the largest-keys pane.
    pub scope: Scope,
    /// The bucket and key of the conflict detail.
    pub conflict: Option<(Name, Key)>,
    /// The sortable columns: those visible in the last frame.
    pub columns: Vec<usize>,
    /// The address of the selected node.
    pub node: Option<String>,
    /// The range under the cursor; `None` follows the busiest.
    pub range: Option<usize>,
    /// The heat map row under the cursor, counted from the bottom; `None` hides the cursor.
    pub row: Option<u16>,
    /// The cell of the matrix under the cursor.
    pub cell: (usize, usize),
    /// The selected line in list panes.
    pub line: usize,
    pub skin: Skin,
    /// A status message, shown until the next key press.
    pub message: Option<String>,
    /// The open input prompt.
    pub prompt: Option<Prompt>,
}

impl Ui {
    pub fn new(skin: Skin) -> Self {
        Self {
            pane: Pane::Overview,
            focus: Pane::Nodes,
            kind: OpKind::Writes,
            by_bytes: false,
            shows_help: false,
            help_scroll: 0,
            shows_usage: false,
            filter: String::new(),
            sort: None,
            listing_sort: None,
            parent: None,
            scope: Scope::default(),
            columns: (0..NODE_COLUMNS.len()).collect(),
            node: None,
            conflict: None,
            range: None,
            row: None,
            cell: (0, 0),
            line: 0,
            skin,
            message: None,
            prompt: None,
        }
    }

    /// The pane with keyboard focus.
    pub fn focused(&self) -> Pane {
        if self.pane == Pane::Overview { self.focus } else { self.pane }
    }

    /// The context for looking up key bindings.
    pub fn context(&self) -> Context {
        if self.shows_help { Context::Help } else { Context::Pane(self.pane) }
    }

    pub fn matches_filter(&self, name: &str) -> bool {
        self.filter.is_empty() || name.to_lowercase().contains(&self.filter.to_lowercase())
    }

    /// Whether any of the names matches the filter.
    pub fn matches_filter_any<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> bool {
        names.into_iter().any(|name| self.matches_filter(name))
    }

    /// The filter, if it is set and applies to the open pane. Aggregate, pairwise and detail views ignore it.
    pub fn active_filter(&self) -> Option<&str> {
        let applies = !matches!(
            self.pane,
            Pane::Latency | Pane::Matrix | Pane::NodeDetail | Pane::RangeDetail | Pane::ConflictDetail
        );
        (applies && !self.filter.is_empty()).then_some(self.filter.as_str())
    }
}
