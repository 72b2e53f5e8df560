//! Pass/fail thresholds for benchmark results: `p99<5ms`, `write.p99.9<=20ms`, `throughput>1000`,
//! `errors<1%`.
//!
//! A failed operation counts as slower than any limit.

use std::fmt;
use std::str::FromStr;

use serde::Serialize;

use super::measure::Measurements;
use crate::units::duration;

/// A threshold that the results must meet.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Gate {
    text: String,
    kind: Kind,
    metric: Metric,
    relation: Relation,
    limit: Limit,
}

/// The operations that a gate applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    All,
    Read,
    Write,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Metric {
    Percentile(f64),
    Mean,
    Max,
    /// Operations per second.
    Throughput,
    Errors,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Relation {
    Below,
    AtMost,
    Above,
    AtLeast,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Limit {
    Us(f64),
    Number(f64),
    /// A percentage of all operations.
    Percent(f64),
}

/// The result of evaluating a gate.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Verdict {
    gate: String,
    /// In the gate's unit: microseconds, operations per second, or failed operations as a count or
    /// percentage. Null if nothing was measured, or if failed operations make the latency infinite.
    measured: Option<f64>,
    limit: f64,
    pub(super) is_met: bool,
}

impl fmt::Display for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl FromStr for Gate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bare: String = text.chars().filter(|character| !character.is_whitespace()).collect();
        let at = bare.find(['<', '>']).ok_or("expected a metric, < or >, and a limit, such as p99<5ms")?;
        let (left, right) = bare.split_at(at);
        let (relation, sign_bytes) = match right.as_bytes() {
            [b'<', b'=', ..] => (Relation::AtMost, 2),
            [b'>', b'=', ..] => (Relation::AtLeast, 2),
            [b'<', ..] => (Relation::Below, 1),
            _ => (Relation::Above, 1),
        };
        let (kind, name) = match left.split_once('.') {
            Some(("read", name)) => (Kind::Read, name),
            Some(("write", name)) => (Kind::Write, name),
            _ => (Kind::All, left),
        };
        let metric = metric(name)?;
        let limit = limit(metric, right.split_at(sign_bytes).1)?;
        Ok(Self { text: bare, kind, metric, relation, limit })
    }
}

fn metric(name: &str) -> Result<Metric, String> {
    match (name, name.strip_prefix('p').and_then(|digits| digits.parse::<f64>().ok())) {
        ("mean", _) => Ok(Metric::Mean),
        ("max", _) => Ok(Metric::Max),
        ("throughput", _) => Ok(Metric::Throughput),
        ("errors", _) => Ok(Metric::Errors),
        (_, Some(percentile)) if (0.0..=100.0).contains(&percentile) => Ok(Metric::Percentile(percentile)),
        _ => Err(format!(
            "unknown metric `{name}`: expected p50, p99, p99.9, mean, max, throughput or errors, \
             with an optional `read.` or `write.` prefix"
        )),
    }
}

fn limit(metric: Metric, text: &str) -> Result<Limit, String> {
    let number = |text: &str| {
        let number = text.parse::<f64>().ok().filter(|number| number.is_finite() && *number >= 0.0);
        number.ok_or_else(|| format!("`{text}` is not a number"))
    };
    match (metric, text.strip_suffix('%')) {
        (Metric::Errors, Some(percent)) => Ok(Limit::Percent(number(percent)?)),
        (Metric::Errors, None) => Ok(Limit::Number(number(text)?)),
        (Metric::Throughput, _) => Ok(Limit::Number(number(text.strip_suffix("/s").unwrap_or(text))?)),
        // Parse milliseconds here to allow fractions; other units go to the common duration parser.
        _ => match text.strip_suffix("ms").map(number) {
            Some(Ok(ms)) => Ok(Limit::Us(ms * 1000.0)),
            _ => duration(text).map(|limit| Limit::Us(limit.as_secs_f64() * 1_000_000.0)),
        },
    }
}

impl Gate {
    /// Evaluates the gate against the results.
    pub(super) fn evaluate(&self, measured: &Measurements) -> Verdict {
        let stats = match self.kind {
            Kind::All => &measured.all,
            Kind::Read => &measured.read,
            Kind::Write => &measured.write,
        };
        #[expect(clippy::cast_precision_loss, reason = "a gate is not exact beyond 2^53")]
        let found = match (self.metric, self.limit) {
            (Metric::Percentile(percentile), _) => stats.percentile_us_with_failures(percentile),
            (Metric::Mean, _) => stats.mean_us_with_failures(),
            (Metric::Max, _) => stats.percentile_us_with_failures(100.0),
            (Metric::Throughput, _) => Some(stats.per_second(measured.elapsed)),
            (Metric::Errors, Limit::Percent(_)) => stats.failed_percent(),
            (Metric::Errors, _) => Some(stats.failed as f64),
        };
        let (Limit::Us(limit) | Limit::Number(limit) | Limit::Percent(limit)) = self.limit;
        let holds = |found: f64| match self.relation {
            Relation::Below => found < limit,
            Relation::AtMost => found <= limit,
            Relation::Above => found > limit,
            Relation::AtLeast => found >= limit,
        };
        Verdict { gate: self.text.clone(), measured: found, limit, is_met: found.is_some_and(holds) }
    }

    /// Formats a verdict as text.
    pub(super) fn describe(&self, verdict: &Verdict) -> String {
        let number = verdict.measured.map_or_else(
            || "nothing was measured".to_owned(),
            |found| match self.limit {
                Limit::Us(_) if found.is_infinite() => "too many operations failed".to_owned(),
                Limit::Us(_) => format!("{:.3}ms", found / 1000.0),
                Limit::Number(_) => format!("{found:.1}"),
                Limit::Percent(_) => format!("{found:.3}%"),
            },
        );
        let met = if verdict.is_met { "met" } else { "missed" };
        format!("gate {}: {met}, {number}", self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::bench::measure::tests::measured;

    fn verdict(gate: &str, latencies_us: &[u64], failed: u64) -> bool {
        let gate: Gate = gate.parse().unwrap();
        gate.evaluate(&measured(latencies_us, failed)).is_met
    }

    /// Latencies of 1, 2, ... 100 ms.
    fn up_to_100ms() -> Vec<u64> {
        (1..=100).map(|ms| ms * 1000).collect()
    }

    #[test]
    fn metrics_are_compared_with_the_limit() {
        for (gate, wanted) in [
            ("p99 < 100ms", true),
            ("p99<99ms", false),
            ("p50<=50.1ms", true),
            ("max<100ms", false),
            ("max<101ms", true),
            ("mean>50ms", true),
            ("mean<1s", true),
            ("write.p50<1s", true),
            ("read.p50<1s", false),
            ("throughput>=10/s", true),
            ("throughput>10", false),
            ("errors<1", true),
        ] {
            assert_eq!(verdict(gate, &up_to_100ms(), 0), wanted, "{gate}");
        }
        assert!(!verdict("p99<1h", &[], 0), "what was not measured does not hold");
    }

    #[test]
    fn an_operation_that_failed_is_slower_than_any_limit() {
        for (gate, wanted) in [
            ("errors<=25", true),
            ("errors<20%", false),
            ("errors<=20%", true),
            ("p40<=50.1ms", true),
            ("p40<50ms", false),
            ("p80<101ms", true),
            ("p81<1h", false),
            ("max<1h", false),
            ("mean<1h", false),
            ("write.p99<1h", false),
        ] {
            assert_eq!(verdict(gate, &up_to_100ms(), 25), wanted, "{gate}");
        }
        assert!(!verdict("p1<1h", &[], 1), "nothing was done");
    }

    #[test]
    fn invalid_gates_are_rejected() {
        for text in [
            "",
            "p99",
            "p99=5ms",
            "p101<5ms",
            "speed<5ms",
            "p99<",
            "p99<fast",
            "errors<x",
            "p99<-1ms",
            "throughput>NaN",
        ] {
            assert!(text.parse::<Gate>().is_err(), "{text}");
        }
    }

    #[test]
    fn verdicts_use_the_unit_of_the_gate() {
        let gate: Gate = "p50<5ms".parse().unwrap();
        let verdict = gate.evaluate(&measured(&[7000], 0));
        assert!(
            gate.describe(&verdict).starts_with("gate p50<5ms: missed, 7.0"),
            "{}",
            gate.describe(&verdict)
        );
        let verdict = gate.evaluate(&measured(&[7000], 2));
        assert_eq!(gate.describe(&verdict), "gate p50<5ms: missed, too many operations failed");
        assert!(serde_json::to_value(&verdict).unwrap()["measured"].is_null());
        let gate: Gate = "read.max<5ms".parse().unwrap();
        assert_eq!(
            gate.describe(&gate.evaluate(&measured(&[], 0))),
            "gate read.max<5ms: missed, nothing was measured"
        );
    }
}
