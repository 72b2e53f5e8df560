//! The thread that owns the archive. Building a sample or a page takes up to a millisecond, which must not
//! block the runtime.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender};

use dynamo_core::time::Instant;
use dynamo_transport::Responder;
use shared::wire::background::BackgroundStatus;
use shared::wire::look::{LookResult, Seen};
use shared::wire::node::NodeReport;
use shared::wire::telemetry::Since;
use shared::wire::usage::UsageReport;
use tokio::sync::oneshot;

use crate::inbox::answer;

use super::archive::Archive;
use super::exposition;
use super::recorder::Second;
use super::state::{Observed, resident_bytes};

/// Feeds the archive thread, which exits when this and all handles are dropped.
#[derive(Debug)]
pub(crate) struct Archiver(Sender<ArchiveInput>);

/// A message to the archive thread.
pub(crate) enum ArchiveInput {
    /// The measurements of a completed second.
    Over(Box<Second>),
    /// The gauges at the end of that second.
    Stands(Instant, Option<Box<Observed>>),
    /// The latest progress of background work, which only metrics show.
    Background(Option<BackgroundStatus>),
    /// The latest report, for metrics.
    Node(Box<NodeReport>),
    /// The source of the client metrics.
    Clients(Arc<crate::clients::Clients>),
    /// The latest bucket usage, for metrics.
    Usage(Arc<UsageReport>),
    /// A request for a page of samples.
    Asked(Since, Responder),
    /// A request for the Prometheus metrics.
    Exposed(oneshot::Sender<String>),
}

/// A handle for querying the archive thread.
#[derive(Debug, Clone)]
pub(crate) struct ArchiveHandle(Sender<ArchiveInput>);

impl ArchiveHandle {
    /// Sends a request and awaits the response. Returns `None` if the thread has exited.
    pub(crate) async fn ask<T>(
        &self,
        question: impl FnOnce(oneshot::Sender<T>) -> ArchiveInput,
    ) -> Option<T> {
        let (answer, answered) = oneshot::channel();
        self.0.send(question(answer)).ok()?;
        answered.await.ok()
    }
}

impl Archiver {
    /// Spawns the archive thread.
    pub(crate) fn start(archive: Archive) -> std::io::Result<Self> {
        let (tell, told) = mpsc::channel();
        std::thread::Builder::new().name("telemetry".into()).spawn(move || keep(archive, &told))?;
        Ok(Self(tell))
    }

    /// Submits a completed second.
    pub(crate) fn add(&self, second: Second) {
        self.tell(ArchiveInput::Over(Box::new(second)));
    }

    /// Submits the gauges at the end of the last second, or `None` if they are unavailable.
    pub(crate) fn complete(&self, now: Instant, observed: Option<Observed>) {
        self.tell(ArchiveInput::Stands(now, observed.map(Box::new)));
    }

    pub(crate) fn set_background(&self, status: Option<BackgroundStatus>) {
        self.tell(ArchiveInput::Background(status));
    }

    pub(crate) fn set_usage(&self, report: Arc<UsageReport>) {
        self.tell(ArchiveInput::Usage(report));
    }

    pub(crate) fn set_clients(&self, clients: Arc<crate::clients::Clients>) {
        self.tell(ArchiveInput::Clients(clients));
    }

    pub(crate) fn set_node(&self, report: Box<NodeReport>) {
        self.tell(ArchiveInput::Node(report));
    }

    /// Queues a telemetry request, to which the archive thread responds.
    pub(crate) fn answer(&self, since: Since, responder: Responder) {
        self.tell(ArchiveInput::Asked(since, responder));
    }

    pub(crate) fn handle(&self) -> ArchiveHandle {
        ArchiveHandle(self.0.clone())
    }

    fn tell(&self, told: ArchiveInput) {
        // If the thread has exited, dropping the responder fails the request.
        _ = self.0.send(told);
    }
}

fn keep(mut archive: Archive, told: &Receiver<ArchiveInput>) {
    let mut background = None;
    let mut conditional = shared::wire::conditional::ConditionalStats::default();
    let mut usage = Arc::default();
    let mut clients = None;
    let mut node = Box::default();
    for told in told {
        match told {
            ArchiveInput::Background(status) => background = status,
            ArchiveInput::Node(report) => node = report,
            ArchiveInput::Clients(source) => clients = Some(source),
            ArchiveInput::Usage(report) => usage = report,
            ArchiveInput::Over(second) => {
                conditional.absorb(&second.conditional);
                archive.add(*second);
            }
            // The requester may have disconnected.
            ArchiveInput::Exposed(answer) => {
                let more = background.as_ref().map(exposition::background).unwrap_or_default()
                    + &clients.as_deref().map(crate::clients::Clients::metrics).unwrap_or_default()
                    + &super::conditional::text(&conditional)
                    + &crate::usage::metrics::text(&usage);
                drop(answer.send(archive.exposition() + &crate::info::metrics::text(&mut node) + &more));
            }
            ArchiveInput::Stands(now, observed) => {
                let observed =
                    observed.map(|observed| Observed { resident_bytes: resident_bytes(), ..*observed });
                archive.complete(now, observed);
            }
            ArchiveInput::Asked(since, responder) => {
                let seen = Seen::Telemetry(Box::new(archive.page(since)));
                answer(responder, &LookResult::Ok(seen));
            }
        }
    }
}
