//! Draws latency against load as SVG, with a logarithmic latency axis.

const LEFT: f64 = 70.0;
const RIGHT: f64 = 615.0;
const TOP: f64 = 62.0;
const BOTTOM: f64 = 290.0;

/// Okabe and Ito's colours, and dashes, so that the curves differ without colour too.
const STYLES: [(&str, &str); 4] =
    [("#0072b2", "none"), ("#009e73", "9 3"), ("#d55e00", "4 3"), ("#555", "2 3")];

pub(super) struct Curve<'a> {
    pub(super) name: &'a str,
    /// Requests per second and the p99 in milliseconds, by rising rate.
    pub(super) points: Vec<(f64, f64)>,
}

pub(super) fn svg(curves: &[Curve<'_>]) -> String {
    let points = || curves.iter().flat_map(|curve| curve.points.iter().copied());
    let rate_max = points().map(|(rate, _)| rate).fold(1.0, f64::max);
    let step = round_numbers().find(|step| step * 8.0 >= rate_max).unwrap_or(rate_max);
    let rate_max = (rate_max / step).ceil() * step;
    let ms_max = round_numbers().skip(1).find(|&tick| points().all(|(_, ms)| ms <= tick)).unwrap_or(f64::MAX);
    let x = |rate: f64| LEFT + (RIGHT - LEFT) * rate / rate_max;
    let y = |ms: f64| BOTTOM - (BOTTOM - TOP) * ms.max(1.0).log(ms_max);

    let mut lines = vec![
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="640" height="340" viewBox="0 0 640 340" font-family="sans-serif" font-size="12">"#.to_owned(),
        r#"<rect width="640" height="340" fill="white"/>"#.to_owned(),
        format!(r#"<text x="{LEFT}" y="20" font-weight="bold">p99 latency with 50% reads, from when each request was due</text>"#),
        text(LEFT.midpoint(RIGHT), BOTTOM + 38.0, "middle", "requests per second"),
    ];
    for ms in round_numbers().take_while(|&ms| ms <= ms_max) {
        lines.push(format!(r#"<path d="M{LEFT} {:.0}H{RIGHT}" stroke="gainsboro"/>"#, y(ms)));
        lines.push(text(LEFT - 6.0, y(ms) + 4.0, "end", &format!("{ms} ms")));
    }
    for rate in (0..=8).map(|tick| f64::from(tick) * step).filter(|&rate| rate <= rate_max) {
        lines.push(format!(r#"<path d="M{:.0} {BOTTOM}v5" stroke="gray"/>"#, x(rate)));
        lines.push(text(x(rate), BOTTOM + 18.0, "middle", &rate.to_string()));
    }
    let mut legend = LEFT;
    for (Curve { name, points }, (colour, dashes)) in curves.iter().zip(STYLES) {
        let path: Vec<_> = points.iter().map(|&(rate, ms)| format!("{:.0},{:.0}", x(rate), y(ms))).collect();
        lines.push(format!(
            r#"<path d="M{legend} 40h24M{}" fill="none" stroke="{colour}" stroke-width="2" stroke-dasharray="{dashes}"/>"#,
            path.join(" ")
        ));
        for &(rate, ms) in points {
            lines.push(format!(r#"<circle cx="{:.0}" cy="{:.0}" r="3" fill="{colour}"/>"#, x(rate), y(ms)));
        }
        lines.push(text(legend + 30.0, 44.0, "start", name));
        legend += name.chars().fold(50.0, |width, _| width + 6.5);
    }
    lines.join("\n") + "\n</svg>\n"
}

/// 1, 2, 5, 10, 20 and so on.
fn round_numbers() -> impl Iterator<Item = f64> {
    (0..9).flat_map(|power| [1, 2, 5].map(|digit| f64::from(digit * 10_u32.pow(power))))
}

fn text(x: f64, y: f64, anchor: &str, content: &str) -> String {
    format!(r#"<text x="{x:.0}" y="{y:.0}" text-anchor="{anchor}">{content}</text>"#)
}
