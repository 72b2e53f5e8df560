//! Follows the advice of a finding, and checks that the user's problem goes away.

use dynamo_testkit::output::once_unblocked;
use dynamo_testkit::{Output, await_until, wait::TIMEOUT};
use serde_json::Value;

use super::commands::{change, quoted, step_change};
use super::fixture::{Finding, Fixture, WAIT_TIMEOUT};

/// Replaces `sudo`. Without privileges, a limit can rise only as far as the hard limit.
const SUDO: &str = r#"sudo() { [ "$1" = prlimit ] && "${@/%=65536/=$(ulimit -Hn)}"; }"#;

impl Fixture {
    /// Asserts that `works` is false, runs `remedy`, and waits until it is true. Only the advice that `remedy`
    /// follows counts as tested. `works` should do what a user would, and not ask `doctor`.
    #[track_caller]
    pub(crate) fn fix(&mut self, works: impl Fn(&Self) -> bool, remedy: impl FnOnce(&mut Self)) {
        assert!(!works(self), "there is no fault to fix");
        let outer = std::mem::take(&mut self.followed);
        remedy(self);
        let is_fixed = await_until(2 * TIMEOUT, || works(self));
        assert!(is_fixed, "the fault remains after {:?}: {:?}", self.followed, self.run("doctor"));
        self.fixed.extend(std::mem::replace(&mut self.followed, outer));
    }

    /// Runs the commands of a finding in a shell, as printed.
    pub(crate) fn run_steps(&mut self, found: &Finding) {
        for step in &found.steps {
            self.run_step(step);
            self.followed.extend(step_change(step).map(|change| (found.code, change)));
        }
    }

    pub(crate) fn run_step(&self, step: &str) {
        if step.contains("dynamo-node run") {
            // A node stays in the foreground of its shell.
            self.shell(&format!("({step}) >> started.log 2>&1 &"));
        } else {
            self.shell(step);
        }
    }

    /// Runs a command that these findings quote in their advice or in `explain`. `line` has the quoted
    /// words, with placeholders filled in and prompts answered.
    pub(crate) fn run_quoted(&mut self, findings: &[&Finding], line: &str) -> Output {
        let name = change(line).unwrap();
        let is_kept =
            |word: &str| word.starts_with(char::is_uppercase) || line.split(' ').any(|own| own == word);
        for found in findings {
            let mut quotes = quoted(&found.advice).chain(quoted(found.code.mend()));
            let is_quoted = quotes.any(|quote| {
                change(quote).as_ref() == Some(&name)
                    && quote.trim_start_matches("dynamo-ctl ").split(' ').all(is_kept)
            });
            assert!(is_quoted, "`{line}` is not the advice of {found:?}");
            self.followed.push((found.code, name.clone()));
        }
        self.shell(&format!("dynamo-ctl {line}"))
    }

    /// Runs the `plan commit` that these findings quote, and waits for the operation.
    pub(crate) fn commit(&mut self, findings: &[&Finding]) {
        self.run_quoted(findings, "plan commit --yes");
        self.await_operations();
    }

    pub(crate) fn await_operations(&self) {
        self.until("op list", "all(.items[]; .ended)");
    }

    /// Repeats a command until a jq condition holds for its output.
    pub(crate) fn until(&self, line: &str, condition: &str) {
        let options = ["--until", condition, "--watch=200ms", "--timeout", WAIT_TIMEOUT];
        self.ctl(&line.split(' ').chain(options).collect::<Vec<_>>()).expect_code(0);
    }

    /// Runs a line that must succeed. A node that is only suspected can briefly block a ring change.
    pub(crate) fn shell(&self, line: &str) -> Output {
        let output = once_unblocked(|| self.lab.bash(&format!("{SUDO}\n{line}")));
        assert_eq!(output.code, 0, "{line}: {output:?}");
        output
    }

    /// The JSON output of a command, whatever its exit status.
    pub(crate) fn report(&self, line: &str) -> Value {
        serde_json::from_slice(&self.run(&format!("{line} -o json")).stdout).unwrap_or_default()
    }

    /// The owners that store the latest version of a key. Unlike a read, this repairs nothing.
    pub(crate) fn holders(&self, key: &str) -> Vec<String> {
        let filter = r#".replicas[] | select(.owner and .state == "current" and .stored.type) | .node"#;
        self.ctl(&["inspect", key, "--jq", filter]).text().lines().map(str::to_owned).collect()
    }
}

/// A check for [`Fixture::fix`]: the command exits 0.
pub(crate) fn succeeds(line: &str) -> impl Fn(&Fixture) -> bool + Copy {
    move |fixture| fixture.run(line).code == 0
}

/// A check for [`Fixture::fix`]: the command prints exactly `text`.
pub(crate) fn prints(line: &str, text: &str) -> impl Fn(&Fixture) -> bool + Copy {
    move |fixture| fixture.run(line).text().trim() == text
}
