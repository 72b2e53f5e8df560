//! One finding, and the methods that checks build it with.

use shared::wire::vitals::Machine;

use super::{Check, Code, Facts, NodeFacts, Risk, Severity, Step};
use crate::shell::printable;

macro_rules! finding_struct {
    ($(#[$attribute:meta])* $type:ident, $code:ident $(, $(#[$doc:meta])* $field:ident: $of:ty)*) => {
        $(#[$attribute])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $type {
            /// The severity.
            pub severity: Severity,
            /// The kind of finding. Its name is stable, for use in scripts.
            pub code: $code,
            /// The affected node, if the finding is about a single node.
            pub node: Option<String>,
            /// A one-line summary.
            pub what: String,
            /// Lines of supporting evidence.
            pub evidence: Vec<String>,
            /// The recommended action. Empty if the command needs no explanation.
            pub advice: &'static str,
            /// The arguments of the `dynamo-ctl` command that fixes or investigates the problem.
            pub command: String,
            /// The commands that fix the problem, in order. If there are none, `command` shows more detail.
            pub steps: Vec<Step>,
            /// The risk of running the steps. `None` if they must not be run automatically.
            pub risk: Option<Risk>,
            /// Whether this is a consequence of the closest preceding finding that is not a symptom.
            pub is_symptom: bool,
            /// When the problem began, in Unix milliseconds, if known.
            pub since_ms: Option<u64>,
            /// When the problem ended. `None` while it is active.
            pub until_ms: Option<u64>,
            $($(#[$doc])* pub $field: $of,)*
        }

        impl $type {
            /// A finding without details.
            pub fn new(severity: Severity, code: $code, what: impl Into<String>, command: impl Into<String>) -> Self {
                Self {
                    severity,
                    code,
                    node: None,
                    what: printable(&what.into()),
                    evidence: Vec::new(),
                    advice: "",
                    command: printable(&command.into()),
                    steps: Vec::new(),
                    risk: None,
                    is_symptom: false,
                    since_ms: None,
                    until_ms: None,
                    $($field: <$of>::default(),)*
                }
            }

            /// Whether the problem is resolved.
            pub fn is_past(&self) -> bool {
                self.until_ms.is_some()
            }

            /// The commands to display: `steps`, or `command` if there are none.
            pub fn commands(&self) -> Vec<Step> {
                if self.steps.is_empty() { vec![Step::Ctl(self.command.clone())] } else { self.steps.clone() }
            }

            /// Whether this finding reports `node` as down, rather than just unresponsive.
            pub fn calls_down(&self, node: &str) -> bool {
                self.code == $code::Down
                    && self.what.strip_prefix(node).is_some_and(|rest| rest.starts_with(" is down"))
            }
        }
    };
}

finding_struct! {
    /// A finding: a problem or notable condition in the cluster.
    #[non_exhaustive]
    Diagnosis, Check,
    /// The affected zones.
    zones: Vec<String>,
    /// The findings about single nodes, links and partitions that a finding about zones replaces.
    parts: Vec<Diagnosis>
}

finding_struct! {
    /// A [`Diagnosis`] of a kind that release 0.2 had.
    Finding, Code
}

impl Diagnosis {
    /// This finding, followed by its [`parts`](Self::parts).
    pub fn with_parts(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.parts)
    }

    /// `None` if it has no [`Code`].
    pub(super) fn frozen(&self) -> Option<Finding> {
        let code = *Code::ALL.iter().find(|code| code.as_str() == self.code.as_str())?;
        let Self {
            severity,
            node,
            what,
            evidence,
            advice,
            command,
            steps,
            risk,
            is_symptom,
            since_ms,
            until_ms,
            ..
        } = self.clone();
        Some(Finding {
            severity,
            code,
            node,
            what,
            evidence,
            advice,
            command,
            steps,
            risk,
            is_symptom,
            since_ms,
            until_ms,
        })
    }

    pub(super) fn with_all_evidence(self, evidence: impl IntoIterator<Item = String>) -> Self {
        evidence.into_iter().fold(self, Self::with_evidence)
    }

    pub(super) fn since(self, since_ms: Option<u64>) -> Self {
        Self { since_ms, ..self }
    }

    /// Adds the finding's command as a step that fixes it.
    pub(super) fn with_fix(mut self, risk: Risk) -> Self {
        self.steps.push(Step::Ctl(self.command.clone()));
        Self { risk: Some(risk), ..self }
    }

    /// Adds a shell command to run on the node's host, if the host is known.
    pub(super) fn with_host_command(
        mut self,
        facts: &Facts,
        node: &NodeFacts,
        line: impl FnOnce(&Machine) -> Option<String>,
    ) -> Self {
        let machine = node.background.machine.as_ref();
        self.steps.extend(
            machine.and_then(|machine| Some(Step::at(&facts.viewpoint, &machine.host, &line(machine)?))),
        );
        self
    }

    pub(super) fn of(mut self, node: &impl ToString) -> Self {
        self.node = Some(node.to_string());
        self
    }

    pub(super) fn with_evidence(mut self, evidence: impl Into<String>) -> Self {
        self.evidence.push(printable(&evidence.into()));
        self
    }

    pub(super) fn advise(mut self, advice: &'static str) -> Self {
        self.advice = advice;
        self
    }
}
