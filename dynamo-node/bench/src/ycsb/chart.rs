//! Draws the latency of reads and of writes against load as SVG, with a logarithmic latency axis.

const PANEL_LEFTS: [f64; 2] = [70.0, 440.0];
const PANEL_WIDTH: f64 = 290.0;
const TOP: f64 = 102.0;
const BOTTOM: f64 = 330.0;
const RATE_TICKS: u32 = 5;

const LEGEND_COLUMNS: u32 = 3;

/// Okabe and Ito's colours, and dashes, so that the curves differ without colour too.
const STYLES: [(&str, &str); 6] = [
    ("#0072b2", "none"),
    ("#009e73", "9 3"),
    ("#d55e00", "4 3"),
    ("#555", "2 3"),
    ("#cc79a7", "9 3 2 3"),
    ("#e69f00", "6 6"),
];

pub(super) struct Curve<'a> {
    pub(super) name: &'a str,
    /// By rising rate.
    pub(super) points: Vec<Point>,
}

pub(super) struct Point {
    /// Requests per second.
    pub(super) rate: f64,
    pub(super) get_ms: f64,
    pub(super) put_ms: f64,
}

/// The scales that both panels share.
struct Axes {
    rate_step: f64,
    rate_max: f64,
    ms_max: f64,
}

pub(super) fn svg(curves: &[Curve<'_>]) -> String {
    let points = || curves.iter().flat_map(|curve| &curve.points);
    let fastest = points().map(|point| point.rate).fold(1.0, f64::max);
    let slowest = points().map(|point| point.get_ms.max(point.put_ms)).fold(2.0, f64::max);
    let rate_step = round_numbers().find(|step| step * f64::from(RATE_TICKS) >= fastest).unwrap_or(fastest);
    let axes = Axes {
        rate_step,
        rate_max: (fastest / rate_step).ceil() * rate_step,
        ms_max: round_numbers().find(|&tick| tick >= slowest).unwrap_or(slowest),
    };
    let [reads, writes] = PANEL_LEFTS;
    let mut lines = vec![
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="760" height="380" viewBox="0 0 760 380" font-family="sans-serif" font-size="12">"#.to_owned(),
        r#"<rect width="760" height="380" fill="white"/>"#.to_owned(),
        format!(r#"<text x="{reads}" y="20" font-weight="bold">p99.9 latency with 50% reads, from when each request was due</text>"#),
    ];
    for (number, (curve, style)) in (0..).zip(curves.iter().zip(STYLES)) {
        let x = reads + 220.0 * f64::from(number % LEGEND_COLUMNS);
        let y = 40.0 + 18.0 * f64::from(number / LEGEND_COLUMNS);
        lines.push(line(&format!("M{x} {y}h30"), style));
        lines.push(text(x + 36.0, y + 4.0, "start", curve.name));
    }
    lines.extend(axes.panel("Reads", reads, curves, |point| point.get_ms));
    lines.extend(axes.panel("Writes", writes, curves, |point| point.put_ms));
    lines.join("\n") + "\n</svg>\n"
}

impl Axes {
    fn panel(&self, title: &str, left: f64, curves: &[Curve<'_>], ms_of: fn(&Point) -> f64) -> Vec<String> {
        let x = |rate: f64| left + PANEL_WIDTH * rate / self.rate_max;
        let y = |ms: f64| BOTTOM - (BOTTOM - TOP) * ms.max(1.0).log(self.ms_max);
        let middle = left + PANEL_WIDTH / 2.0;
        let mut lines = vec![
            text(middle, TOP - 12.0, "middle", title),
            text(middle, BOTTOM + 38.0, "middle", "requests per second"),
        ];
        for ms in round_numbers().take_while(|&ms| ms <= self.ms_max) {
            lines.push(format!(r#"<path d="M{left} {:.0}h{PANEL_WIDTH}" stroke="gainsboro"/>"#, y(ms)));
            lines.push(text(left - 6.0, y(ms) + 4.0, "end", &format!("{ms} ms")));
        }
        let rates = (0..=RATE_TICKS).map(|tick| f64::from(tick) * self.rate_step);
        for rate in rates.filter(|&rate| rate <= self.rate_max) {
            lines.push(format!(r#"<path d="M{:.0} {BOTTOM}v5" stroke="gray"/>"#, x(rate)));
            lines.push(text(x(rate), BOTTOM + 18.0, "middle", &rate.to_string()));
        }
        for (curve, style) in curves.iter().zip(STYLES) {
            let places: Vec<_> = curve.points.iter().map(|point| (x(point.rate), y(ms_of(point)))).collect();
            let path: Vec<_> = places.iter().map(|(x, y)| format!("{x:.0},{y:.0}")).collect();
            lines.push(line(&format!("M{}", path.join(" ")), style));
            for (x, y) in places {
                lines.push(format!(r#"<circle cx="{x:.0}" cy="{y:.0}" r="3" fill="{}"/>"#, style.0));
            }
        }
        lines
    }
}

/// 1, 2, 5, 10, 20 and so on.
fn round_numbers() -> impl Iterator<Item = f64> {
    (0..9).flat_map(|power| [1, 2, 5].map(|digit| f64::from(digit * 10_u32.pow(power))))
}

fn line(path: &str, (colour, dashes): (&str, &str)) -> String {
    format!(
        r#"<path d="{path}" fill="none" stroke="{colour}" stroke-width="2" stroke-dasharray="{dashes}"/>"#
    )
}

fn text(x: f64, y: f64, anchor: &str, content: &str) -> String {
    format!(r#"<text x="{x:.0}" y="{y:.0}" text-anchor="{anchor}">{content}</text>"#)
}
