//! The default bindings. The footer shows the first key listed for an action.

use crossterm::event::KeyCode;

use super::{Action, Binding, Chord, Context};
use crate::tui::pane::Pane;

/// The left and right arrows always move in time, so horizontal cursors use `h` and `l`.
pub(super) fn bindings() -> Vec<Binding> {
    let global = global().into_iter().map(|(chord, action)| (Context::Global, chord, action));
    let keys = "123456789CBLF".chars().zip(Pane::TABS).chain([('Z', Pane::Zones)]);
    let open = [Pane::Overview, Pane::Ring, Pane::Nodes, Pane::Latency, Pane::Buckets, Pane::Conflicts]
        .map(|pane| (Context::Pane(pane), Chord::key(KeyCode::Enter), Action::Open));
    let panes = keys.map(|(key, pane)| (Context::Global, Chord::letter(key), Action::Show(pane)));
    let horizontal =
        [Pane::Overview, Pane::Ring, Pane::Matrix, Pane::NodeDetail].into_iter().flat_map(|pane| {
            [(Chord::letter('h'), Action::Left), (Chord::letter('l'), Action::Right)]
                .map(|(chord, action)| (Context::Pane(pane), chord, action))
        });
    let hot = [Pane::Ring, Pane::RangeDetail]
        .map(|pane| (Context::Pane(pane), Chord::letter('n'), Action::NextHotRange));
    let help = [
        (Chord::key(KeyCode::Esc), Action::Back),
        (Chord::letter('q'), Action::Back),
        (Chord::key(KeyCode::Enter), Action::Back),
    ]
    .map(|(chord, action)| (Context::Help, chord, action));
    let all = global.chain(panes).chain(open).chain(hot).chain(horizontal).chain(help);
    all.map(|(context, chord, action)| Binding { context, chord, action }).collect()
}

fn global() -> Vec<(Chord, Action)> {
    let key = Chord::key;
    let letter = Chord::letter;
    let shift = Chord::shift;
    vec![
        (letter('q'), Action::Quit),
        (letter('?'), Action::Help),
        (key(KeyCode::F(1)), Action::Help),
        (key(KeyCode::Esc), Action::Back),
        (letter('/'), Action::Filter),
        (letter(':'), Action::Palette),
        (letter('y'), Action::Copy),
        (key(KeyCode::Tab), Action::NextPane),
        (shift(KeyCode::Tab), Action::PreviousPane),
        (key(KeyCode::Enter), Action::Zoom),
        (letter('z'), Action::Zoom),
        (key(KeyCode::Up), Action::Up),
        (letter('k'), Action::Up),
        (key(KeyCode::Down), Action::Down),
        (letter('j'), Action::Down),
        (key(KeyCode::PageUp), Action::PageUp),
        (key(KeyCode::PageDown), Action::PageDown),
        (letter('g'), Action::First),
        (letter('G'), Action::Last),
        (letter('s'), Action::Sort),
        (letter('S'), Action::ReverseSort),
        (letter('o'), Action::SwitchMetric),
        (letter(' '), Action::Freeze),
        (key(KeyCode::Left), Action::StepBack),
        (letter(','), Action::StepBack),
        (key(KeyCode::Right), Action::StepForward),
        (letter('.'), Action::StepForward),
        (shift(KeyCode::Left), Action::JumpBack),
        (letter('<'), Action::JumpBack),
        (shift(KeyCode::Right), Action::JumpForward),
        (letter('>'), Action::JumpForward),
        (letter('['), Action::PreviousMark),
        (letter(']'), Action::NextMark),
        (letter('@'), Action::GoToTime),
        (key(KeyCode::Home), Action::Oldest),
        (key(KeyCode::End), Action::Live),
        (letter('+'), Action::TimeZoomIn),
        (letter('-'), Action::TimeZoomOut),
        (letter('b'), Action::Baseline),
        (letter('t'), Action::Theme),
        (letter('i'), Action::ResourceUsage),
        (Chord::ctrl('l'), Action::Redraw),
        (Chord::ctrl('z'), Action::Suspend),
    ]
}
