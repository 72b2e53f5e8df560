//! Runs the binary in a pseudo-terminal. It must start while the cluster is down, handle keys and resizes,
//! and restore the terminal on every kind of exit or suspend.

use std::env;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use dynamo_testkit::Lab;
use dynamo_top::tui::terminal::Screen;
use dynamo_transport::{Authority, Subject, Window};
use dynamo_types::id::ClusterId;
use rustix::process::{Signal, kill_process};
use tempfile::TempDir;

use crate::pty::{FRAME_BEGIN, FRAME_END, Pty};

/// Ctrl-Z, as a terminal sends it.
const CTRL_Z: &str = "\u{1a}";

/// A home directory with a profile for an unreachable cluster.
struct Home {
    folder: TempDir,
}

impl Home {
    fn new() -> Self {
        let home = Self { folder: tempfile::tempdir().unwrap() };
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        let window = Window::days_from(now, 1);
        let authority = Authority::create(ClusterId(1), window).unwrap();
        let place = |name: &str| home.configuration().join(name);
        authority.write(&place("ca.pem"), &place("ca.key")).unwrap();
        let admin = authority.issue(&Subject::Admin("tester".parse().unwrap()), window).unwrap();
        admin.write(&place("admin.pem"), &place("admin.key")).unwrap();
        let profile = "current = 'test'\n[profile.test]\naddresses = ['127.0.0.1:9']\nca = 'ca.pem'\n\
                       admin = { cert = 'admin.pem', key = 'admin.key' }\n";
        fs::write(place("config.toml"), profile).unwrap();
        home
    }

    fn configuration(&self) -> PathBuf {
        self.folder.path().join("dynamo")
    }

    /// A dynamo-top command that polls five times a second.
    fn top(&self) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_dynamo-top"));
        command.env("XDG_CONFIG_HOME", self.folder.path()).env("HOME", self.folder.path());
        for variable in ["DYNAMO_CONFIG", "DYNAMO_PROFILE"] {
            command.env_remove(variable);
        }
        command.args(["--delay", "0.2"]);
        command
    }
}

#[test]
fn terminal_is_set_up_and_always_restored() {
    let home = Home::new();
    handles_keys_and_resizes(&home);
    for signal in [Signal::TERM, Signal::HUP, Signal::INT] {
        signal_restores_terminal(&home, signal);
    }
    suspends_and_resumes(&home);
    respects_no_color(&home);
    reports_invalid_bindings(&home);
}

fn handles_keys_and_resizes(home: &Home) {
    let mut pty = Pty::start(&home.top(), 80, 24);
    pty.wait_for("the first line and the last", |screen| {
        let shown = screen.contents();
        shown.contains("DOWN") && shown.contains("quit") && shown.contains("help")
    });
    pty.wait_for("the other screen", |screen| screen.alternate_screen() && screen.hide_cursor());
    let seen = pty.mark();
    pty.press("?");
    pty.wait_for_text("Quit dynamo-top");
    let written = pty.since(seen);
    assert!(written.starts_with(FRAME_BEGIN) && written.ends_with(FRAME_END), "{written:?}");
    pty.press("?");
    pty.wait_for("the help to go", |screen| !screen.contents().contains("Quit dynamo-top"));

    for (columns, rows) in [(20, 5), (40, 10), (300, 100), (80, 24)] {
        pty.resize(columns, rows);
        let fits = |screen: &vt100::Screen| {
            screen.contents().contains("DOWN") && screen.contents().lines().count() <= usize::from(rows)
        };
        pty.wait_for(&format!("{columns}x{rows}"), fits);
    }
    for round in 0..100 {
        // Do not wait, so that the key arrives while the resize is being handled.
        pty.resize(80, 24 + round % 2);
        pty.press("?");
        let shows_help = round % 2 == 0;
        pty.wait_for("the help to come and go", |screen| {
            screen.contents().contains("Quit dynamo-top") == shows_help
        });
    }
    pty.press("q");
    assert!(pty.wait_for_exit().success());
    pty.assert_restored();
}

fn signal_restores_terminal(home: &Home, signal: Signal) {
    let mut pty = Pty::start(&home.top(), 80, 24);
    pty.wait_for_text("DOWN");
    kill_process(pty.pid(), signal).unwrap();
    assert!(pty.wait_for_exit().success(), "{signal:?}");
    pty.assert_restored();
}

/// Suspends and resumes from a shell with job control.
fn suspends_and_resumes(home: &Home) {
    let top = home.top();
    let mut shell = Command::new("sh");
    shell.arg("-i").envs(top.get_envs().filter_map(|(name, value)| Some((name, value?))));
    let mut pty = Pty::start(&shell, 80, 24);
    pty.wait_for_text("shell>");
    pty.press(&format!("{} --delay 0.2; echo code $?\n", top.get_program().display()));
    pty.wait_for("dynamo-top", |screen| screen.alternate_screen() && screen.contents().contains("DOWN"));
    for _ in 0..2 {
        pty.press(CTRL_Z);
        // Until the shell reports the stop, dynamo-top may still consume input.
        pty.wait_for("the shell", |screen| {
            Pty::looks_restored(screen) && screen.contents().contains("Stopped")
        });
        // Line buffering and echo are restored.
        pty.press("echo $((6 * 7)) is the answer\n");
        pty.wait_for_text("42 is the answer");
        pty.press("clear; fg\n");
        pty.wait_for("dynamo-top again", |screen| {
            screen.alternate_screen() && screen.hide_cursor() && screen.contents().contains("DOWN")
        });
    }
    // Raw mode is active again.
    pty.press("?");
    pty.wait_for_text("Quit dynamo-top");
    pty.press("qq");
    pty.wait_for("the shell", |screen| Pty::looks_restored(screen) && screen.contents().contains("shell>"));
    pty.press("exit\n");
    pty.wait_for_exit();
}

fn respects_no_color(home: &Home) {
    let mut command = home.top();
    command.env("NO_COLOR", "1").env("LC_ALL", "C");
    let mut pty = Pty::start(&command, 80, 24);
    let shown = pty.wait_for_text("DOWN");
    assert!(shown.is_ascii(), "{shown}");
    pty.press("q");
    pty.wait_for_exit();
    let written = pty.since(0);
    for colour in ["\u{1b}[38;", "\u{1b}[48;", ";38;5;", "\u{1b}[31m"] {
        assert!(!written.contains(colour), "{colour:?} in {written:?}");
    }
}

/// The error output of a run that exits before setting up the terminal.
fn refused(home: &Home) -> String {
    let mut pty = Pty::start(&home.top(), 200, 24);
    assert_eq!(pty.wait_for_exit().code(), Some(2));
    pty.assert_restored();
    pty.since(0)
}

fn reports_invalid_bindings(home: &Home) {
    let file = home.configuration().join("top.toml");
    fs::write(&file, "[everywhere]\nquit = 'x'\nfreze = 'y'\n").unwrap();
    let refused = refused(home);
    assert!(refused.contains("line 3: unknown action `freze`; did you mean `freeze`?"), "{refused}");
    assert!(refused.contains(&file.display().to_string()), "{refused}");

    fs::write(&file, "[everywhere]\nquit = 'x'\n").unwrap();
    let mut pty = Pty::start(&home.top(), 80, 24);
    pty.wait_for_text("DOWN");
    pty.press("qx");
    assert!(pty.wait_for_exit().success());
    pty.assert_restored();
}

/// Tells the child process which thread should panic.
const PANIC_THREAD_VAR: &str = "DYNAMO_TOP_TEST_PANICS";

#[test]
fn panic_on_any_thread_restores_terminal_and_prints() {
    for thread in ["main", "other"] {
        let mut command = Command::new(env::current_exe().unwrap());
        command
            .args(["--ignored", "--exact", "terminal::child", "--nocapture", "--test-threads=1"])
            .env(PANIC_THREAD_VAR, thread);
        let mut pty = Pty::start(&command, 80, 24);
        let status = pty.wait_for_exit();
        assert_eq!(status.code(), Some(101));
        pty.assert_restored();
        let written = pty.since(0);
        let (_, behind) = written.rsplit_once("\u{1b}[?1049l").unwrap();
        assert!(
            behind.contains("this is a test"),
            "the message is written on the screen as it was: {written:?}"
        );
        assert!(written.contains("drawn"), "{written:?}");
    }
}

/// The child process of the test above.
#[test]
#[ignore = "the child process of a test"]
fn child() {
    let Some(thread) = env::var_os(PANIC_THREAD_VAR) else { return };
    let mut screen = Screen::open(true).unwrap();
    screen.draw(|frame| frame.render_widget("drawn", frame.area())).unwrap();
    if thread == "other" {
        let _ = std::thread::spawn(|| panic!("this is a test")).join();
        unreachable!("the program ended with the thread");
    }
    panic!("this is a test");
}

#[test]
fn versions_need_a_data_role_and_the_printed_command_resolves_them() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1"]);
    lab.ctl(&["bucket", "set", "carts"]).expect_code(0);
    let put = |rest: &str| lab.bash(&format!(r#"dynamo-ctl put -b carts "it's mine" {rest}"#)).expect_code(0);
    put("[]");
    lab.bash(r#"dynamo-ctl get -b carts "it's mine" --context-out seen"#).expect_code(0);
    put(r#"'["apples"]' --context-in seen"#);
    put(r#"'["pears"]' --context-in seen"#);
    let open = |config: &PathBuf| {
        let mut top = Pty::start(lab.command("dynamo-top").arg("--config").arg(config), 250, 40);
        top.wait_for_text("LIVE");
        top.press("F");
        top.wait_for_text("conflict show --bucket carts");
        top.press("\r");
        top
    };
    let [all_roles, operator] =
        ["config.toml", "operator.toml"].map(|name| lab.config_home().join("dynamo").join(name));
    let mut config: toml::Table = fs::read_to_string(&all_roles).unwrap().parse().unwrap();
    config["profile"]["dev"].as_table_mut().unwrap().retain(|name, _| name != "admin" && name != "client");
    fs::write(&operator, config.to_string()).unwrap();
    assert!(!open(&operator).wait_for_text("the role must be").contains("apples"));
    let listed = lab.run("dynamo-top", &["-n", "1", "--pane", "conflicts", "-o", "csv"]).expect_code(0);
    assert!(listed.text().contains(",carts,2,19,"), "{}", listed.text());

    let mut top = open(&all_roles);
    let screen = top.wait_for_text("apples");
    assert!(screen.contains("pears"), "{screen}");
    let changes = screen.split_once("ANCESTOR").unwrap().1;
    assert!(
        changes.contains("MERGED") && changes.contains("absent") && changes.contains("pears"),
        "{screen}"
    );
    let command = screen.rsplit_once("$ ").unwrap().1.lines().next().unwrap();
    lab.bash(command).expect_code(0);
    top.press("\r");
    top.wait_for_text("no keys with siblings");
}
