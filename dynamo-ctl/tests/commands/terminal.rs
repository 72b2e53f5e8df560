//! Runs a shell line on a pseudo-terminal.

use dynamo_testkit::{Lab, Output};

/// Types what `answer` prints once the line has asked a question. All output of the line is on standard output.
pub(super) fn on_terminal(lab: &Lab, line: &str, answer: &str) -> Output {
    let script = format!(
        r#"rm -f screen ended
        {{ until grep -qsF '[y/N]' screen || [ -e ended ]; do sleep 0.1; done; {answer}; }} |
            {{ script -qefc "$LINE" screen; status=$?; touch ended; exit $status; }}"#
    );
    lab.shell_in(lab.path(), &script, &[("LINE", line), ("SHELL", "/bin/sh")])
}

/// Like [`on_terminal`], but types all answers ahead, and then the end of the input.
pub(super) fn typing(lab: &Lab, line: &str, answers: &str) -> Output {
    let script = r#"rm -f ended
        { printf '%s\4' "$ANSWERS"; until [ -e ended ]; do sleep 0.05; done; } |
            { script -qefc "$LINE" /dev/null; status=$?; touch ended; exit $status; }"#;
    lab.shell_in(lab.path(), script, &[("LINE", line), ("ANSWERS", answers), ("SHELL", "/bin/sh")])
}
