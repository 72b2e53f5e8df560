//! Bindable actions, with their names, footer labels and help descriptions.

use super::Context;
use crate::tui::pane::Pane;

macro_rules! actions {
    ($($action:ident = $name:literal, $description:literal;)*) => {
        /// An action triggered by a key, click or command. None of them changes the cluster.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum Action {
            Show(Pane),
            $(#[doc = $description] $action,)*
        }

        impl Action {
            const LISTED: &[Self] = &[$(Self::$action),*];

            /// The name used in the key-map file and the command palette.
            pub const fn name(self) -> &'static str {
                match self {
                    Self::Show(pane) => pane.name(),
                    $(Self::$action => $name,)*
                }
            }

            /// The description shown in help and completions.
            pub const fn description(self) -> &'static str {
                match self {
                    Self::Show(pane) => describe(pane),
                    $(Self::$action => $description,)*
                }
            }
        }
    };
}

// In help order. The panes come before `NextPane`.
actions! {
    Help = "help", "Toggle help";
    Quit = "quit", "Quit dynamo-top";
    Back = "back", "Back: close help, clear filter, unzoom or go live";
    Palette = "palette", "Run a command (Tab completes)";
    Filter = "filter", "Filter rows";
    Copy = "copy", "Copy the displayed dynamo-ctl command";
    NextPane = "next-pane", "Next pane";
    PreviousPane = "previous-pane", "Previous pane";
    Zoom = "zoom", "Toggle zoom on the focused pane";
    Open = "open", "Open the details of the selection";
    NextHotRange = "next-hot", "Go to the next hot range";
    Up = "up", "Move up";
    Down = "down", "Move down";
    Left = "left", "Move left";
    Right = "right", "Move right";
    PageUp = "page-up", "Page up";
    PageDown = "page-down", "Page down";
    First = "first", "Go to the first row";
    Last = "last", "Go to the last row";
    Sort = "sort", "Sort by the next column";
    ReverseSort = "sort-turn", "Reverse the sort order";
    SwitchMetric = "other", "Switch reads/writes, or op/s and B/s on the ring";
    Freeze = "freeze", "Freeze or resume all panes";
    StepBack = "step-back", "Go back one time step";
    StepForward = "step-forward", "Go forward one time step";
    JumpBack = "jump-back", "Go back ten time steps";
    JumpForward = "jump-forward", "Go forward ten time steps";
    PreviousMark = "previous-mark", "Go to the previous event on the time axis";
    NextMark = "next-mark", "Go to the next event on the time axis";
    GoToTime = "at", "Go to a time: 10:42:07, 11-23 10:42, 5m ago";
    Oldest = "oldest", "Go to the oldest data";
    Live = "live", "Return to live data";
    TimeZoomIn = "time-in", "Zoom in on the time axis";
    TimeZoomOut = "time-out", "Zoom out on the time axis";
    Baseline = "baseline", "Set or clear a baseline for comparison";
    Theme = "theme", "Next theme: dark, light, colour-blind";
    ResourceUsage = "cost", "Toggle dynamo-top's own CPU and memory usage";
    Redraw = "redraw", "Redraw the screen";
    Suspend = "suspend", "Suspend (resume with fg)";
}

const fn describe(pane: Pane) -> &'static str {
    match pane {
        Pane::Overview => "Overview",
        Pane::Ring => "Ring load and hottest keys",
        Pane::Nodes => "Node list",
        Pane::Latency => "Read and write latency",
        Pane::Matrix => "Latency and peer status between nodes",
        Pane::Moves => "Moves: staged changes, operations, transfers",
        Pane::Maintenance => "Maintenance: hints, repair, siblings, tombstones",
        Pane::Events => "Event log",
        Pane::Findings => "Findings and their fixes",
        Pane::Clients => "Clients: connections, load, errors, latency",
        Pane::Buckets => "Buckets: keys, bytes, quota",
        Pane::Slowlog => "Slow requests",
        Pane::NodeDetail => "Node detail",
        Pane::LargestKeys => "Largest keys",
        Pane::Zones => "Zones: round trips, traffic, backlog",
        Pane::Conflicts => "Conflicts: keys with siblings",
        Pane::RangeDetail => "Range detail",
        Pane::ConflictDetail => "Versions of a key",
    }
}

/// The footer begins with these views, except for the open one.
pub(super) const VIEWS: [Pane; 4] = [Pane::Overview, Pane::Ring, Pane::Nodes, Pane::Latency];

/// Footer hints that follow a pane's own. The help lists the other keys.
pub(super) const AFTER: [Action; 5] =
    [Action::StepBack, Action::Filter, Action::Sort, Action::Quit, Action::Help];

impl Action {
    /// All actions, in help order.
    pub fn all() -> impl Iterator<Item = Self> {
        let listed = Self::LISTED.iter().copied();
        let is_first = |action: &Self| *action != Self::NextPane;
        let panes = Pane::TABS.into_iter().chain([Pane::Zones]).map(Action::Show);
        listed.clone().take_while(is_first).chain(panes).chain(listed.skip_while(is_first))
    }

    pub fn named(name: &str) -> Option<Self> {
        Pane::named(name).map(Self::Show).or_else(|| Self::all().find(|action| action.name() == name))
    }

    /// The footer label. Opposite directions share one.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Palette => "more",
            Self::NextPane | Self::PreviousPane => "pane",
            Self::Show(pane) => pane.name(),
            Self::Up | Self::Down => "select",
            Self::Left | Self::Right => "cursor",
            Self::PageUp | Self::PageDown => "page",
            Self::First | Self::Last => "first/last",
            Self::ReverseSort => "reverse",
            Self::StepBack | Self::StepForward => "rewind",
            Self::JumpBack | Self::JumpForward => "jump",
            Self::PreviousMark | Self::NextMark => "event",
            Self::TimeZoomIn | Self::TimeZoomOut => "range",
            Self::NextHotRange => "next hot",
            Self::SwitchMetric => "switch",
            _ => self.name(),
        }
    }

    /// The footer's label, which says what `open` leads to.
    pub const fn label_in(self, context: Context) -> &'static str {
        match (self, context) {
            (Self::Open, Context::Pane(Pane::Nodes | Pane::Ring)) => "detail",
            (Self::Open, Context::Pane(Pane::Conflicts)) => "versions",
            (Self::Open, Context::Pane(Pane::Latency)) => "slow requests",
            (Self::Open, Context::Pane(Pane::Buckets)) => "largest keys",
            (Self::Zoom, Context::Pane(pane)) if pane.is_listing() => "back",
            _ => self.label(),
        }
    }

    /// The action in the opposite direction, if any.
    pub const fn opposite(self) -> Option<Self> {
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
            Self::TimeZoomIn => Self::TimeZoomOut,
            Self::TimeZoomOut => Self::TimeZoomIn,
            _ => return None,
        })
    }
}
