//! Writes a histogram in HdrHistogram's percentile format (`.hgrm`), in milliseconds.

use std::fmt::Write as _;

use hdrhistogram::Histogram;

/// Output rows for each halving of the distance to the 100th percentile.
const STEPS_PER_HALF: u32 = 5;

/// Formats the histogram, one line per percentile step.
#[expect(clippy::cast_precision_loss, reason = "the output is rounded")]
pub(super) fn text(histogram: &Histogram<u64>) -> String {
    let ms = |us: f64| us / 1000.0;
    let mut text =
        format!("{:>12} {:>14} {:>10} {:>14}\n\n", "Value", "Percentile", "TotalCount", "1/(1-Percentile)");
    let mut cumulative = 0;
    for step in histogram.iter_quantiles(STEPS_PER_HALF) {
        cumulative += step.count_since_last_iteration();
        let value = ms(step.value_iterated_to() as f64);
        let share = step.quantile_iterated_to();
        // Writing to a `String` cannot fail.
        let _ = if share < 1.0 {
            writeln!(text, "{value:12.3} {share:14.12} {cumulative:10} {:14.2}", 1.0 / (1.0 - share))
        } else {
            writeln!(text, "{value:12.3} {share:14.12} {cumulative:10}")
        };
    }
    let mean = ms(histogram.mean());
    let deviation = ms(histogram.stdev());
    let _ = writeln!(text, "#[Mean    = {mean:12.3}, StdDeviation   = {deviation:12.3}]");
    let max = ms(histogram.max() as f64);
    let count = histogram.len();
    let _ = writeln!(text, "#[Max     = {max:12.3}, Total count    = {count:12}]");
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::bench::measure::tests::measured;

    #[test]
    fn output_has_the_hgrm_columns() {
        let latencies: Vec<u64> = (1..=1000).map(|number| number * 10).collect();
        let text = text(&measured(&latencies, 0).all.histogram);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(
            lines[0].split_whitespace().collect::<Vec<_>>(),
            ["Value", "Percentile", "TotalCount", "1/(1-Percentile)"]
        );
        let median = lines.iter().find(|line| line.contains(" 0.5000")).unwrap();
        let columns: Vec<f64> = median.split_whitespace().map(|column| column.parse().unwrap()).collect();
        assert!(
            (columns[0] - 5.0).abs() < 0.02 && columns[2] >= 500.0 && (columns[3] - 2.0).abs() < 0.01,
            "{median}"
        );
        assert!(lines[lines.len() - 3].contains(" 1.000000000000       1000"), "{text}");
        assert!(lines[lines.len() - 1].contains("Total count    =         1000"), "{text}");
    }

    #[test]
    fn an_empty_histogram_is_formatted() {
        assert!(text(&measured(&[], 0).all.histogram).contains("Total count    =            0"));
    }
}
