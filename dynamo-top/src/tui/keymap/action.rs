//! Bindable actions, with their names, footer labels and help descriptions.

use super::Context;
use crate::tui::pane::Pane;

/// An action triggered by a key, click or command. None of them changes the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Action {
    Quit,
    /// Shows or hides the help.
    Help,
    /// Dismisses the help, filter or pane, or returns to live data.
    Back,
    /// Opens the filter prompt.
    Filter,
    /// Opens the command palette.
    Palette,
    Show(Pane),
    /// Focuses the next pane.
    NextPane,
    /// Focuses the previous pane.
    PreviousPane,
    /// Toggles between the overview and the focused pane.
    Zoom,
    /// Opens the details of the selection.
    Open,
    Up,
    Down,
    Left,
    Right,
    PageUp,
    PageDown,
    /// Moves the cursor to the first row.
    First,
    /// Moves the cursor to the last row.
    Last,
    /// Sorts by the next column.
    Sort,
    SortTurn,
    /// Freezes or resumes all panes.
    Freeze,
    /// Goes back one time step.
    StepBack,
    /// Goes forward one time step.
    StepForward,
    /// Goes back ten time steps.
    JumpBack,
    /// Goes forward ten time steps.
    JumpForward,
    /// Goes to the previous event marker.
    PreviousMark,
    /// Goes to the next event marker.
    NextMark,
    /// Prompts for a time to jump to.
    At,
    /// Goes to the start of the history.
    Oldest,
    /// Returns to live data.
    Live,
    /// Shortens the time step.
    TimeIn,
    /// Lengthens the time step.
    TimeOut,
    /// Sets or clears the baseline.
    Baseline,
    /// Switches between reads and writes, or between requests and bytes on the ring.
    Other,
    /// Copies the displayed `dynamo-ctl` command.
    Copy,
    /// Cycles through the themes.
    Theme,
    /// Toggles the display of dynamo-top's own resource usage.
    Cost,
    /// Repaints the whole screen.
    Redraw,
    /// Suspends the process until the shell resumes it.
    Suspend,
}

/// Footer hints that precede a pane's own, most important first.
pub(super) const BEFORE: [Action; 3] = [Action::Palette, Action::Filter, Action::Sort];

/// Footer hints that follow a pane's own.
pub(super) const AFTER: [Action; 11] = [
    Action::Freeze,
    Action::StepBack,
    Action::Quit,
    Action::Baseline,
    Action::Copy,
    Action::NextPane,
    Action::TimeIn,
    Action::Live,
    Action::Other,
    Action::Theme,
    Action::Help,
];

impl Action {
    /// All actions, in help order.
    pub fn all() -> impl Iterator<Item = Self> {
        const BEFORE: [Action; 6] =
            [Action::Help, Action::Quit, Action::Back, Action::Palette, Action::Filter, Action::Copy];
        const AFTER: [Action; 31] = [
            Action::NextPane,
            Action::PreviousPane,
            Action::Zoom,
            Action::Open,
            Action::Up,
            Action::Down,
            Action::Left,
            Action::Right,
            Action::PageUp,
            Action::PageDown,
            Action::First,
            Action::Last,
            Action::Sort,
            Action::SortTurn,
            Action::Other,
            Action::Freeze,
            Action::StepBack,
            Action::StepForward,
            Action::JumpBack,
            Action::JumpForward,
            Action::PreviousMark,
            Action::NextMark,
            Action::At,
            Action::Oldest,
            Action::Live,
            Action::TimeIn,
            Action::TimeOut,
            Action::Baseline,
            Action::Theme,
            Action::Cost,
            Action::Redraw,
        ];
        let panes = Pane::TABS.into_iter().chain([Pane::Zones]).map(Action::Show);
        BEFORE.into_iter().chain(panes).chain(AFTER).chain([Action::Suspend])
    }

    pub fn named(name: &str) -> Option<Self> {
        Pane::named(name).map(Self::Show).or_else(|| Self::all().find(|action| action.name() == name))
    }

    /// The name used in the key-map file and the command palette.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Quit => "quit",
            Self::Help => "help",
            Self::Back => "back",
            Self::Filter => "filter",
            Self::Palette => "palette",
            Self::Show(pane) => pane.name(),
            Self::NextPane => "next-pane",
            Self::PreviousPane => "previous-pane",
            Self::Zoom => "zoom",
            Self::Open => "open",
            Self::Up => "up",
            Self::Down => "down",
            Self::Left => "left",
            Self::Right => "right",
            Self::PageUp => "page-up",
            Self::PageDown => "page-down",
            Self::First => "first",
            Self::Last => "last",
            Self::Sort => "sort",
            Self::SortTurn => "sort-turn",
            Self::Freeze => "freeze",
            Self::StepBack => "step-back",
            Self::StepForward => "step-forward",
            Self::JumpBack => "jump-back",
            Self::JumpForward => "jump-forward",
            Self::PreviousMark => "previous-mark",
            Self::NextMark => "next-mark",
            Self::At => "at",
            Self::Oldest => "oldest",
            Self::Live => "live",
            Self::TimeIn => "time-in",
            Self::TimeOut => "time-out",
            Self::Baseline => "baseline",
            Self::Other => "other",
            Self::Copy => "copy",
            Self::Theme => "theme",
            Self::Cost => "cost",
            Self::Redraw => "redraw",
            Self::Suspend => "suspend",
        }
    }

    /// The footer label. Opposite directions share one.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Palette => "cmd",
            Self::NextPane | Self::PreviousPane => "pane",
            Self::Show(_) => "show",
            Self::Up | Self::Down => "select",
            Self::Left | Self::Right => "cursor",
            Self::PageUp | Self::PageDown => "page",
            Self::First | Self::Last => "first/last",
            Self::SortTurn => "reverse",
            Self::StepBack | Self::StepForward => "rewind",
            Self::JumpBack | Self::JumpForward => "jump",
            Self::PreviousMark | Self::NextMark => "event",
            Self::TimeIn | Self::TimeOut => "range",
            Self::Other => "switch",
            _ => self.name(),
        }
    }

    /// The footer's label, which says what `open` leads to.
    pub const fn word_in(self, context: Context) -> &'static str {
        match (self, context) {
            (Self::Open, Context::Pane(Pane::Nodes)) => "detail",
            (Self::Open, Context::Pane(Pane::Latency)) => "slow requests",
            (Self::Open, Context::Pane(Pane::Buckets)) => "largest keys",
            (Self::Zoom, Context::Pane(pane)) if pane.is_listing() => "back",
            _ => self.word(),
        }
    }

    /// The action in the opposite direction, if any.
    pub const fn pair(self) -> Option<Self> {
        Some(match self {
            Self::Up => Self::Down,
            Self::Down => Self::Up,
            Self::Left => Self::Right,
            Self::Right => Self::Left,
            Self::PageUp => Self::PageDown,
            Self::PageDown => Self::PageUp,
            Self::First => Self::Last,
            Self::Last => Self::First,
            Self::StepBack => Self::StepForward,
            Self::StepForward => Self::StepBack,
            Self::JumpBack => Self::JumpForward,
            Self::JumpForward => Self::JumpBack,
            Self::PreviousMark => Self::NextMark,
            Self::NextMark => Self::PreviousMark,
            Self::TimeIn => Self::TimeOut,
            Self::TimeOut => Self::TimeIn,
            _ => return None,
        })
    }

    /// The description shown in help and completions.
    pub const fn description(self) -> &'static str {
        match self {
            Self::Quit => "Quit dynamo-top",
            Self::Help => "Toggle help",
            Self::Back => "Back: close help, clear filter, unzoom or go live",
            Self::Filter => "Filter rows",
            Self::Palette => "Run a command (Tab completes)",
            Self::Show(Pane::Overview) => "Overview",
            Self::Show(Pane::Ring) => "Ring load and hottest keys",
            Self::Show(Pane::Nodes) => "Node list",
            Self::Show(Pane::Latency) => "Read and write latency",
            Self::Show(Pane::Matrix) => "Latency and peer status between nodes",
            Self::Show(Pane::Moves) => "Moves: staged changes, operations, transfers",
            Self::Show(Pane::Maintenance) => "Maintenance: hints, repair, siblings, tombstones",
            Self::Show(Pane::Events) => "Event log",
            Self::Show(Pane::Findings) => "Findings and their fixes",
            Self::Show(Pane::Clients) => "Clients: connections, load, errors, latency",
            Self::Show(Pane::Buckets) => "Buckets: keys, bytes, quota",
            Self::Show(Pane::Slowlog) => "Slow requests",
            Self::Show(Pane::NodeDetail) => "Node detail",
            Self::Show(Pane::LargestKeys) => "Largest keys",
            Self::Show(Pane::Zones) => "Zones: round trips, traffic, backlog",
            Self::Open => "Open node detail, slow requests or largest keys",
            Self::NextPane => "Next pane",
            Self::PreviousPane => "Previous pane",
            Self::Zoom => "Toggle zoom on the focused pane",
            Self::Up => "Move up",
            Self::Down => "Move down",
            Self::Left => "Move left",
            Self::Right => "Move right",
            Self::PageUp => "Page up",
            Self::PageDown => "Page down",
            Self::First => "Go to the first row",
            Self::Last => "Go to the last row",
            Self::Sort => "Sort by the next column",
            Self::SortTurn => "Reverse the sort order",
            Self::Freeze => "Freeze or resume all panes",
            Self::StepBack => "Go back one time step",
            Self::StepForward => "Go forward one time step",
            Self::JumpBack => "Go back ten time steps",
            Self::JumpForward => "Go forward ten time steps",
            Self::PreviousMark => "Go to the previous event on the time axis",
            Self::NextMark => "Go to the next event on the time axis",
            Self::At => "Go to a time: 10:42:07, 11-23 10:42, 5m ago",
            Self::Oldest => "Go to the oldest data",
            Self::Live => "Return to live data",
            Self::TimeIn => "Zoom in on the time axis",
            Self::TimeOut => "Zoom out on the time axis",
            Self::Baseline => "Set or clear a baseline for comparison",
            Self::Other => "Switch reads/writes, or op/s and B/s on the ring",
            Self::Copy => "Copy the displayed dynamo-ctl command",
            Self::Theme => "Next theme: dark, light, colour-blind",
            Self::Cost => "Toggle dynamo-top's own CPU and memory usage",
            Self::Redraw => "Redraw the screen",
            Self::Suspend => "Suspend (resume with fg)",
        }
    }
}
