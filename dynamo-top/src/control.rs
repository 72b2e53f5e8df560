//! Applies keys, clicks and commands to the [`App`]. Terminal I/O is returned as an [`Effect`].

use crossterm::event::KeyEvent;

use crate::app::App;
use crate::app::time_input::{self, TimeBounds};
use crate::app::ui::Ui;
use crate::input::poller::Scope;
use crate::model::Model;
use crate::model::axis::describe;
use crate::state::clock::Mode;
use crate::tui::keymap::{Action, Keymap};
use crate::tui::mouse::{Hits, Target};
use crate::tui::pane::Pane;
use crate::tui::prompt::{Candidate, Outcome, Prompt, PromptKind};
use crate::tui::theme::Scheme;
use crate::tui::widget::table::Sort;
use crate::{text, view};

/// Time columns per jump.
const JUMP_COLUMNS: i64 = 10;

/// Rows per page up or page down.
const PAGE_ROWS: i64 = 10;

/// The default order expressed as a column sort: ascending by name.
const DEFAULT_SORT: Sort = Sort { column: 0, descending: false };

/// Work for the main loop that results from user input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    Quit,
    /// Copy the text to the clipboard.
    Copy(String),
    /// Seek the replay to this time, in Unix milliseconds.
    Seek(u64),
    /// Repaint the whole screen.
    Redraw,
    /// Suspend the process until the shell resumes it.
    Suspend,
}

impl Ui {
    fn show(&mut self, pane: Pane) {
        self.pane = pane;
        self.line = 0;
        self.row = None;
        self.parent = None;
        self.listing_sort = None;
        self.scope = Scope::default();
    }

    /// Opens the details of what is selected. Where there are none, it zooms.
    fn open(&mut self, model: &Model) {
        let mut scope = Scope::default();
        let detail = match self.focused() {
            Pane::Nodes if self.pane == Pane::Nodes || self.node.is_some() => {
                self.move_cursor(model, 0, 0);
                Pane::NodeDetail
            }
            Pane::Latency => Pane::Slowlog,
            Pane::Ring => {
                self.range = Some(model.ring.cursor.into());
                Pane::RangeDetail
            }
            Pane::Conflicts => {
                let Some(row) = view::conflicts::selected(model, self) else { return };
                self.conflict = Some((row.bucket.clone(), row.raw_key.clone()));
                Pane::ConflictDetail
            }
            Pane::Buckets => {
                let Some(bucket) = view::buckets::selected(model, self) else { return };
                scope.bucket = Some(bucket.id);
                Pane::LargestKeys
            }
            _ => return self.zoom(),
        };
        let parent = (self.pane, self.line, self.listing_sort);
        self.show(detail);
        self.parent = Some(parent);
        self.scope = scope;
    }

    /// Returns to the pane from which this one was opened, or else to the overview.
    fn close(&mut self) {
        let (pane, line, sort) = self.parent.unwrap_or_default();
        self.show(pane);
        self.line = line;
        self.listing_sort = sort;
    }

    fn sort_mut(&mut self) -> &mut Option<Sort> {
        if self.pane.is_listing() { &mut self.listing_sort } else { &mut self.sort }
    }

    fn cycle_focus(&mut self, forward: bool) {
        if self.pane == Pane::Overview {
            let panes = [Pane::Ring, Pane::Nodes, Pane::Latency];
            let at = panes.iter().position(|pane| *pane == self.focus).unwrap_or(0);
            let next = (at + if forward { 1 } else { panes.len() - 1 }) % panes.len();
            self.focus = panes.get(next).copied().unwrap_or_default();
        } else {
            self.show(if forward { self.pane.next() } else { self.pane.previous() });
        }
    }

    /// Toggles between the overview and the focused pane.
    fn zoom(&mut self) {
        match self.pane {
            Pane::Overview => self.show(self.focus),
            _ => self.close(),
        }
    }

    /// Sorts by the next visible column, or restores the default order after the last one.
    fn sort_by_next(&mut self) {
        let at = self.sort_mut().map_or(0, |sort| sort.column);
        let next = self.columns.iter().find(|column| **column > at);
        *self.sort_mut() = next.map(|column| Sort { column: *column, descending: true });
    }

    /// Sorts by a column, or reverses the order if already sorted by it.
    fn sort_by(&mut self, column: usize) {
        let sort = self.sort_mut();
        *sort = Some(sort.unwrap_or(DEFAULT_SORT).by(column));
    }

    /// Records the layout of the frame just drawn.
    pub fn after_draw(&mut self, hits: &Hits<Target>) {
        let headings = hits.targets().filter_map(|target| match target {
            Target::Heading(column) => Some(*column),
            _ => None,
        });
        let mut columns: Vec<usize> = headings.collect();
        columns.dedup();
        if !columns.is_empty() {
            self.columns = columns;
        }
    }

    fn switch_metric(&mut self) {
        match self.focused() {
            Pane::Ring => self.by_bytes = !self.by_bytes,
            _ => self.kind = self.kind.other(),
        }
    }

    /// Goes in token order, because the order by load changes with every sample.
    fn next_hot_range(&mut self, model: &Model) {
        let at = self.range.unwrap_or(model.ring.cursor.into());
        let hot = model.ring.hot.iter().map(|hot| usize::from(hot.range));
        match hot.min_by_key(|range| (*range <= at, *range)) {
            Some(range) => self.range = Some(range),
            None => self.message = Some("no hot ranges".to_owned()),
        }
    }

    fn next_theme(&mut self) {
        self.skin.theme.scheme = match self.skin.theme.scheme {
            Scheme::Dark => Scheme::Light,
            Scheme::Light => Scheme::ColourBlind,
            Scheme::ColourBlind => Scheme::Dark,
        };
    }

    /// Moves the focused pane's cursor by `down` rows and `right` columns.
    fn move_cursor(&mut self, model: &Model, down: i64, right: i64) {
        match self.focused() {
            Pane::Ring if down == 0 => {
                let at = self.range.unwrap_or(model.ring.cursor.into());
                self.range = Some(offset_clamped(at, right, model.ring.ranges.len()));
            }
            Pane::Ring => {
                let busiest = &model.ring.busiest;
                let rank = busiest.iter().position(|busy| busy.range == model.ring.cursor);
                let next = rank.map_or(0, |rank| offset_clamped(rank, down, busiest.len()));
                self.range = busiest.get(next).map(|busy| busy.range.into()).or(self.range);
            }
            Pane::Nodes | Pane::Overview => {
                let rows = view::nodes::ordered(model, self);
                let at = rows.iter().position(|row| Some(&row.address) == self.node.as_ref());
                let next = at.map_or(0, |at| offset_clamped(at, down, rows.len()));
                self.node = rows.get(next).map(|row| row.address.clone());
            }
            Pane::NodeDetail if right != 0 => {
                let shown = self.node.as_ref().or(model.node_graphs.as_ref().map(|graphs| &graphs.address));
                let rows = &model.nodes.rows;
                let at = rows.iter().position(|row| Some(&row.address) == shown).unwrap_or(0);
                self.node = rows.get(offset_clamped(at, right, rows.len())).map(|row| row.address.clone());
                self.line = 0;
            }
            // The lines of the overview have no cursor.
            Pane::Latency if self.pane == Pane::Overview => {}
            Pane::Latency => {
                // Bound by a typical screen height. The heat map clamps to its actual height.
                let up = -down;
                self.row = match self.row {
                    None => Some(0),
                    Some(row) => u16::try_from(offset_clamped(usize::from(row), up, 60)).ok(),
                };
            }
            Pane::Matrix => {
                let names = model.matrix.names.len();
                self.cell =
                    (offset_clamped(self.cell.0, down, names), offset_clamped(self.cell.1, right, names));
            }
            pane => self.line = offset_clamped(self.line, down, view::lines(model, self, pane)),
        }
    }

    /// Dismisses the help, cursor, filter or pane, whichever applies first. Returns false if none does.
    fn dismiss(&mut self) -> bool {
        if self.shows_help {
            self.shows_help = false;
        } else if self.row.is_some() {
            self.row = None;
        } else if !self.filter.is_empty() && self.pane.tab() == self.pane {
            self.filter.clear();
        } else if self.pane != Pane::Overview {
            self.close();
        } else {
            // The ring stops highlighting the node, and a frozen display resumes.
            self.node = None;
            return false;
        }
        true
    }

    fn act(&mut self, action: Action, model: &Model) {
        match action {
            Action::Help => {
                self.shows_help = !self.shows_help;
                self.help_scroll = 0;
            }
            Action::Show(pane) => self.show(pane),
            Action::NextPane => self.cycle_focus(true),
            Action::PreviousPane => self.cycle_focus(false),
            Action::Zoom => self.zoom(),
            Action::Open => self.open(model),
            Action::NextHotRange => self.next_hot_range(model),
            Action::SwitchMetric => self.switch_metric(),
            Action::Sort => self.sort_by_next(),
            Action::ReverseSort => {
                let column = self.sort_mut().unwrap_or(DEFAULT_SORT).column;
                self.sort_by(column);
            }
            Action::Theme => self.next_theme(),
            Action::ResourceUsage => self.shows_usage = !self.shows_usage,
            _ if self.shows_help => self.scroll_help(action),
            Action::Up => self.move_cursor(model, -1, 0),
            Action::Down => self.move_cursor(model, 1, 0),
            Action::Left => self.move_cursor(model, 0, -1),
            Action::Right => self.move_cursor(model, 0, 1),
            Action::PageUp => self.move_cursor(model, -PAGE_ROWS, 0),
            Action::PageDown => self.move_cursor(model, PAGE_ROWS, 0),
            Action::First => self.move_cursor(model, i64::MIN / 2, 0),
            Action::Last => self.move_cursor(model, i64::MAX / 2, 0),
            _ => {}
        }
    }

    fn scroll_help(&mut self, action: Action) {
        let by = match action {
            Action::Up => -1,
            Action::Down => 1,
            Action::PageUp => -PAGE_ROWS,
            Action::PageDown => PAGE_ROWS,
            _ => 0,
        };
        self.help_scroll = offset_clamped(self.help_scroll, by, 200);
    }
}

impl App {
    /// Saves the displayed values as the baseline, or clears an existing baseline.
    pub fn toggle_baseline(&mut self, model: &Model) {
        if self.clock.newest_ms() == 0 {
            self.ui.message = Some("cannot set a baseline: no data yet".to_owned());
            return;
        }
        self.baseline = match self.baseline {
            Some(_) => None,
            None => Some(model.baseline()),
        };
    }

    /// Records the scales and the ranking of the frame just drawn, so that the next frame can reuse them.
    pub fn after_draw(&mut self, model: &Model) {
        self.scales = [model.reads.scale, model.writes.scale];
        self.ranking = model.ring.busiest.iter().map(|busy| busy.range).collect();
    }

    /// Applies an action from a key, click or command. `model` is the one on screen.
    pub fn act(&mut self, action: Action, model: &Model) -> Option<Effect> {
        self.ui.message = None;
        match action {
            Action::Quit => return Some(Effect::Quit),
            Action::Suspend => return Some(Effect::Suspend),
            Action::Redraw => return Some(Effect::Redraw),
            Action::Filter => {
                self.ui.prompt = Some(Prompt::open(PromptKind::Filter, &self.ui.filter, Vec::new()));
            }
            Action::Palette => self.ui.prompt = Some(Prompt::open(PromptKind::Command, "", commands())),
            Action::GoToTime => self.ui.prompt = Some(Prompt::open(PromptKind::Time, "", Vec::new())),
            Action::StepForward if self.can_seek() => return Some(self.seek(1)),
            Action::JumpForward if self.can_seek() => return Some(self.seek(JUMP_COLUMNS.unsigned_abs())),
            Action::Copy => {
                return Some(Effect::Copy(view::command(model, &self.ui, &self.settings.ctl)));
            }
            Action::Back => self.back(),
            Action::Baseline => self.toggle_baseline(model),
            _ if self.act_on_time(action, model) => {}
            _ => self.ui.act(action, model),
        }
        None
    }

    /// Sends a key to the open prompt, or else runs its binding.
    pub fn press(&mut self, key: KeyEvent, keymap: &Keymap, model: &Model) -> Option<Effect> {
        if let Some((kind, outcome)) = self.ui.prompt.as_mut().map(|prompt| (prompt.kind, prompt.press(key)))
        {
            return self.handle_prompt(kind, outcome, model);
        }
        let action = keymap.action(self.ui.context(), key)?;
        self.act(action, model)
    }

    /// Inserts pasted text into the open prompt. It never triggers key bindings.
    pub fn paste(&mut self, text: &str, model: &Model) -> Option<Effect> {
        let (kind, outcome) = self.ui.prompt.as_mut().map(|prompt| (prompt.kind, prompt.paste(text)))?;
        self.handle_prompt(kind, outcome, model)
    }

    /// Handles a click at a column and row of the screen.
    pub fn click(&mut self, target: &Target, screen: (u16, u16), model: &Model) -> Option<Effect> {
        match target {
            Target::Pane(pane) if self.ui.pane == Pane::Overview => match pane {
                Pane::Ring | Pane::Nodes | Pane::Latency => self.ui.focus = *pane,
                other => self.ui.show(*other),
            },
            Target::Pane(_) => {}
            Target::Node(address) => {
                self.ui.node = Some(address.clone());
                self.ui.focus = Pane::Nodes;
            }
            Target::Heading(column) => self.ui.sort_by(*column),
            Target::Key(action) => return self.act(*action, model),
            Target::Ring(placement) => {
                self.ui.focus = Pane::Ring;
                // A cell that holds several ranges shows the busiest.
                let load = |range: &usize| {
                    model.ring.ranges.get(*range).and_then(|cell| cell.ops_per_s).unwrap_or(0.0)
                };
                let ranges = placement.at(screen.into(), model.ring.ranges.len());
                self.ui.range = ranges.max_by(|a, b| load(a).total_cmp(&load(b)));
            }
            Target::Range(range) => {
                self.ui.focus = Pane::Ring;
                self.ui.range = Some((*range).into());
            }
            Target::Heat { plan, unknown } => {
                self.ui.focus = Pane::Latency;
                if let Some(cell) = plan.at(screen.0, screen.1) {
                    self.ui.row = cell.row;
                    // The clicked column becomes the newest, so that all panes show its moment.
                    self.clock
                        .jump(model.axis.start_of(cell.column + unknown).saturating_add(model.axis.step_ms));
                }
            }
            Target::Line(line) => self.ui.line = *line,
        }
        None
    }

    fn handle_prompt(&mut self, kind: PromptKind, outcome: Outcome, model: &Model) -> Option<Effect> {
        if matches!(outcome, Outcome::Submitted(_) | Outcome::Cancelled) {
            self.ui.prompt = None;
        }
        match (kind, outcome) {
            (PromptKind::Filter, Outcome::Changed(text)) => {
                self.ui.filter = text;
                self.ui.line = 0;
            }
            (PromptKind::Filter, Outcome::Submitted(text)) => self.ui.filter = text,
            (PromptKind::Filter, Outcome::Cancelled) => self.ui.filter.clear(),
            (PromptKind::Time, Outcome::Submitted(text)) => return self.go_to(&text),
            (PromptKind::Command, Outcome::Submitted(text)) => return self.command(&text, model),
            _ => {}
        }
        None
    }

    fn command(&mut self, text: &str, model: &Model) -> Option<Effect> {
        if let Some(time) = text.strip_prefix("at ") {
            return self.go_to(time);
        }
        match Action::named(text) {
            Some(action) => return self.act(action, model),
            None if text.is_empty() => {}
            None => {
                self.ui.message = Some(format!("unknown command `{text}`; press : and Tab to list commands"));
            }
        }
        None
    }

    /// Jumps to a time entered by the user.
    fn go_to(&mut self, text: &str) -> Option<Effect> {
        let newest_ms = self.clock.newest_ms();
        if text.is_empty() || newest_ms == 0 {
            return None;
        }
        let allows_future = self.settings.is_replay;
        let zone = &self.settings.zone;
        let known = TimeBounds { oldest_ms: self.clock.oldest_ms(), newest_ms, allows_future };
        let Some(to_ms) = time_input::parse(text, known, zone) else {
            self.ui.message = Some(format!("invalid time `{text}`; try {}", time_input::EXAMPLES));
            return None;
        };
        if to_ms > newest_ms && allows_future {
            self.clock.go_live();
            return Some(Effect::Seek(to_ms));
        }
        self.clock.jump(to_ms);
        let at_ms = self.clock.at_ms();
        self.ui.message = match at_ms {
            _ if to_ms > newest_ms => Some("that time is in the future; showing live data".to_owned()),
            at_ms if at_ms > to_ms => {
                let oldest = text::day_and_time(at_ms, zone);
                Some(format!("no data for that time; history starts at {oldest}"))
            }
            _ => None,
        };
        None
    }

    /// Whether stepping forward should fast-forward the replay.
    fn can_seek(&self) -> bool {
        self.settings.is_replay && self.clock.mode() == Mode::Live && self.clock.newest_ms() > 0
    }

    fn seek(&self, columns: u64) -> Effect {
        let by_ms = columns.saturating_mul(self.clock.step_ms());
        Effect::Seek(self.state.now_ms.saturating_add(by_ms))
    }

    fn back(&mut self) {
        if !self.ui.dismiss() {
            self.clock.go_live();
        }
    }

    /// Applies a time navigation action. Returns false for other actions.
    fn act_on_time(&mut self, action: Action, model: &Model) -> bool {
        match action {
            Action::Freeze => self.clock.toggle(),
            Action::StepBack => self.clock.rewind(1),
            Action::StepForward => self.clock.rewind(-1),
            Action::JumpBack => self.clock.rewind(JUMP_COLUMNS),
            Action::JumpForward => self.clock.rewind(-JUMP_COLUMNS),
            Action::Oldest => self.clock.jump_to_oldest(),
            Action::Live => self.clock.go_live(),
            Action::TimeZoomIn => self.clock.zoom_in(),
            Action::TimeZoomOut => self.clock.zoom_out(),
            Action::PreviousMark => self.jump_to_mark(model, false),
            Action::NextMark => self.jump_to_mark(model, true),
            _ => return false,
        }
        true
    }

    /// Jumps to just after the next or previous event marker.
    fn jump_to_mark(&mut self, model: &Model, forward: bool) {
        let at_ms = model.head.at_ms;
        let marked = |from_ms, to_ms| {
            self.state.event_log.between(from_ms, to_ms).filter(|entry| entry.kind.marker().is_some())
        };
        // A jump lands one column after its marker, so skip that column when searching backwards.
        let found = if forward {
            marked(at_ms, u64::MAX).next()
        } else {
            marked(0, at_ms.saturating_sub(self.clock.step_ms())).next_back()
        };
        match found.map(|entry| (entry.at_ms, describe(&self.state, entry))) {
            Some((mark_ms, text)) => {
                self.clock.jump(mark_ms.saturating_add(self.clock.step_ms()));
                self.ui.message = Some(text);
            }
            None => self.ui.message = Some("no more events in that direction".to_owned()),
        }
    }
}

/// The entries of the command palette.
fn commands() -> Vec<Candidate> {
    let candidate = |action: Action| Candidate {
        text: action.name().to_owned(),
        description: action.description().to_owned(),
    };
    let mut actions = Vec::from_iter(Action::all());
    // Most views have no other key that a newcomer would know.
    actions.sort_by_key(|action| !matches!(action, Action::Show(_)));
    actions.into_iter().map(candidate).collect()
}

/// Offsets an index, clamping it to `0..count`.
fn offset_clamped(at: usize, by: i64, count: usize) -> usize {
    let steps = usize::try_from(by.unsigned_abs()).unwrap_or(usize::MAX);
    let to = if by < 0 { at.saturating_sub(steps) } else { at.saturating_add(steps) };
    to.min(count.saturating_sub(1))
}
