//! The thread that owns the archive. Building a sample or a page takes up to a millisecond, which must not
//! block the runtime.

use std::sync::Arc;
use std::sync::mpsc::{self, Sender};

use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::observed::background::BackgroundStatus;
use dynamo_types::wire::usage::UsageReport;

use super::telemetry::Archive;
use super::telemetry::conditional::{self, Conditional};
use super::telemetry::partitions::Window;
use super::{metrics, process};
use crate::observe::clients::Clients;
use crate::observe::prometheus::Page;

type Job = Box<dyn FnOnce(&mut Observations) + Send>;

/// A handle to the thread, which exits when all are dropped.
#[derive(Debug, Clone)]
pub(crate) struct Archiver(Sender<Job>);

/// The thread's state. The runtime updates it once a second.
pub(crate) struct Observations {
    pub(crate) archive: Archive,
    pub(crate) conditional: Conditional,
    pub(crate) partitions: Window,
    pub(crate) report: NodeReport,
    /// `None` unless the node is a member.
    pub(crate) background: Option<BackgroundStatus>,
    pub(crate) usage: Arc<UsageReport>,
    pub(crate) clients: Arc<Clients>,
}

impl Archiver {
    pub(crate) fn start(archive: Archive, clients: Arc<Clients>) -> std::io::Result<Self> {
        let (conditional, partitions, report, background, usage) = Default::default();
        let mut state = Observations { archive, conditional, partitions, report, background, usage, clients };
        let (sender, jobs) = mpsc::channel::<Job>();
        let work = move || jobs.iter().for_each(|job| job(&mut state));
        std::thread::Builder::new().name("telemetry".into()).spawn(work)?;
        Ok(Self(sender))
    }

    /// Queues a job. If the thread has exited, the job is dropped, which fails any request that it holds.
    pub(crate) fn run(&self, job: impl FnOnce(&mut Observations) + Send + 'static) {
        _ = self.0.send(Box::new(job));
    }
}

impl Observations {
    /// All of the node's metrics.
    pub(super) fn metrics(&mut self) -> String {
        process::measure(&mut self.report);
        let mut page = Page(self.archive.exposition());
        metrics::node(&mut page, &self.report);
        if let Some(status) = &self.background {
            metrics::background(&mut page, status);
        }
        page.0 += &self.clients.metrics();
        page.0 += &conditional::text(&self.conditional.report.total);
        metrics::buckets(&mut page, &self.usage);
        page.0
    }
}
