//! The palette of each scheme, and its approximation in 256 and 16 colours.

use ratatui::style::Color;

use super::{Role, Scheme};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Rgb(pub u8, pub u8, pub u8);

impl From<Rgb> for Color {
    fn from(Rgb(red, green, blue): Rgb) -> Self {
        Self::Rgb(red, green, blue)
    }
}

/// `None` means the terminal's default foreground. The default scheme has middle tones, because the background
/// is unknown.
pub(super) fn rgb(scheme: Scheme, role: Role) -> Option<Rgb> {
    let by_scheme = |dark, light, colour_blind| {
        Some(match scheme {
            Scheme::Dark => dark,
            Scheme::Light => light,
            Scheme::ColourBlind => colour_blind,
        })
    };
    match role {
        Role::Text | Role::Title | Role::Selected => None,
        Role::Dim => by_scheme(Rgb(128, 132, 142), Rgb(110, 110, 120), Rgb(145, 145, 150)),
        Role::Gap => by_scheme(Rgb(110, 112, 120), Rgb(150, 150, 160), Rgb(110, 110, 115)),
        Role::Focus | Role::Accent => by_scheme(Rgb(20, 140, 220), Rgb(0, 95, 175), Rgb(86, 180, 233)),
        Role::Good => by_scheme(Rgb(25, 150, 70), Rgb(0, 125, 45), Rgb(60, 150, 255)),
        Role::Warn => by_scheme(Rgb(192, 130, 0), Rgb(155, 95, 0), Rgb(240, 228, 66)),
        Role::Bad => by_scheme(Rgb(240, 65, 65), Rgb(195, 0, 30), Rgb(235, 115, 20)),
        Role::Objective => by_scheme(Rgb(215, 90, 160), Rgb(170, 0, 110), Rgb(230, 150, 195)),
        Role::Transfer => by_scheme(Rgb(160, 105, 240), Rgb(105, 45, 185), Rgb(205, 160, 225)),
        Role::Baseline => by_scheme(Rgb(100, 135, 195), Rgb(70, 100, 165), Rgb(170, 185, 205)),
    }
}

pub(super) fn sixteen(scheme: Scheme, role: Role) -> Option<Color> {
    let is_light = scheme == Scheme::Light;
    let (good, warn, bad) = match scheme {
        Scheme::Dark => (Color::Green, Color::Yellow, Color::LightRed),
        Scheme::Light => (Color::Green, Color::Magenta, Color::Red),
        Scheme::ColourBlind => (Color::LightBlue, Color::LightYellow, Color::LightRed),
    };
    match role {
        // Bright black is invisible on some consoles, so dim roles use a modifier.
        Role::Text | Role::Title | Role::Selected | Role::Dim | Role::Gap => None,
        Role::Focus | Role::Accent => Some(if is_light { Color::Blue } else { Color::Cyan }),
        Role::Good => Some(good),
        Role::Warn => Some(warn),
        Role::Bad => Some(bad),
        Role::Objective => Some(if is_light { Color::Magenta } else { Color::LightMagenta }),
        Role::Transfer => Some(Color::Magenta),
        Role::Baseline => Some(Color::Blue),
    }
}

/// Gradient stops from coldest to hottest. Brightness is monotonic, so the order is readable without colour
/// vision.
fn gradient_stops(scheme: Scheme) -> [Rgb; 6] {
    match scheme {
        Scheme::Dark => [
            Rgb(80, 88, 160),
            Rgb(46, 116, 175),
            Rgb(30, 138, 150),
            Rgb(60, 152, 90),
            Rgb(160, 146, 20),
            Rgb(228, 132, 0),
        ],
        Scheme::Light => [
            Rgb(178, 196, 216),
            Rgb(130, 160, 204),
            Rgb(104, 120, 190),
            Rgb(112, 72, 160),
            Rgb(120, 24, 104),
            Rgb(84, 0, 40),
        ],
        Scheme::ColourBlind => [
            Rgb(52, 84, 140),
            Rgb(92, 108, 132),
            Rgb(128, 130, 124),
            Rgb(172, 158, 106),
            Rgb(220, 190, 76),
            Rgb(255, 232, 96),
        ],
    }
}

/// Interpolates the gradient at `level`, from 0 to 1.
pub(super) fn heat(scheme: Scheme, level: f64) -> Rgb {
    let stops = gradient_stops(scheme);
    let steps = 5.0;
    let position = level * steps;
    let upper =
        stops.iter().enumerate().skip(1).find(|(at, _)| position <= to_f64(*at)).map_or(5, |(at, _)| at);
    let lower = upper.saturating_sub(1);
    let between = position - to_f64(lower);
    match (stops.get(lower), stops.get(upper)) {
        (Some(cold), Some(hot)) => interpolate(*cold, *hot, between),
        // Unreachable: `upper` is in `1..=5` and there are six stops.
        _ => Rgb(255, 255, 255),
    }
}

fn to_f64(at: usize) -> f64 {
    u32::try_from(at).map_or(f64::MAX, f64::from)
}

fn interpolate(Rgb(r0, g0, b0): Rgb, Rgb(r1, g1, b1): Rgb, share: f64) -> Rgb {
    let mix = |from: u8, to: u8| {
        let value = f64::from(from) + (f64::from(to) - f64::from(from)) * share.clamp(0.0, 1.0);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "between two bytes")]
        let value = value.round() as u8;
        value
    };
    Rgb(mix(r0, r1), mix(g0, g1), mix(b0, b1))
}

pub(super) fn heat_sixteen(scheme: Scheme, level: f64) -> Color {
    let steps = match scheme {
        Scheme::Dark => [Color::Blue, Color::Cyan, Color::Green, Color::Yellow, Color::LightYellow],
        Scheme::Light => [Color::Cyan, Color::Blue, Color::Blue, Color::Magenta, Color::Red],
        Scheme::ColourBlind => {
            [Color::Blue, Color::LightBlue, Color::Gray, Color::Yellow, Color::LightYellow]
        }
    };
    let at = steps.iter().enumerate().find(|(at, _)| level * 5.0 <= to_f64(at + 1)).map_or(4, |(at, _)| at);
    steps.get(at).copied().unwrap_or(Color::White)
}

/// The nearest colour in the 6x6x6 cube or the 24 greys. Avoids the first 16, which vary between terminals.
pub(super) fn nearest_indexed(Rgb(red, green, blue): Rgb) -> Color {
    const LEVELS: [u8; 6] = [0, 95, 135, 175, 215, 255];
    let nearest = |value: u8| {
        let by_distance = LEVELS.iter().enumerate().min_by_key(|(_, level)| level.abs_diff(value));
        by_distance.map_or((0, 0), |(at, level)| (u8::try_from(at).unwrap_or(0), *level))
    };
    let [(r, r_level), (g, g_level), (b, b_level)] = [red, green, blue].map(nearest);
    let distance = |(r, g, b): (u8, u8, u8)| {
        [(red, r), (green, g), (blue, b)].iter().map(|(x, y)| u32::from(x.abs_diff(*y)).pow(2)).sum::<u32>()
    };
    let cube = (distance((r_level, g_level, b_level)), 16 + 36 * r + 6 * g + b);
    // The nearest grey is one of the two steps around the mean of the channels.
    let average = (u16::from(red) + u16::from(green) + u16::from(blue)) / 3;
    let below = u8::try_from(average.saturating_sub(8) / 10).unwrap_or(u8::MAX).min(22);
    let greys =
        [below, below + 1].map(|step| (distance((8 + 10 * step, 8 + 10 * step, 8 + 10 * step)), 232 + step));
    let (_, index) = greys.into_iter().fold(cube, |best, grey| if grey.0 < best.0 { grey } else { best });
    Color::Indexed(index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_nearest_indexed_colour() {
        assert_eq!(nearest_indexed(Rgb(255, 0, 0)), Color::Indexed(196));
        assert_eq!(nearest_indexed(Rgb(128, 128, 128)), Color::Indexed(244));
        assert_eq!(nearest_indexed(Rgb(0, 0, 0)), Color::Indexed(16));
        assert_eq!(nearest_indexed(Rgb(95, 200, 235)), Color::Indexed(80));
    }

    /// The relative luminance of WCAG 2.
    fn luminance(Rgb(red, green, blue): Rgb) -> f64 {
        let linear = |value: u8| ((f64::from(value) / 255.0 + 0.055) / 1.055).powf(2.4);
        0.2126 * linear(red) + 0.7152 * linear(green) + 0.0722 * linear(blue)
    }

    #[test]
    fn default_colours_are_legible_on_dark_and_light_backgrounds() {
        for role in
            [Role::Dim, Role::Accent, Role::Good, Role::Warn, Role::Bad, Role::Objective, Role::Transfer]
        {
            let own = luminance(rgb(Scheme::default(), role).unwrap()) + 0.05;
            let on_dark = own / (luminance(Rgb(30, 30, 30)) + 0.05);
            assert!(on_dark >= 3.0 && 1.05 / own >= 3.0, "{role:?}");
        }
    }

    #[test]
    fn heat_brightness_is_monotonic() {
        let brightness = |Rgb(r, g, b): Rgb| 2 * u32::from(r) + 5 * u32::from(g) + u32::from(b);
        for scheme in [Scheme::Dark, Scheme::Light, Scheme::ColourBlind] {
            let levels: Vec<u32> =
                (0..=20u8).map(|at| brightness(heat(scheme, f64::from(at) / 20.0))).collect();
            let rises = levels.windows(2).all(|pair| pair[0] <= pair[1]);
            let falls = levels.windows(2).all(|pair| pair[0] >= pair[1]);
            assert!(if scheme == Scheme::Light { falls } else { rises }, "{scheme:?} {levels:?}");
        }
    }
}
