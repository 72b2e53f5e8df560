//! One finding, and the methods that checks build it with.

use shared::wire::vitals::Machine;

use super::{Check, Code, Facts, NodeFacts, Risk, Severity, Step};
use crate::shell::printable;

macro_rules! finding_struct {
    ($(#[$attribute:meta])* $type:ident, $code:ident $(, $(#[$doc:meta])* $field:ident: $of:ty)*) => {
        $(#[$attribute])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $type {
            /// How bad.
            pub severity: Severity,
            /// What kind of finding; its name is stable, for scripts.
            pub code: $code,
            /// The node that it is about.
            pub node: Option<String>,
            /// What, in one line.
            pub what: String,
            /// What shows it, line by line.
            pub evidence: Vec<String>,
            /// What to do, in words; empty: the command says it.
            pub advice: &'static str,
            /// The `dynamo-ctl` command that fixes it, or that shows what has to be known first; without the program's name.
            pub command: String,
            /// What fixes it, in order. Empty: nothing can be typed that does, and `command` shows more.
            pub steps: Vec<Step>,
            /// What the steps risk. `None`: no tool runs them.
            pub risk: Option<Risk>,
            /// Whether it follows from the nearest finding before it that is no symptom.
            pub is_symptom: bool,
            /// When it began, where that is known, in milliseconds since 1970.
            pub since_ms: Option<u64>,
            /// When it ended; `None` while it lasts.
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

            /// Whether it is over.
            pub fn is_past(&self) -> bool {
                self.until_ms.is_some()
            }

            /// The commands to show: the steps that fix it, else the one that tells more.
            pub fn commands(&self) -> Vec<Step> {
                if self.steps.is_empty() { vec![Step::Ctl(self.command.clone())] } else { self.steps.clone() }
            }

            /// Whether it says that this node is down, and not merely that it has not answered.
            pub fn calls_down(&self, node: &str) -> bool {
                self.code == $code::Down
                    && self.what.strip_prefix(node).is_some_and(|rest| rest.starts_with(" is down"))
            }
        }
    };
}

finding_struct! {
    /// Something that an operator should know.
    #[non_exhaustive]
    Diagnosis, Check,
    /// The zones that it is about.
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

    pub(super) fn shown_by_all(self, evidence: impl IntoIterator<Item = String>) -> Self {
        evidence.into_iter().fold(self, Self::shown_by)
    }

    pub(super) fn since(self, since_ms: Option<u64>) -> Self {
        Self { since_ms, ..self }
    }

    /// Its command fixes it.
    pub(super) fn mends(mut self, risk: Risk) -> Self {
        self.steps.push(Step::Ctl(self.command.clone()));
        Self { risk: Some(risk), ..self }
    }

    /// Adds a line to type at a node's machine, if that is known.
    pub(super) fn at_machine(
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

    pub(super) fn shown_by(mut self, evidence: impl Into<String>) -> Self {
        self.evidence.push(printable(&evidence.into()));
        self
    }

    pub(super) fn advise(mut self, advice: &'static str) -> Self {
        self.advice = advice;
        self
    }
}
