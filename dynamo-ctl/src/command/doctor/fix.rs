//! `doctor --fix`: runs the steps of a finding after confirmation.

use dynamo_ops::findings::{Check, Diagnosis, Risk, Step};
use tokio::process::Command;

use crate::app::consent::{announce, confirm_or_prompt};
use crate::prelude::*;

#[derive(Debug, Args)]
pub(super) struct FixOptions {
    /// Run the recommended fixes, asking before each one.
    #[arg(long, conflicts_with = "thresholds")]
    pub(super) fix: bool,
    /// With --fix: approve all reversible fixes.
    #[arg(short, long, requires = "fix")]
    yes: bool,
    /// With --fix: approve the fixes for these findings, even if they are irreversible.
    #[arg(long, value_name = "CODE,...", value_delimiter = ',', requires = "fix")]
    confirm: Vec<Check>,
    /// With --fix: how long to wait for each finding to clear.
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = units::duration, requires = "fix")]
    pub(super) wait: Duration,
}

/// The most severe root cause that has fix steps and has not been tried yet.
pub(super) fn next<'a>(findings: &'a [Diagnosis], tried: &[Diagnosis]) -> Option<&'a Diagnosis> {
    let mut fixable = findings.iter().filter(|finding| !finding.is_symptom && !finding.steps.is_empty());
    fixable.find(|finding| !tried.iter().any(|earlier| is_same(earlier, finding)))
}

/// Whether a later finding is the same problem, still unresolved. Without a node, the steps identify the
/// affected key or file.
pub(super) fn is_same(earlier: &Diagnosis, later: &Diagnosis) -> bool {
    !later.is_past()
        && (earlier.code, &earlier.node) == (later.code, &later.node)
        && (earlier.node.is_some() || earlier.steps == later.steps)
}

impl FixOptions {
    /// Runs or shows the steps. Returns false if the user declined, so there is nothing to wait for.
    pub(super) async fn apply(&self, app: &mut App, finding: &Diagnosis) -> Result<bool, Stop> {
        let options = app.cluster_options();
        let ctl = format!("dynamo-ctl{options}");
        let (own, manual): (Vec<&Step>, Vec<_>) =
            finding.steps.iter().partition(|step| finding.risk.is_some() && matches!(step, Step::Ctl(_)));
        app.output.note(&format!("{} [{}]", finding.what, finding.code));
        if let Some(risk) = finding.risk {
            app.check_may_change()?;
            let cluster = Members::find(app).await?.view.name;
            announce(&mut app.output, cluster, &format!("fix {}", finding.code));
            own.iter().for_each(|step| app.output.note(&format!("  will run: {}", step.line(&ctl))));
            let (is_given, words, flag) = match risk {
                Risk::Reversible(words) => (self.yes, words, "--yes".to_owned()),
                Risk::Irreversible(words) => (false, words, format!("--confirm {}", finding.code)),
            };
            app.output.note(&format!("  risk: {words}"));
            if confirm_or_prompt(&mut app.output, is_given || self.confirm.contains(&finding.code), "fix it?")
                .await
                .is_err()
            {
                app.output.note(&format!("  skipped; pass {flag} to approve"));
                return Ok(false);
            }
        }
        for step in own {
            run(&step.line(&format!("\"$0\"{options}"))).await.map_err(|why| {
                Problem::new(Exit::Other, "mend-failed", format!("`{}` failed", step.line(&ctl)))
                    .because(format!("{why}; the remaining steps were not run"))
                    .after_change()
            })?;
        }
        if !manual.is_empty() {
            app.output.note(format!("  manual step: {}", finding.advice).trim_end());
            manual.iter().for_each(|step| app.output.note(&format!("  {}", step.prompted(&ctl))));
        }
        app.output.note("waiting for the finding to clear; Ctrl-C only stops waiting");
        Ok(true)
    }
}

/// Runs a line as it was shown, with this program for `$0`. Standard output stays free for the report.
async fn run(line: &str) -> Result<(), String> {
    let program = std::env::current_exe().map_err(|error| error.to_string())?;
    let result =
        Command::new("/bin/sh").args(["-c", line]).arg(program).stdout(std::io::stderr()).status().await;
    let result = result.map_err(|error| error.to_string())?;
    if result.success() { Ok(()) } else { Err(result.to_string()) }
}
