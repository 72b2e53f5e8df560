//! UI state: the selected pane, cursor, sort order, filter and theme.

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
    /// What is shown.
    pub pane: Pane,
    /// Who has the keys in the overview.
    pub focus: Pane,
    /// Which operations are shown where only one kind is.
    pub kind: OpKind,
    /// Whether ranges are shaded by bytes, not by operations.
    pub by_bytes: bool,
    /// Whether help is shown.
    pub shows_help: bool,
    /// By how many lines help is scrolled.
    pub help_scroll: usize,
    /// Whether resource usage is shown.
    pub shows_cost: bool,
    /// Only what has this in its name is shown; empty: everything.
    pub filter: String,
    /// The order of the nodes; `None`: the usual one.
    pub sort: Option<Sort>,
    /// The order of the open listing; `None`: its default.
    pub listing_sort: Option<Sort>,
    /// The pane from which this one was opened, with its selected line and order.
    pub parent: Option<(Pane, usize, Option<Sort>)>,
    /// Whose largest keys are shown.
    pub scope: Scope,
    /// By which columns they can be sorted: those that were shown last.
    pub columns: Vec<usize>,
    /// The address of the chosen node.
    pub node: Option<String>,
    /// The range under the cursor.
    pub range: usize,
    /// The row of the heat map under the cursor, from below; `None`: there is no cursor.
    pub row: Option<u16>,
    /// The cell of the matrix under the cursor.
    pub cell: (usize, usize),
    /// The chosen line of moves, maintenance, events and findings.
    pub line: usize,
    /// With what everything is drawn.
    pub skin: Skin,
    /// What was just done, in words, until the next key.
    pub message: Option<String>,
    /// A line that is being typed.
    pub prompt: Option<Prompt>,
    /// How far a step up or down goes on the strip; by the last drawing.
    pub strip_step: usize,
}

impl Ui {
    /// At the beginning, drawn with this.
    pub fn new(skin: Skin) -> Self {
        Self {
            pane: Pane::Overview,
            focus: Pane::Nodes,
            kind: OpKind::Writes,
            by_bytes: false,
            shows_help: false,
            help_scroll: 0,
            shows_cost: false,
            filter: String::new(),
            sort: None,
            listing_sort: None,
            parent: None,
            scope: Scope::default(),
            columns: (0..NODE_COLUMNS.len()).collect(),
            node: None,
            range: 0,
            row: None,
            cell: (0, 0),
            line: 0,
            skin,
            message: None,
            prompt: None,
            strip_step: 64,
        }
    }

    /// The pane that has the keys.
    pub fn focused(&self) -> Pane {
        if self.pane == Pane::Overview { self.focus } else { self.pane }
    }

    /// Where a key is pressed.
    pub fn context(&self) -> Context {
        if self.shows_help { Context::Help } else { Context::Pane(self.pane) }
    }

    /// Whether a name is to be shown.
    pub fn passes(&self, name: &str) -> bool {
        self.filter.is_empty() || name.to_lowercase().contains(&self.filter.to_lowercase())
    }

    /// Whether something is to be shown that has several names.
    pub fn passes_any<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> bool {
        names.into_iter().any(|name| self.passes(name))
    }

    /// The filter, where it leaves anything out: not where only sums are shown, or each node beside each.
    pub fn filter_in_force(&self) -> Option<&str> {
        let is_obeyed = !matches!(self.pane, Pane::Latency | Pane::Matrix | Pane::NodeDetail);
        (is_obeyed && !self.filter.is_empty()).then_some(self.filter.as_str())
    }
}
