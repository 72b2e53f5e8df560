//! What help and usage errors send to a terminal.

use dynamo_testkit::Lab;

fn shown(lab: &Lab, arguments: &str) -> String {
    let line = format!("dynamo-ctl {arguments}");
    let settings = [("LINE", line.as_str()), ("SHELL", "/bin/bash"), ("TERM", "xterm"), ("NO_COLOR", "")];
    lab.shell_in(lab.path(), r#"script -qec "$LINE" /dev/null"#, &settings).text().to_owned()
}

#[test]
fn a_usage_error_escapes_the_arguments_that_it_quotes() {
    let lab = Lab::new();
    for start in ["", "status ", "status --", "get k --bucket=", "status -o ", "get k --r "] {
        for (typed, escaped) in [(r"$'a\e[2Jb'", r"a\x1b[2Jb"), (r"$'a\xe2\x80\xaeb'", r"a\u{202e}b")] {
            let error = shown(&lab, &format!("{start}{typed}"));
            assert!(error.contains(escaped) && !error.contains(['\x1b', '\u{202e}']), "{start}: {error:?}");
        }
    }
}

#[test]
fn color_never_applies_to_help_and_usage_errors() {
    let lab = Lab::new();
    assert!(shown(&lab, "get -h").contains('\x1b'));
    for arguments in ["get -h --color never", "--color=never get", "--color never node", "--color never -h"] {
        let text = shown(&lab, arguments);
        assert!(text.contains("Usage:") && !text.contains('\x1b'), "{arguments}: {text:?}");
    }
}
