//! Feed: asks every node what is due, and hands over answers as they come, so that a silent node does not hold up the
//! others. A node that still owes an answer is not asked the same again.
//!
//! Samples are followed by cursor: first the last minute of every node, so that something is there at once; then, two pages at a
//! time, what the nodes remember of the time before. Everything else comes seldom: see [`schedule`].

pub mod schedule;
pub mod wall;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::acquaintances::Acquaintances;
use dynamo_client::{ClientError, Observer, Profile, Settings};
use shared::error::Failure;
use shared::wire::Plane;
use shared::wire::control::{Query, Report};
use shared::wire::look::{Look, Seen};
use tokio::task::JoinSet;

pub use schedule::{Schedule, Topic, Wanted};
pub use wall::WallClock;

/// How long an answer is waited for; then the node is as good as silent.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);

/// What one node answered, or why it did not.
#[derive(Debug, Clone, PartialEq)]
pub struct Heard {
    /// When, milliseconds since 1970.
    pub at_ms: u64,
    /// Who.
    pub from: SocketAddr,
    /// What.
    pub answer: Result<Seen, String>,
    /// What came with a status; older nodes send none.
    pub reports: Vec<Report>,
}

impl Heard {
    /// An answer without reports.
    pub fn new(at_ms: u64, from: SocketAddr, answer: Result<Seen, String>) -> Self {
        Self { at_ms, from, answer, reports: Vec::new() }
    }
}

type Answered = (SocketAddr, Topic, Result<Seen, ClientError>, Vec<Report>);

/// Questions under way.
#[derive(Debug)]
pub struct Feed {
    observer: Observer,
    wall: WallClock,
    schedule: Schedule,
    asked: JoinSet<Answered>,
}

impl Feed {
    /// As the profile says. Nobody is dialled yet.
    pub async fn open(profile: &Profile) -> Result<Self, ClientError> {
        let credentials = profile.credentials(Plane::Look)?;
        let mut settings = Settings::default();
        // A node that comes back is to be seen within a second or two.
        settings.link.back_off_max = Duration::from_secs(1);
        let met = Acquaintances::of(credentials.identity().cluster);
        let observer =
            Observer::connect_with(&met.behind(&profile.addresses), &credentials, &settings).await?;
        Ok(Self {
            observer: observer.with_timeout(ANSWER_LIMIT),
            wall: WallClock::new(WallClock::machine_ms()),
            schedule: Schedule::default(),
            asked: JoinSet::new(),
        })
    }

    /// The addresses to begin with.
    pub fn addresses(&self) -> &[SocketAddr] {
        self.observer.addresses()
    }

    /// Milliseconds since 1970, never less than before.
    pub fn now_ms(&self) -> u64 {
        self.wall.now_ms()
    }

    /// Asks everything that is due.
    pub fn ask(&mut self, wanted: &Wanted) {
        self.wall.follow(WallClock::machine_ms());
        let due = self.schedule.due(self.now_ms(), wanted);
        due.into_iter().for_each(|(address, topic, look)| self.spawn(address, topic, look));
    }

    /// Who still owes their newest samples or their status.
    pub fn owing(&self) -> Vec<SocketAddr> {
        let owing: BTreeSet<_> = [Topic::Seconds, Topic::Status]
            .into_iter()
            .flat_map(|topic| self.schedule.owing(topic))
            .collect();
        owing.into_iter().collect()
    }

    /// Whether somebody owes a piece of what happened before.
    pub fn owes_past(&self) -> bool {
        self.schedule.owes_past()
    }

    /// The next answer; `None` when nobody owes one. Safe to give up and to call again.
    pub async fn next(&mut self) -> Option<Heard> {
        loop {
            let Ok((from, topic, answer, reports)) = self.asked.join_next().await? else {
                // A question that broke off is not owed any more; which one it was is not known.
                self.schedule.forget_owed();
                continue;
            };
            let more = self.schedule.answered(from, topic, answer.as_ref().ok());
            if let Some((topic, look)) = more {
                self.spawn(from, topic, look);
            }
            let answer = match answer {
                Ok(seen) => Ok(seen),
                // Whether a node is silent is known by what it is asked most often.
                Err(error) if topic == Topic::Seconds => {
                    Err(error.cause().unwrap_or_else(|| error.to_string()))
                }
                Err(_) => continue,
            };
            return Some(Heard { at_ms: self.now_ms(), from, answer, reports });
        }
    }

    /// Says goodbye to the nodes, so that they need not find out.
    pub async fn close(&mut self) {
        self.asked.abort_all();
        self.observer.close(Duration::from_millis(200)).await;
    }

    fn spawn(&mut self, address: SocketAddr, topic: Topic, look: Look) {
        let observer = self.observer.clone();
        self.asked.spawn(async move {
            let answer = match observer.ask(address, look).await {
                // That it waits is all the status that it has.
                Err(error)
                    if topic == Topic::Status && matches!(error.failure(), Some(Failure::Waiting { .. })) =>
                {
                    observer.ask(address, Look::Whoami).await
                }
                answer => answer,
            };
            let mut reports = Vec::new();
            if matches!(answer, Ok(Seen::Status(_))) {
                reports.extend(observer.query(address, &Query::Background).await);
            }
            (address, topic, answer, reports)
        });
    }
}
