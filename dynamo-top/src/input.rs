//! The source of node responses and of the current time: a live cluster or a recording.

pub mod demo;
pub mod poller;
pub mod recorder;
pub mod recording;
pub mod replay;

use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::input::poller::{PollTargets, Poller, Response};
use crate::input::replay::{Replay, ReplayError};

/// Where answers come from.
#[derive(Debug)]
pub enum Input {
    /// The nodes.
    Live(Box<Poller>),
    /// A recording.
    Replay(Box<Player>),
}

/// How much of a recording is handed over at once in the beginning, and behind a gap: by then every node has
/// been asked, and the picture shows all that answered.
const FIRST_MS: u64 = 1_000;

/// So long after an answer time goes on without another: whoever asks every second hears of each node within
/// that, if only that it is silent. Where there is more between two answers nobody was asked.
const QUIET_MAX_MS: u64 = 2_500;

/// A recording that is played at its own pace, or faster. Its time never passes an answer that was not handed
/// over yet, and stands while nobody was asked: it would look as if nobody had answered since.
#[derive(Debug)]
pub struct Player {
    replay: Replay,
    began: Instant,
    began_ms: u64,
    speed: f64,
    last_ms: u64,
    over: Option<Instant>,
}

impl Player {
    /// Plays from now on, so many times as fast as it was recorded.
    pub fn new(replay: Replay, speed: f64) -> Self {
        let first_ms = replay.next_ms().unwrap_or(replay.header().began_ms);
        let began_ms = first_ms.saturating_add(FIRST_MS);
        Self { replay, began: Instant::now(), began_ms, speed, last_ms: first_ms, over: None }
    }

    /// Goes on from that moment, Unix milliseconds, if it is still to come; what lies before it is handed
    /// over at once. Where nobody was asked by then it goes on from the next answers.
    pub fn seek(&mut self, to_ms: u64) {
        if let Some(next_ms) = self.replay.next_ms().filter(|_| to_ms > self.now_ms()) {
            let to_ms = if next_ms > to_ms { next_ms.saturating_add(FIRST_MS) } else { to_ms };
            (self.began_ms, self.began) = (to_ms.max(self.due_ms()), Instant::now());
        }
    }

    /// For how long it has been over; `None`: it is not.
    pub fn over_for(&mut self) -> Option<Duration> {
        if self.replay.next_ms().is_some() {
            return None;
        }
        Some(self.over.get_or_insert_with(Instant::now).elapsed())
    }

    /// Plays another recording, or the same again.
    pub fn play(&mut self, replay: Replay) {
        *self = Self::new(replay, self.speed);
    }

    /// The recording.
    pub fn replay(&self) -> &Replay {
        &self.replay
    }

    /// Everything up to that moment, Unix milliseconds, without waiting for it.
    pub fn skip(&mut self, until_ms: u64, mut take: impl FnMut(Response)) {
        while let Some(response) = self.replay.take_until(until_ms) {
            self.last_ms = self.last_ms.max(response.at_ms);
            take(response);
        }
    }

    /// What time it is there, Unix milliseconds. When it is over, its time stands.
    pub fn now_ms(&self) -> u64 {
        let Some(next_ms) = self.replay.next_ms() else { return self.last_ms };
        let end_ms = next_ms.min(self.last_ms.saturating_add(QUIET_MAX_MS));
        self.due_ms().min(end_ms).max(self.last_ms)
    }

    /// Whether there is something to hand over at once.
    fn is_behind(&self) -> bool {
        self.replay.next_ms().is_some_and(|next_ms| next_ms <= self.due_ms())
    }

    /// Up to when everything is to be handed over by now.
    fn due_ms(&self) -> u64 {
        let ran = self.began.elapsed().mul_f64(self.speed);
        self.began_ms.saturating_add(u64::try_from(ran.as_millis()).unwrap_or(u64::MAX))
    }

    async fn next(&mut self) -> Option<Response> {
        let next_ms = self.replay.next_ms()?;
        let after = Duration::from_millis(next_ms.saturating_sub(self.began_ms)).div_f64(self.speed);
        sleep_until(self.began + after).await;
        let response = self.replay.take_until(next_ms);
        self.last_ms = self.last_ms.max(next_ms);
        response
    }
}

impl Input {
    /// Whom to begin with.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        match self {
            Self::Live(poller) => poller.addresses().to_vec(),
            Self::Replay(player) => player.replay.header().addresses.clone(),
        }
    }

    /// What time it is, Unix milliseconds.
    pub fn now_ms(&self) -> u64 {
        match self {
            Self::Live(poller) => poller.now_ms(),
            Self::Replay(player) => player.now_ms(),
        }
    }

    /// Asks everything that is due.
    pub fn ask(&mut self, wanted: &PollTargets) {
        if let Self::Live(poller) = self {
            poller.ask(wanted);
        }
    }

    /// The nodes whose latest samples or status are pending.
    pub fn pending(&self) -> Vec<SocketAddr> {
        match self {
            Self::Live(poller) => poller.pending(),
            Self::Replay(_) => Vec::new(),
        }
    }

    /// Whether a request for history is in flight.
    pub fn is_backfilling(&self) -> bool {
        matches!(self, Self::Live(poller) if poller.is_backfilling())
    }

    /// Whether everybody has said what is newest.
    pub fn is_settled(&self) -> bool {
        match self {
            Self::Live(_) => self.pending().is_empty(),
            Self::Replay(_) => !self.is_behind(),
        }
    }

    /// Whether it is a recording of which more is to be shown already than was handed over.
    pub fn is_behind(&self) -> bool {
        matches!(self, Self::Replay(player) if player.is_behind())
    }

    /// The next answer; `None`: there is none at this time. Cancel safe.
    pub async fn next(&mut self) -> Option<Response> {
        match self {
            Self::Live(poller) => poller.next().await,
            Self::Replay(player) => player.next().await,
        }
    }

    /// What ended it before its time; `None`: nothing.
    pub fn broken(&self) -> Option<&ReplayError> {
        match self {
            Self::Live(_) => None,
            Self::Replay(player) => player.replay.broken(),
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

    /// One node that is asked in these seconds; played so slowly that its time stands.
    fn player(seconds: impl Iterator<Item = u64>) -> Player {
        let from = "127.0.0.1:1".parse().unwrap();
        let mut text = Header::new("prod".into(), 10_000, vec![from]).write() + "\n";
        for second in seconds {
            text += &recording::write(&Response::new(second * 1_000, from, Err("gone".into())));
            text.push('\n');
        }
        Player::new(Replay::read(Path::new("some.jsonl"), Cursor::new(text.into_bytes())).unwrap(), 1e-9)
    }

    /// Takes whatever is due.
    async fn catch_up(player: &mut Player) {
        while player.is_behind() {
            player.next().await;
        }
    }

    #[tokio::test]
    async fn its_time_waits_for_the_answers() {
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
    async fn its_time_stands_while_nobody_was_asked() {
        let mut player = player((10..=100).step_by(15));
        catch_up(&mut player).await;
        player.seek(15_000);
        assert_eq!(player.now_ms(), 12_500);
        catch_up(&mut player).await;
        assert_eq!(player.now_ms(), 26_000, "there is nothing before that");
    }

    #[tokio::test]
    async fn behind_its_end_its_time_stands() {
        let mut player = player(10..=100);
        player.seek(500_000);
        catch_up(&mut player).await;
        assert_eq!(player.now_ms(), 100_000);
        assert!(player.over_for().is_some());
    }
}
