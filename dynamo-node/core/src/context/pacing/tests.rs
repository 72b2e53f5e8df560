use super::*;
use crate::ids::Ids;

const FAST: Option<u64> = Some(5_000);
const SLOW: Option<u64> = Some(80_000);

/// Runs jobs that always want another page, alongside requests of a given latency.
struct Bench {
    admission: Admission,
    ids: Ids,
    now: Instant,
    jobs: Vec<(Priority, Option<Ticket>)>,
}

impl Bench {
    fn new(node_min_percent: u8, jobs: &[Priority]) -> Self {
        Self {
            admission: Admission::new(node_min_percent),
            ids: Ids::new(1),
            now: Instant::default(),
            jobs: jobs.iter().map(|&priority| (priority, None)).collect(),
        }
    }

    /// Returns each job's records per second, after the share has settled.
    fn rates(&mut self, latency_us: Option<u64>) -> Vec<usize> {
        self.run(6_000, latency_us);
        self.run(1_000, latency_us)
    }

    fn run(&mut self, ms: u64, latency_us: Option<u64>) -> Vec<usize> {
        let mut moved = vec![0; self.jobs.len()];
        for _ in 0..ms {
            self.now = self.now.plus_ms(1);
            latency_us.into_iter().for_each(|us| self.admission.answered(us));
            for (priority, ticket) in self.jobs.iter_mut().filter(|(_, ticket)| ticket.is_none()) {
                self.admission.ask(
                    self.now,
                    *ticket.insert(self.ids.ticket()),
                    StoreQuery::HintedOwners,
                    *priority,
                );
            }
            let mut effects = Effects::default();
            self.admission.admit(self.now, 500, &mut effects);
            for effect in effects.drain() {
                let Effect::Store(ticket, _) = effect else { panic!("{effect:?}") };
                let job = self.jobs.iter().position(|job| job.1 == Some(ticket)).unwrap();
                let records = self.admission.page_records(256);
                self.admission.ended(self.now, ticket);
                self.admission.charge(self.now, records);
                self.jobs[job].1 = None;
                moved[job] += records;
            }
        }
        moved
    }
}

#[test]
fn work_backs_off_to_the_guaranteed_share_and_recovers() {
    let mut bench = Bench::new(1, &[Priority::Redundancy]);
    let idle = bench.rates(None);
    assert_eq!(bench.rates(FAST), idle);
    assert_eq!(bench.rates(SLOW), [5_000]);
    assert_eq!(bench.admission.throttle().limit, Limit::Objective);
    assert_eq!(bench.rates(FAST), idle);
    assert_eq!(bench.admission.throttle().limit, Limit::None);
}

#[test]
fn redundancy_comes_first_and_maintenance_still_advances() {
    let rates = Bench::new(1, &[Priority::Maintenance, Priority::Redundancy]).rates(SLOW);
    assert!(rates[0] > 0 && rates[1] > 10 * rates[0], "{rates:?}");
    assert_eq!(Bench::new(1, &[Priority::Maintenance]).rates(SLOW), [1_000]);
}

#[test]
fn settings_apply_while_a_job_runs() {
    let mut bench = Bench::new(1, &[Priority::Redundancy]);
    let idle = bench.rates(None);
    let mut settings = BackgroundSettings::default();
    settings.latency_objective_ms = 100;
    bench.admission.configure(settings);
    assert_eq!(bench.rates(SLOW), idle);
    settings.max_percent = 50;
    bench.admission.configure(settings);
    assert_eq!(bench.rates(None), [10_000]);
    assert_eq!(bench.admission.throttle().limit, Limit::Maximum);
}

#[test]
fn the_configured_node_minimum_raises_the_share() {
    assert_eq!(Bench::new(50, &[Priority::Maintenance]).rates(SLOW), [10_000]);
    let mut bench = Bench::new(200, &[Priority::Maintenance]);
    assert_eq!(bench.rates(SLOW), bench.rates(None));
}

#[test]
fn a_failed_read_suspends_the_objective_for_a_while() {
    let mut bench = Bench::new(1, &[Priority::Redundancy]);
    let idle = bench.rates(None);
    let throttled = bench.rates(SLOW);
    bench.admission.lift_throttle(bench.now);
    assert_eq!(bench.run(1_000, SLOW), idle);
    assert_eq!(bench.rates(SLOW), throttled);
}
