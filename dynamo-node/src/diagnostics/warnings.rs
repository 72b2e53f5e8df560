//! Counts the warnings and errors that the process logs, so that `doctor` can report those that keep repeating.
//!
//! Every event counts, unless its `name:` is one of the constants here.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::fmt::{Debug, Write};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant};

use dynamo_types::wire::observed::checkup::RepeatedWarning;
use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use crate::clocks::wall;

/// Names an event whose cause has a finding of its own.
pub(crate) const HAS_FINDING: &str = "has-finding";

/// Names an event that needs no credentials to cause. It never fails a health check.
pub(crate) const EXTERNAL: &str = "external";

/// The warnings of this process.
pub(crate) static LOGGED: LazyLock<Warnings> = LazyLock::new(Warnings::default);

const KINDS_MAX: usize = 64;
const TEXT_BYTES_MAX: usize = 512;

/// A message repeats once it has this many bursts.
const BURSTS: usize = 5;
const BURST: Duration = Duration::from_secs(1);

/// The bounds of the silence after which a message is forgotten.
const SILENCE_MIN: Duration = Duration::from_mins(1);
const SILENCE_MAX: Duration = Duration::from_hours(2);

thread_local! {
    static IS_MUTED: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work` without logging, for checks that must leave no trace.
pub(crate) fn muted<T>(work: impl FnOnce() -> T) -> T {
    IS_MUTED.set(true);
    let result = work();
    IS_MUTED.set(false);
    result
}

/// A logging layer. Clones share their table.
#[derive(Debug, Clone, Default)]
pub(crate) struct Warnings(Arc<Mutex<BTreeMap<String, Series>>>);

#[derive(Debug)]
struct Series {
    latest: RepeatedWarning,
    /// When the last few bursts began.
    bursts: VecDeque<Instant>,
    last: Instant,
}

impl Series {
    /// The median time between bursts, if there are enough.
    fn interval(&self) -> Option<Duration> {
        if self.bursts.len() != BURSTS {
            return None;
        }
        let pairs = self.bursts.iter().zip(self.bursts.iter().skip(1));
        let mut gaps: Vec<_> = pairs.map(|(earlier, later)| *later - *earlier).collect();
        gaps.sort_unstable();
        gaps.get(gaps.len() / 2).copied()
    }

    fn is_over(&self, now: Instant) -> bool {
        now - self.last > self.interval().map_or(SILENCE_MAX, |gap| (gap * 4).clamp(SILENCE_MIN, SILENCE_MAX))
    }
}

impl Warnings {
    pub(crate) fn repeated(&self, now: Instant) -> Vec<RepeatedWarning> {
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let describe = |series: &Series| {
            let interval_ms = ms(series.interval()?);
            let quiet_ms = ms(now - series.last);
            Some(RepeatedWarning { quiet_ms, interval_ms, ..series.latest.clone() })
        };
        all.values().filter(|series| !series.is_over(now)).filter_map(describe).collect()
    }

    fn record(&self, now: Instant, warning: RepeatedWarning) {
        // Numbers, ids and addresses differ between repeats.
        let words = warning.message.split_inclusive(' ');
        let kind: String = words.filter(|word| !word.contains(char::is_numeric)).collect();
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut series = all.remove(&kind).filter(|series| !series.is_over(now)).unwrap_or_else(|| Series {
            latest: RepeatedWarning { first_ms: wall().0, ..RepeatedWarning::default() },
            bursts: [now].into(),
            last: now,
        });
        let count = series.latest.count + 1;
        let first_ms = series.latest.first_ms;
        series.latest = RepeatedWarning { count, first_ms, ..warning };
        series.last = now;
        if series.bursts.back().is_some_and(|began| now - *began >= BURST) {
            series.bursts.push_back(now);
        }
        if series.bursts.len() > BURSTS {
            series.bursts.pop_front();
        }
        if all.len() >= KINDS_MAX {
            // Messages that never repeat must not displace those that do.
            let worth = |it: &Series| (!it.is_over(now), !it.latest.is_external, it.bursts.len(), it.last);
            let least = all.iter().min_by_key(|(_, series)| worth(series)).map(|(kind, _)| kind.clone());
            all.remove(&least.unwrap_or_default());
        }
        all.insert(kind, series);
    }
}

impl<S: Subscriber> Layer<S> for Warnings {
    fn event_enabled(&self, _: &Event<'_>, _: Context<'_, S>) -> bool {
        !IS_MUTED.get()
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let source = event.metadata();
        if *source.level() > Level::WARN || source.name() == HAS_FINDING {
            return;
        }
        let mut message = String::new();
        let mut fields = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            _ = match field.name() {
                "message" => write!(message, "{value:?}"),
                name => write!(fields, "{name}={value:?} "),
            };
        });
        let bounded =
            |text: &str| text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX)).0.trim().to_owned();
        let warning = RepeatedWarning {
            message: bounded(&message),
            fields: bounded(&fields),
            is_error: *source.level() == Level::ERROR,
            // The network libraries warn about packets from anyone.
            is_external: source.name() == EXTERNAL || !source.target().starts_with("dynamo"),
            ..RepeatedWarning::default()
        };
        self.record(Instant::now(), warning);
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::prelude::*;

    use super::*;

    fn warning(message: String) -> RepeatedWarning {
        RepeatedWarning { message, ..RepeatedWarning::default() }
    }

    #[test]
    fn repeats_are_reported_despite_a_flood_but_a_burst_is_not() {
        let warnings = Warnings::default();
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        (0..100).for_each(|n| warnings.record(start, warning(format!("partition {n} is behind"))));
        (0..6).for_each(|n| warnings.record(at(n * 10), warning(format!("cannot open table {n}"))));
        (1..200).for_each(|n| warnings.record(at(51), warning("x".repeat(n))));
        let found = warnings.repeated(at(52));
        let found: Vec<_> = found.iter().map(|it| (&*it.message, it.count, it.interval_ms)).collect();
        assert_eq!(found, [("cannot open table 5", 6, 10_000)]);
        assert_eq!(warnings.0.lock().unwrap().len(), KINDS_MAX);
        warnings.record(at(600), warning("cannot open table 9".into()));
        assert_eq!(warnings.repeated(at(600)), [], "the count starts again");
    }

    #[test]
    fn any_warning_counts_unless_it_is_marked_or_muted() {
        let warnings = Warnings::default();
        tracing::subscriber::with_default(tracing_subscriber::registry().with(warnings.clone()), || {
            tracing::info!("routine");
            tracing::warn!(name: HAS_FINDING, "covered");
            muted(|| tracing::warn!("checking"));
            tracing::error!(path = "é".repeat(999), "new");
            tracing::warn!(name: EXTERNAL, "stranger");
        });
        let all = warnings.0.lock().unwrap();
        let kinds: Vec<_> = all.iter().map(|(kind, it)| (kind.as_str(), it.latest.is_external)).collect();
        assert_eq!(kinds, [("new", false), ("stranger", true)]);
        let fields = &all["new"].latest.fields;
        assert!(fields.starts_with("path=") && fields.len() <= TEXT_BYTES_MAX, "{fields}");
    }
}
