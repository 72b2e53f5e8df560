//! One finding, and the methods that checks build it with.

use dynamo_types::id::Name;
use dynamo_types::shell::printable;
use dynamo_types::wire::observed::vitals::Machine;

use super::{Check, ClusterSnapshot, Member, Risk, Step};

/// The severity of a finding. The most severe sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Requests fail, or data has too few copies left.
    Critical,
    /// A problem that will cause harm unless an operator acts.
    Warning,
    /// Informational. Reads and writes are not affected.
    Note,
}

/// A finding: a problem or notable condition in the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnosis {
    /// The severity.
    pub severity: Severity,
    /// The kind of finding. Its name is stable, for use in scripts.
    pub code: Check,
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
    /// Whether `what` gives the effect on clients, followed by the cause that a comparison has found.
    pub is_explained: bool,
    /// When the problem began, in Unix milliseconds, if known.
    pub since_ms: Option<u64>,
    /// When the problem ended. `None` while it is active.
    pub until_ms: Option<u64>,
    /// The affected zones.
    pub zones: Vec<String>,
    /// The findings about single nodes, links and partitions that this one replaces.
    pub parts: Vec<Diagnosis>,
    pub(super) relations: Relations,
}

/// What relates a finding to others, so that no rule has to read its text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Relations {
    /// The nodes that it lists as involved.
    pub(super) nodes: Vec<String>,
    /// The only bucket that it affects.
    pub(super) bucket: Option<Name>,
    /// Whether its node is known to be down.
    pub(super) is_down: bool,
    /// Whether it reports only errors that too much load causes.
    pub(super) is_overload: bool,
    /// The evidence that no other finding has. A finding that replaces this one repeats it.
    pub(super) unique_evidence: Vec<String>,
}

impl Diagnosis {
    /// A finding without details.
    pub fn new(severity: Severity, code: Check, what: impl Into<String>, command: impl Into<String>) -> Self {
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
            is_explained: false,
            since_ms: None,
            until_ms: None,
            zones: Vec::new(),
            parts: Vec::new(),
            relations: Relations::default(),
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
        self.relations.is_down && self.node.as_deref() == Some(node)
    }

    /// This finding, followed by its [`parts`](Self::parts).
    pub fn with_parts(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.parts)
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
        snapshot: &ClusterSnapshot,
        node: &Member,
        line: impl FnOnce(&Machine) -> Option<String>,
    ) -> Self {
        let machine = node.background.machine.as_ref();
        self.steps.extend(
            machine.and_then(|machine| Some(Step::at(&snapshot.viewpoint, &machine.host, &line(machine)?))),
        );
        self
    }

    pub(super) fn of(mut self, node: &impl ToString) -> Self {
        self.node = Some(node.to_string());
        self
    }

    pub(crate) fn with_evidence(mut self, evidence: impl Into<String>) -> Self {
        self.evidence.push(printable(&evidence.into()));
        self
    }

    pub(super) fn add_unique_evidence(&mut self, line: &str) {
        self.evidence.push(printable(line));
        self.relations.unique_evidence.push(printable(line));
    }

    pub(super) fn involving(mut self, nodes: impl IntoIterator<Item: ToString>) -> Self {
        self.relations.nodes.extend(nodes.into_iter().map(|node| node.to_string()));
        self
    }

    pub(super) fn in_bucket(mut self, bucket: Option<&Name>) -> Self {
        self.relations.bucket = bucket.cloned();
        self
    }

    pub(super) fn advise(mut self, advice: &'static str) -> Self {
        self.advice = advice;
        self
    }
}
