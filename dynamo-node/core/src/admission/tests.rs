//! Background work beside requests, second by second.

use super::*;
use crate::store::StoreOp;
use crate::time::Timestamp;

const LONGEST_MS: u64 = 500;
const LEAST: u32 = 10;

/// Requests that take long while a page is read, or do not mind; a job that reads page after page.
struct Scene {
    admission: Admission,
    now: Instant,
    tickets: u64,
    pages: u32,
    /// When the wall clock has stopped.
    stopped_at: Option<Instant>,
}

impl Scene {
    fn new() -> Self {
        Self { admission: Admission::new(1), now: Instant(5_000_000), tickets: 0, pages: 0, stopped_at: None }
    }

    fn wall(&self) -> Timestamp {
        Timestamp(self.stopped_at.unwrap_or(self.now).0 / 1_000)
    }

    /// A request begins, and is going to take so long.
    fn answer(&mut self, took_us: u64) {
        self.admission.answered(Took::until(Timestamp(self.wall().0 + took_us / 1_000), took_us));
    }

    fn ask(&mut self) {
        self.tickets += 1;
        self.admission.ask(self.now, Ticket(self.tickets), Query::HintedOwners);
    }

    /// Who is let in now.
    fn admitted(&mut self) -> Vec<Ticket> {
        let mut effects = Effects::default();
        self.admission.admit(Now { monotonic: self.now, wall: self.wall() }, LONGEST_MS, &mut effects);
        let ticket = |effect| match effect {
            Effect::Store(ticket, StoreOp::Query(_)) => ticket,
            other => panic!("{other:?}"),
        };
        effects.drain().map(ticket).collect()
    }

    /// Some seconds of two requests a millisecond, and pages that take two milliseconds each.
    fn pass(&mut self, seconds: u64, disturbed_us: u64) {
        self.pass_with(seconds, |_, is_reading| if is_reading { disturbed_us } else { 1_000 });
    }

    /// Some seconds of requests that take a millisecond, without a job.
    fn rest(&mut self, seconds: u64) {
        self.admission.waiting.clear();
        for _ in 0..seconds * 1_000 {
            self.now = self.now.plus_ms(1);
            self.answer(1_000);
            assert_eq!(self.admitted(), []);
        }
    }

    /// The same as `pass`. `took_us` is told the share, which is none in a lull, and whether a page is being read.
    fn pass_with(&mut self, seconds: u64, took_us: impl Fn(u32, bool) -> u64) {
        let mut reading: Option<(Ticket, Instant)> = None;
        for _ in 0..seconds * 1_000 {
            self.now = self.now.plus_ms(1);
            if let Some((ticket, _)) = reading.take_if(|(_, until)| *until <= self.now) {
                self.admission.ended(self.now, ticket);
                self.pages += 1;
            }
            let share = if self.admission.lull_until.is_some() { 0 } else { self.admission.share };
            (0..2).for_each(|_| self.answer(took_us(share, reading.is_some())));
            if reading.is_none() && self.admission.waiting.is_empty() {
                self.ask();
            }
            for ticket in self.admitted() {
                reading = Some((ticket, self.now.plus_ms(2)));
            }
        }
        if let Some((ticket, _)) = reading {
            self.admission.ended(self.now, ticket);
        }
    }
}

#[test]
fn without_requests_everything_is_let_in_at_once() {
    let mut scene = Scene::new();
    (0..5).for_each(|_| scene.ask());
    assert_eq!(scene.admitted().len(), 5);
    assert_eq!(scene.admission.deadline(LONGEST_MS), None);
}

#[test]
fn a_job_that_disturbs_nobody_gets_most_of_the_time() {
    let mut scene = Scene::new();
    scene.pass(60, 1_000);
    assert_eq!(scene.admission.share, MOST);
}

#[test]
fn a_job_that_slows_requests_down_steps_back_and_ends_all_the_same() {
    let mut scene = Scene::new();
    scene.pass(60, 8_000);
    let share = scene.admission.share;
    assert!(share <= 2 * LEAST, "{share}");
    let before = scene.pages;
    scene.pass(60, 8_000);
    let a_minute = scene.pages - before;
    assert!(a_minute >= 60_000 / u32::try_from(LONGEST_MS).unwrap(), "{a_minute} pages in a minute");
}

#[test]
fn an_operator_can_put_a_job_before_requests() {
    for percent in [30, 90, 100] {
        let mut scene = Scene { admission: Admission::new(percent), ..Scene::new() };
        scene.rest(5);
        scene.pass(20, 8_000);
        assert_eq!(scene.admission.percent(), percent);
    }
}

/// Most of what a page costs comes after it was read: it is sent, merged and synced.
#[test]
fn a_job_that_slows_requests_down_between_its_pages_steps_back_too() {
    let mut scene = Scene::new();
    scene.rest(20);
    scene.pass_with(60, |share, _| 1_000 + u64::from(share) * 8);
    let share = scene.admission.share;
    assert!(share <= 2 * LEAST, "{share}");
    assert!(scene.admission.page_records(256) <= 25);
}

#[test]
fn stalls_that_are_there_anyway_do_not_hide_a_job() {
    let mut scene = Scene::new();
    let requests = std::cell::Cell::new(0);
    let took_us = |usual_us| {
        requests.set(requests.get() + 1);
        if requests.get() % 50 == 0 { 20_000 } else { usual_us }
    };
    for _ in 0..20_000 {
        scene.now = scene.now.plus_ms(1);
        scene.answer(took_us(1_000));
        scene.admitted();
    }
    scene.pass_with(60, |share, _| took_us(1_000 + u64::from(share) * 8));
    assert!(scene.admission.share <= 2 * LEAST, "{}", scene.admission.share);
}

#[test]
fn a_heavy_load_that_is_over_does_not_excuse_a_job() {
    let mut scene = Scene::new();
    for _ in 0..20_000 {
        scene.now = scene.now.plus_ms(1);
        (0..10).for_each(|_| scene.answer(50_000));
        scene.admitted();
    }
    scene.rest(1);
    scene.pass_with(10, |share, _| 1_000 + u64::from(share) * 8);
    assert!(scene.admission.share <= 2 * LEAST, "{}", scene.admission.share);
}

#[test]
fn a_disk_that_was_slow_before_a_job_began_does_not_excuse_it() {
    let mut scene = Scene::new();
    for _ in 0..20_000 {
        scene.now = scene.now.plus_ms(1);
        scene.answer(20_000);
        scene.admitted();
    }
    scene.pass_with(20, |share, _| 1_000 + u64::from(share) * 8);
    assert!(scene.admission.share <= 3 * LEAST, "{}", scene.admission.share);
}

#[test]
fn a_job_is_not_held_back_for_good_by_requests_that_became_slower_without_it() {
    let mut scene = Scene::new();
    scene.rest(20);
    scene.pass_with(60, |_, _| 5_000);
    assert_eq!(scene.admission.share, MOST);
}

#[test]
fn a_job_begins_with_short_pages_beside_requests_and_with_whole_ones_alone() {
    let mut scene = Scene::new();
    assert_eq!(scene.admission.page_records(256), 256);
    scene.rest(30);
    scene.ask();
    assert_eq!(scene.admitted().len(), 1);
    assert_eq!((scene.admission.percent(), scene.admission.page_records(256)), (2, 8));
}

#[test]
fn a_job_steps_back_as_soon_as_requests_come() {
    let mut scene = Scene::new();
    scene.ask();
    assert_eq!((scene.admitted().len(), scene.admission.percent()), (1, 100));
    (0..REQUESTS_MIN).for_each(|_| scene.answer(1_000));
    scene.ask();
    assert_eq!((scene.admitted().len(), scene.admission.percent()), (0, 2));
}

#[test]
fn what_one_job_is_charged_during_the_turn_of_another_is_waited_for() {
    let mut scene = Scene::new();
    scene.rest(7);
    scene.ask();
    let turn = scene.admitted()[0];
    scene.admission.charge(scene.now, 10);
    scene.admission.ended(scene.now, turn);
    scene.ask();
    assert_eq!(
        scene.admission.deadline(LONGEST_MS),
        Some(scene.now.plus_ms(39)),
        "1 ms in 50, less the lulls"
    );
}

#[test]
fn a_job_has_all_the_time_soon_after_a_heavy_load_has_ended() {
    let mut scene = Scene::new();
    scene.pass(30, 8_000);
    let percents = [(); 7].map(|()| {
        scene.now = scene.now.plus_ms(1_000);
        scene.admitted();
        scene.admission.percent()
    });
    assert!(percents[3] < 10 && percents[6] == 100, "{percents:?}");
}

#[test]
fn a_hurry_ends_by_itself() {
    let mut scene = Scene::new();
    scene.pass(30, 8_000);
    scene.admission.hurry(scene.now);
    assert_eq!(scene.admission.page_records(256), 256);
    scene.pass(3, 8_000);
    assert_eq!(scene.admission.page_records(256), 8);
}

#[test]
fn whoever_waits_gets_a_turn_before_long() {
    let mut scene = Scene::new();
    scene.pass(30, 8_000);
    scene.admission.waiting.clear();
    (0..3).for_each(|_| scene.ask());
    let first = scene.admission.deadline(LONGEST_MS).expect("somebody waits");
    assert!(first <= scene.now.plus_ms(LONGEST_MS));
    scene.now = scene.now.plus_ms(LONGEST_MS);
    assert_eq!(scene.admitted().len(), 3);
}

/// The share after a minute of requests that take so long outside of lulls, beside merges or not.
fn share_without_pages(is_merging: bool, took_us: u64) -> u32 {
    let mut scene = Scene::new();
    scene.admission.note_merging(is_merging);
    for _ in 0..60_000 {
        scene.now = scene.now.plus_ms(1);
        scene.admitted();
        let took_us = if scene.admission.lull_until.is_some() { 1_000 } else { took_us };
        (0..2).for_each(|_| scene.answer(took_us));
    }
    scene.admission.share
}

#[test]
fn merges_get_the_share_that_requests_bear_and_begin_with_little() {
    assert_eq!(share_without_pages(true, 8_000), LEAST);
    assert_eq!(share_without_pages(true, 1_000), MOST);
    assert_eq!(share_without_pages(false, 1_000), FIRST);
}

#[test]
fn a_machine_whose_speed_changes_all_the_time_neither_holds_a_job_back_nor_excuses_it() {
    let share_if_it_costs = |percent_a_share: u64| {
        let mut scene = Scene::new();
        scene.rest(5);
        for turn in 0..30 {
            let usual_us = [1_000, 9_000, 2_000, 30_000][turn % 4];
            scene.pass_with(7, |share, _| usual_us + usual_us * u64::from(share) * percent_a_share / 100);
        }
        scene.admission.share
    };
    assert!(share_if_it_costs(0) >= MOST / 2, "{}", share_if_it_costs(0));
    assert!(share_if_it_costs(2) <= 3 * LEAST, "{}", share_if_it_costs(2));
}

#[test]
fn no_page_is_read_in_a_lull_and_the_job_has_its_share_all_the_same() {
    let mut scene = Scene { admission: Admission::new(10), ..Scene::new() };
    scene.rest(5);
    let reads_in_lulls = std::cell::Cell::new(0);
    scene.pass_with(123, |share, is_reading| {
        reads_in_lulls.set(reads_in_lulls.get() + u32::from(share == 0 && is_reading));
        if share == 0 { 1_000 } else { 8_000 }
    });
    assert!(reads_in_lulls.get() <= 2 * 100, "only the end of a page in each: {reads_in_lulls:?}");
    assert!((5_900..=6_400).contains(&scene.pages), "a tenth of the time is 6,150 pages: {}", scene.pages);
}

#[test]
fn a_wall_clock_that_stands_still_in_a_lull_does_not_stop_a_job() {
    let mut scene = Scene::new();
    scene.rest(5);
    scene.stopped_at = Some(Instant(lull::EVERY_MS * 1_000));
    scene.pass(30, 1_000);
    assert!(scene.pages >= 30, "{}", scene.pages);
}
