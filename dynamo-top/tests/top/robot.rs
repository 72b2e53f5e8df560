//! Sends random keys, clicks and resizes while samples arrive. Nothing may panic, and a frozen clock must not
//! advance.

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use dynamo_top::app::App;
use dynamo_top::model::Model;
use dynamo_top::state::clock::Mode;
use dynamo_top::tui::keymap::{Action, Keymap};
use dynamo_top::tui::mouse::{Hits, Target};
use dynamo_top::view;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;

use crate::fixture;

/// Terminal sizes to switch between.
const SIZES: [(u16, u16); 6] = [(80, 24), (20, 5), (150, 45), (33, 9), (3, 2), (60, 16)];

/// A mix of bound and unbound keys.
const LETTERS: &str = "123456789CBLFn?/:@yzkjgGsSo ,.<>[]+-btihlxq";

/// A deterministic random number generator.
struct Rng(u64);

impl Rng {
    fn below(&mut self, sides: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % sides
    }
}

fn draw(app: &mut App, size: (u16, u16)) -> (Model, Hits<Target>, String) {
    let area = Rect::new(0, 0, size.0, size.1);
    let mut buf = Buffer::empty(area);
    let model = Model::for_screen(app, view::columns(size.0));
    let hits = view::draw(&model, &app.ui, &app.settings, &Keymap::default(), area, &mut buf);
    app.ui.after_draw(&hits);
    let text = buf.content().iter().map(ratatui::buffer::Cell::symbol).collect();
    (model, hits, text)
}

fn key(rng: &mut Rng) -> KeyEvent {
    const CODES: [KeyCode; 10] = [
        KeyCode::Enter,
        KeyCode::Esc,
        KeyCode::Tab,
        KeyCode::Up,
        KeyCode::Down,
        KeyCode::Left,
        KeyCode::Right,
        KeyCode::Home,
        KeyCode::End,
        KeyCode::Backspace,
    ];
    let letters: Vec<char> = LETTERS.chars().collect();
    let code = match rng.below(3) {
        0 => CODES[rng.below(CODES.len())],
        _ => KeyCode::Char(letters[rng.below(letters.len())]),
    };
    KeyEvent::new(code, KeyModifiers::NONE)
}

#[test]
fn random_input_keeps_rendering_and_respects_freeze() {
    let mut rng = Rng(2007);
    let keymap = Keymap::default();
    let mut app = fixture::until(30);
    let mut size = SIZES[0];
    let mut second = 30;
    let mut frozen_at_ms = None;
    for step in 0..250 {
        let (model, hits, text) = draw(&mut app, size);
        assert!(size.0 < 20 || text.chars().any(char::is_alphanumeric), "step {step}");
        if let (Mode::Frozen, Some(frozen_at_ms)) = (app.clock.mode(), frozen_at_ms) {
            assert_eq!(model.head.at_ms, frozen_at_ms, "step {step}: samples moved what stands");
        }
        match rng.below(8) {
            0 => size = SIZES[rng.below(SIZES.len())],
            1 => {
                fixture::play(&mut app, second);
                second += 1;
                frozen_at_ms = Some(model.head.at_ms);
                continue;
            }
            2 => {
                let at = (u16::try_from(rng.below(150)).unwrap(), u16::try_from(rng.below(45)).unwrap());
                if let Some(target) = hits.at(at.0, at.1) {
                    app.click(target, at, &model);
                }
            }
            _ => _ = app.press(key(&mut rng), &keymap, &model),
        }
        frozen_at_ms = None;
    }
}

#[test]
fn prompts_filter_run_commands_and_jump() {
    let keymap = Keymap::default();
    let mut app = fixture::one_died();
    let type_in = |app: &mut App, text: &str| {
        for letter in text.chars() {
            let code = match letter {
                '\n' => KeyCode::Enter,
                '\u{1b}' => KeyCode::Esc,
                letter => KeyCode::Char(letter),
            };
            let (model, ..) = draw(app, (80, 24));
            app.press(KeyEvent::new(code, KeyModifiers::NONE), &keymap, &model);
        }
        draw(app, (80, 24)).2.split_whitespace().collect::<Vec<_>>().join(" ")
    };
    let filtered = type_in(&mut app, "/node-2\n");
    assert!(filtered.contains("node-2 up") && !filtered.contains("node-1 up"), "{filtered}");
    assert!(type_in(&mut app, "\u{1b}").contains("node-1 up"));
    assert!(type_in(&mut app, ":matrix\n").contains("Replica writes"));
    for name in ["maintenance", "upkeep"] {
        assert!(type_in(&mut app, &format!("1:{name}\n")).contains("Hinted handoff"));
    }
    assert!(type_in(&mut app, ":nonsense\n").contains("unknown command `nonsense`"));
    assert!(type_in(&mut app, "1").contains("Ring load"));
    assert!(type_in(&mut app, ":at 10:00:30\n").contains("FROZEN 10:00:30"));
    assert!(type_in(&mut app, "@20s ago\n").contains("FROZEN 10:00:40"));
    assert!(
        type_in(&mut app, "@09:00\n").contains("no data for that time; history starts at 11-23 10:00:01")
    );
    assert!(type_in(&mut app, "@soon\n").contains("invalid time `soon`"));
    assert!(type_in(&mut app, "\u{1b}").contains("LIVE"));
}

#[test]
fn footer_is_clickable_and_hidden_columns_are_not_sortable() {
    let mut app = fixture::one_died();
    let (model, hits, _) = draw(&mut app, (80, 24));
    assert!(app.ui.columns.len() >= 5 && app.ui.columns.len() < dynamo_top::tui::pane::NODE_COLUMNS.len());
    let help = (0..80).find(|x| matches!(hits.at(*x, 23), Some(Target::Key(Action::Help)))).unwrap();
    let target = hits.at(help, 23).unwrap();
    assert_eq!(app.click(target, (help, 23), &model), None);
    assert!(app.ui.shows_help);
}
