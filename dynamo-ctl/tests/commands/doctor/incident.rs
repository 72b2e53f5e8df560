//! Checks that `doctor` and `dynamo-top --batch` both name an incident first.

use dynamo_ops::findings::Check;
use dynamo_testkit::{await_until, wait::TIMEOUT};
use serde_json::Value;

use super::fixture::{Finding, Fixture, append};

/// A busy test machine is not the incident, and one incident's errors should clear before the next.
pub(super) const THRESHOLDS: &str =
    "[thresholds]\nlate = \"1h\"\nobjective = \"1h\"\nslow-least = \"1h\"\nerrors-quiet = \"8s\"\n";

impl Fixture {
    pub(crate) fn for_incidents(thresholds: &str) -> Self {
        let fixture = Self::new("16", "");
        append(&fixture.lab.config_home().join("dynamo/config.toml"), &format!("{THRESHOLDS}{thresholds}"));
        fixture
    }

    /// Repeats `act` until each tool has had `words` in its first finding, and the finding could raise an alert.
    pub(crate) fn first(&mut self, code: Check, words: &str, mut act: impl FnMut(&Self)) -> Finding {
        let mut until = |line: &str, is_named: &dyn Fn(&str) -> bool| {
            let mut text = String::new();
            let is_found = await_until(2 * TIMEOUT, || {
                act(self);
                text = self.lab.bash(line).text().into();
                is_named(&text)
            });
            assert!(is_found, "`{line}` does not lead with {code}, \"{words}\":\n{text}");
            text
        };
        let json = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
        let report = until("dynamo-ctl doctor -o json", &|text| {
            let first = &json(text)["items"][0];
            first["code"] == code.as_str()
                && first["severity"] != "note"
                && first["what"].as_str().unwrap().contains(words)
        });
        // Findings follow the heading.
        until("dynamo-top --batch -n 1", &|text| {
            text.lines().nth(1).is_some_and(|line| line.contains(words))
        });
        until("dynamo-ctl metrics", &|text| {
            let alerts =
                |line: &str| line.contains("symptom=\"false\"") && !line.contains("severity=\"note\"");
            text.lines().any(|line| line.contains(&format!("code=\"{code}\"")) && alerts(line))
        });
        self.record(code, None, &json(&report))
    }

    /// Runs the command of a finding, which must print `words`.
    pub(crate) fn follow(&self, found: &Finding, words: &str) {
        let prints = || self.run(&found.command).text().contains(words);
        assert!(await_until(TIMEOUT, prints), "{found:?}: {:?}", self.run(&found.command));
    }
}
