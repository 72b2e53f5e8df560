//! The source of node responses and of the current time: a live cluster or a recording.

pub mod demo;
pub(crate) mod migration;
pub mod poller;
pub mod recorder;
pub mod recording;
pub mod replay;

use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::input::poller::{PollTargets, Poller, Response};
use crate::input::replay::{Replay, ReplayError};

/// The source of responses.
#[derive(Debug)]
pub enum Input {
    Live(Box<Poller>),
    Replay(Box<Player>),
}

/// Recorded time that is delivered immediately at the start and after a gap. It covers one poll of every
/// node, so the first frame is complete.
const PRELOAD_MS: u64 = 1_000;

/// How far replay time may advance past the last response. Polling yields a response or error for each node
/// within this time, so a longer gap means that polling had stopped.
const GAP_MAX_MS: u64 = 2_500;

/// Paces a replay. Its clock never passes an undelivered response and pauses during gaps in polling, because
/// nodes would otherwise appear unresponsive.
#[derive(Debug)]
pub struct Player {
    replay: Replay,
    started: Instant,
    began_ms: u64,
    speed: f64,
    last_ms: u64,
    ended: Option<Instant>,
}

impl Player {
    /// Starts playback with the given speed multiplier.
    pub fn new(replay: Replay, speed: f64) -> Self {
        let first_ms = replay.next_ms().unwrap_or(replay.header().began_ms);
        let began_ms = first_ms.saturating_add(PRELOAD_MS);
        Self { replay, started: Instant::now(), began_ms, speed, last_ms: first_ms, ended: None }
    }

    /// Seeks forward to a Unix time, making all earlier responses due. A target within a gap moves to the
    /// next poll. A target in the past is ignored.
    pub fn seek(&mut self, to_ms: u64) {
        if let Some(next_ms) = self.replay.next_ms()
            && to_ms > self.now_ms()
        {
            let to_ms = if next_ms > to_ms { next_ms.saturating_add(PRELOAD_MS) } else { to_ms };
            self.began_ms = to_ms.max(self.due_ms());
            self.started = Instant::now();
        }
    }

    /// The time since playback ended, or `None` while it runs.
    pub fn since_end(&mut self) -> Option<Duration> {
        if self.replay.next_ms().is_some() {
            return None;
        }
        Some(self.ended.get_or_insert_with(Instant::now).elapsed())
    }

    /// Restarts playback with `replay`, at the same speed.
    pub fn play(&mut self, replay: Replay) {
        *self = Self::new(replay, self.speed);
    }

    pub fn replay(&self) -> &Replay {
        &self.replay
    }

    /// Delivers all responses up to a Unix time without waiting.
    pub fn skip(&mut self, until_ms: u64, mut take: impl FnMut(Response)) {
        while let Some(response) = self.replay.take_until(until_ms) {
            self.last_ms = self.last_ms.max(response.at_ms);
            take(response);
        }
    }

    /// The playback position as Unix time. It stops at the end of the recording.
    pub fn now_ms(&self) -> u64 {
        let Some(next_ms) = self.replay.next_ms() else { return self.last_ms };
        let end_ms = next_ms.min(self.last_ms.saturating_add(GAP_MAX_MS));
        self.due_ms().min(end_ms).max(self.last_ms)
    }

    /// Whether a response is already due.
    fn is_behind(&self) -> bool {
        self.replay.next_ms().is_some_and(|next_ms| next_ms <= self.due_ms())
    }

    /// The recorded time up to which responses are due.
    fn due_ms(&self) -> u64 {
        let elapsed = self.started.elapsed().mul_f64(self.speed);
        self.began_ms.saturating_add(u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX))
    }

    async fn next(&mut self) -> Option<Response> {
        let next_ms = self.replay.next_ms()?;
        let after = Duration::from_millis(next_ms.saturating_sub(self.began_ms)).div_f64(self.speed);
        sleep_until(self.started + after).await;
        let response = self.replay.take_until(next_ms);
        self.last_ms = self.last_ms.max(next_ms);
        response
    }
}

impl Input {
    /// The seed addresses.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        match self {
            Self::Live(poller) => poller.nodes.observer.addresses().to_vec(),
            Self::Replay(player) => player.replay.header().addresses.clone(),
        }
    }

    /// The current Unix time, real or replayed.
    pub fn now_ms(&self) -> u64 {
        match self {
            Self::Live(poller) => poller.now_ms(),
            Self::Replay(player) => player.now_ms(),
        }
    }

    /// Sends the requests that are due.
    pub fn send_due(&mut self, targets: &PollTargets<'_>) {
        if let Self::Live(poller) = self {
            poller.send_due(targets);
        }
    }

    /// Sends only the requests for details that are due.
    pub fn poll_details(&mut self, targets: &PollTargets<'_>) {
        if let Self::Live(poller) = self {
            poller.poll_details(targets);
        }
    }

    /// The nodes whose latest samples or status are pending.
    pub fn pending(&self) -> Vec<SocketAddr> {
        match self {
            Self::Live(poller) => poller.nodes.pending().into_iter().collect(),
            Self::Replay(_) => Vec::new(),
        }
    }

    /// Whether a request for history is in flight.
    pub fn is_backfilling(&self) -> bool {
        matches!(self, Self::Live(poller) if poller.nodes.is_backfilling())
    }

    /// Whether the latest data of every node has been delivered.
    pub fn is_settled(&self) -> bool {
        match self {
            Self::Live(_) => self.pending().is_empty(),
            Self::Replay(_) => !self.is_behind(),
        }
    }

    /// Whether a replay has overdue responses.
    pub fn is_behind(&self) -> bool {
        matches!(self, Self::Replay(player) if player.is_behind())
    }

    /// The next response, or `None` if none is pending. Cancel safe.
    pub async fn next(&mut self) -> Option<Response> {
        match self {
            Self::Live(poller) => poller.next().await,
            Self::Replay(player) => player.next().await,
        }
    }

    /// The error that ended a replay early, if any.
    pub fn failure(&self) -> Option<&ReplayError> {
        match self {
            Self::Live(_) => None,
            Self::Replay(player) => player.replay.failure(),
        }
    }

    /// Closes the connections.
    pub async fn close(&mut self) {
        if let Self::Live(poller) = self {
            poller.close().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;
    use std::path::Path;

    use super::*;
    use crate::input::recording::{self, Header};

    /// Replays one node polled at the given seconds, so slowly that the clock is effectively paused.
    fn player(seconds: impl Iterator<Item = u64>) -> Player {
        let from = "127.0.0.1:1".parse().unwrap();
        let mut text = Header::new("prod".into(), 10_000, vec![from]).write() + "\n";
        for second in seconds {
            text += &recording::write(&Response::new(second * 1_000, from, Err("gone".into())));
            text.push('\n');
        }
        Player::new(Replay::read(Path::new("some.jsonl"), Cursor::new(text.into_bytes())).unwrap(), 1e-9)
    }

    /// Consumes all due responses.
    async fn catch_up(player: &mut Player) {
        while player.is_behind() {
            player.next().await;
        }
    }

    #[tokio::test]
    async fn clock_never_passes_undelivered_responses() {
        let mut player = player(10..=100);
        assert_eq!(player.now_ms(), 10_000);
        catch_up(&mut player).await;
        assert_eq!(player.now_ms(), 11_000, "the first second is there at once");

        player.seek(41_500);
        assert_eq!(player.now_ms(), 12_000, "of what comes then nothing was heard yet");
        catch_up(&mut player).await;
        assert_eq!(player.now_ms(), 41_500);
        player.seek(20_000);
        assert_eq!(player.now_ms(), 41_500, "what is over does not come again");
    }

    #[tokio::test]
    async fn clock_pauses_during_polling_gaps() {
        let mut player = player((10..=100).step_by(15));
        catch_up(&mut player).await;
        player.seek(15_000);
        assert_eq!(player.now_ms(), 12_500);
        catch_up(&mut player).await;
        assert_eq!(player.now_ms(), 26_000, "there is nothing before that");
    }

    #[tokio::test]
    async fn clock_stops_at_end_of_recording() {
        let mut player = player(10..=100);
        player.seek(500_000);
        catch_up(&mut player).await;
        assert_eq!(player.now_ms(), 100_000);
        assert!(player.since_end().is_some());
    }
}
