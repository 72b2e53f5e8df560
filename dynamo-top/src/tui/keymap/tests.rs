//! Tests of bindings, key-map files, and the generated footer and help.

use std::collections::BTreeSet;

use crossterm::event::{KeyCode, KeyModifiers};

use super::*;

fn press(text: &str) -> KeyEvent {
    match text {
        "esc" => KeyEvent::new(KeyCode::Esc, KeyModifiers::NONE),
        _ => KeyEvent::new(KeyCode::Char(text.chars().next().unwrap()), KeyModifiers::NONE),
    }
}

fn errors(text: &str) -> Vec<String> {
    Keymap::parse(text).unwrap_err().iter().map(ToString::to_string).collect()
}

#[test]
fn default_bindings_do_not_conflict() {
    let keymap = Keymap::default();
    let mut seen = BTreeSet::new();
    for binding in keymap.bindings() {
        assert!(seen.insert((binding.context, binding.chord.to_string())), "{binding:?}");
    }
}

#[test]
fn every_action_has_a_unique_name_and_a_key() {
    let keymap = Keymap::default();
    let names: BTreeSet<&str> = Action::all().map(Action::name).collect();
    assert_eq!(names.len(), Action::all().count());
    for action in Action::all() {
        assert_eq!(Action::named(action.name()), Some(action));
        assert!(keymap.bindings().iter().any(|binding| binding.action == action), "{action:?}");
        assert!(
            action.opposite().is_none_or(
                |opposite| opposite.opposite() == Some(action) && opposite.label() == action.label()
            )
        );
    }
}

#[test]
fn context_bindings_override_global_ones() {
    let keymap = Keymap::default();
    assert_eq!(keymap.action(Context::Global, press("q")), Some(Action::Quit));
    assert_eq!(keymap.action(Context::Pane(Pane::Ring), press("q")), Some(Action::Quit));
    assert_eq!(keymap.action(Context::Help, press("q")), Some(Action::Back));
    assert_eq!(keymap.action(Context::Pane(Pane::Ring), press("h")), Some(Action::Left));
    assert_eq!(keymap.action(Context::Pane(Pane::Events), press("h")), None);
}

#[test]
fn file_replaces_default_keys() {
    let keymap = Keymap::parse("[everywhere]\nquit = ['x', 'ctrl-q']\n\n[ring]\nleft = 'a'\n").unwrap();
    assert_eq!(keymap.action(Context::Global, press("q")), None);
    assert_eq!(keymap.action(Context::Global, press("x")), Some(Action::Quit));
    assert_eq!(keymap.action(Context::Pane(Pane::Ring), press("a")), Some(Action::Left));
    assert_eq!(keymap.action(Context::Pane(Pane::Ring), press("h")), None);
    assert_eq!(keymap.action(Context::Pane(Pane::Matrix), press("h")), Some(Action::Left));
    assert_eq!(Keymap::parse("").unwrap(), Keymap::default());
}

#[test]
fn the_maintenance_pane_is_also_known_by_its_id() {
    let text = "[everywhere]\nupkeep = 'u'\n[upkeep]\nsort = 'x'\n";
    let keymap = Keymap::parse(text).unwrap();
    assert_eq!(keymap.action(Context::Global, press("u")), Some(Action::Show(Pane::Maintenance)));
    assert_eq!(keymap.action(Context::Pane(Pane::Maintenance), press("x")), Some(Action::Sort));
    assert_eq!(Keymap::parse(&text.replace("upkeep", "maintenance")).unwrap(), keymap);
}

#[test]
fn two_keys_can_be_swapped() {
    let keymap = Keymap::parse("[everywhere]\nsort = 'b'\nbaseline = 's'\n").unwrap();
    assert_eq!(keymap.action(Context::Global, press("s")), Some(Action::Baseline));
    assert_eq!(keymap.action(Context::Global, press("b")), Some(Action::Sort));
}

#[test]
fn reports_every_error_with_its_line() {
    let text = "[everywhere]\nqit = 'x'\nsort = 'q'\nzoom = ['escc']\nfilter = 7\n\n[rng]\nleft = 'a'\n";
    let message = errors(text);
    assert_eq!(message[0], "line 2: unknown action `qit`; did you mean `quit`?");
    assert_eq!(
        message[1],
        "line 3: cannot bind `q` to `sort`: already bound to `quit` (everywhere); rebind that action too"
    );
    assert!(message[2].starts_with("line 4: invalid key `escc`"), "{message:?}");
    assert_eq!(message[3], "line 5: `filter` must be a key or a list of keys");
    assert_eq!(message[4], "line 7: unknown section `rng`; did you mean `ring`?");
    assert_eq!(message.len(), 5);
}

#[test]
fn ctrl_c_always_quits() {
    let ctrl_c = KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL);
    for text in ["", "[everywhere]\nquit = 'x'\n[nodes]\nsort = 'x'\n", "[everywhere]\nquit = []\n"] {
        let keymap = Keymap::parse(text).unwrap();
        for context in Context::all() {
            assert_eq!(keymap.action(context, ctrl_c), Some(Action::Quit), "{text}{context:?}");
        }
    }
    let taken = errors("[nodes]\nsort = 'ctrl-c'\n");
    assert_eq!(taken, ["line 2: `ctrl-c` always quits and cannot be rebound"]);
}

#[test]
fn rejects_invalid_toml_and_duplicate_keys() {
    assert!(errors("[everywhere\n")[0].starts_with("line 1: "));
    let twice = errors("[ring]\nleft = 'x'\nright = 'x'\n");
    assert_eq!(
        twice,
        ["line 3: cannot bind `x` to `right`: already bound to `left` (ring); rebind that action too"]
    );
}

#[test]
fn rejects_global_key_shadowed_by_pane_default() {
    let taken = errors("[everywhere]\nlive = 'l'\n");
    assert_eq!(
        taken,
        [
            "line 2: cannot bind `l` to `live`: already bound to `right` (overview, ring, matrix); rebind that action too"
        ]
    );
    // An explicit pane binding may shadow a global one.
    let text =
        "[everywhere]\nlive = 'l'\n[overview]\nright = 'x'\n[ring]\nright = 'l'\n[matrix]\nright = 'x'\n";
    let keymap = Keymap::parse(text).unwrap();
    assert_eq!(keymap.action(Context::Pane(Pane::Ring), press("l")), Some(Action::Right));
    assert_eq!(keymap.action(Context::Pane(Pane::Matrix), press("l")), Some(Action::Live));
}

#[test]
fn missing_file_is_an_error_only_if_required() {
    let nowhere = std::path::Path::new("/nonexistent/top.toml");
    assert_eq!(Keymap::load(Some(nowhere)).unwrap(), Keymap::default());
    assert!(matches!(Keymap::read(nowhere, false), Err(KeymapLoadError::Unreadable { .. })));
}

#[test]
fn footer_shows_current_bindings() {
    let keymap = Keymap::parse("[everywhere]\nfreeze = 'p'\n").unwrap();
    let hints = keymap.hints(Context::Pane(Pane::Ring), Glyphs::Blocks);
    let shown: Vec<(&str, &str)> = hints.iter().map(|(hint, _)| (&*hint.key, &*hint.label)).collect();
    assert_eq!(shown[..4], [("1", "overview"), ("3", "nodes"), ("4", "latency"), (":", "more")]);
    assert!(shown.contains(&("/", "filter")) && shown.contains(&("⏎", "detail")));
    assert!(shown.contains(&("p", "freeze")) && shown.contains(&("h/l", "cursor")));
    assert!(shown.contains(&("←→", "rewind")));
    assert_eq!(shown.last(), Some(&("?", "help")));
    assert!(keymap.hints(Context::Help, Glyphs::Ascii).iter().all(|(hint, _)| hint.key.is_ascii()));
    let words: BTreeSet<&str> = shown.iter().map(|(_, label)| *label).collect();
    assert_eq!(words.len(), shown.len());
}

#[test]
fn help_lists_every_binding() {
    let keymap = Keymap::default();
    let help = keymap.help(Context::Pane(Pane::Ring));
    assert_eq!(help.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), ["ring", "everywhere"]);
    let lines = |at: usize| help[at].1.iter().map(|(keys, _)| keys.as_str()).collect::<Vec<_>>();
    assert_eq!(lines(0), ["enter", "n", "h", "l"]);
    assert!(lines(1).contains(&"q ctrl-c"));
    let bound = keymap.bindings().iter().filter(|binding| binding.context == Context::Global).count();
    assert_eq!(lines(1).iter().map(|keys| keys.split(' ').count()).sum::<usize>(), bound);
}
