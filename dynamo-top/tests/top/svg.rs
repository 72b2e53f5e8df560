//! Converts a frame to SVG. Blocks, lines and braille dots are shapes, and every word has a fixed extent, so the grid holds in any font.

use ratatui::buffer::{Buffer, Cell};
use ratatui::style::{Color, Modifier};

/// The size of a cell in pixels.
const WIDTH: usize = 10;
const HEIGHT: usize = 20;

/// The column and row of each bit of a braille character.
const DOTS: [(usize, usize); 8] = [(0, 0), (0, 1), (0, 2), (1, 0), (1, 1), (1, 2), (0, 3), (1, 3)];

const BACKGROUND: &str = "#14161b";
const FOREGROUND: &str = "#d8dee9";

pub(crate) fn render(frame: &Buffer) -> String {
    let columns = usize::from(frame.area.width);
    let width = (columns + 2) * WIDTH;
    let height = (usize::from(frame.area.height) + 1) * HEIGHT;
    let mut lines = vec![
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-size="16" font-family="DejaVu Sans Mono,Menlo,Consolas,monospace">"#
        ),
        format!(r#"<rect width="{width}" height="{height}" fill="{BACKGROUND}"/>"#),
    ];
    let is_word = |cell: &Cell| cell.symbol().bytes().all(|byte| byte.is_ascii_graphic());
    for (row, cells) in frame.content().chunks(columns).enumerate() {
        let mut x = WIDTH;
        let mut line = String::new();
        for run in cells.chunk_by(|a, b| a == b || (a.style() == b.style() && is_word(a) && is_word(b))) {
            line += &element(run, x, row * HEIGHT + HEIGHT / 2);
            x += run.len() * WIDTH;
        }
        lines.push(line);
    }
    lines.join("\n") + "\n</svg>\n"
}

/// Draws a word, or a run of equal cells.
fn element(run: &[Cell], x: usize, y: usize) -> String {
    let cell = &run[0];
    let width = run.len() * WIDTH;
    let colour = if matches!(cell.fg, Color::Rgb(..)) { cell.fg.to_string() } else { FOREGROUND.to_owned() };
    let block = |top: usize, width: usize, height: usize, attributes: &str| {
        format!(r#"<path d="M{x} {}h{width}v{height}H{x}" fill="{colour}"{attributes}/>"#, y + top)
    };
    let (backdrop, ink) = if cell.modifier.contains(Modifier::REVERSED) {
        (block(0, width, HEIGHT, ""), BACKGROUND)
    } else {
        (String::new(), colour.as_str())
    };
    let stroke = |path: String, attributes: &str| {
        format!(r#"<path d="{path}" fill="none" stroke="{colour}"{attributes}/>"#)
    };
    let centre = x + WIDTH / 2;
    let middle = y + HEIGHT / 2;
    let corner = |from_y: usize, to_x: usize| {
        stroke(format!("M{centre} {from_y}Q{centre} {middle} {to_x} {middle}"), "")
    };
    match cell.symbol().chars().next().unwrap() {
        ' ' => backdrop,
        '─' => stroke(format!("M{x} {middle}h{width}"), ""),
        '━' => block(HEIGHT / 2 - 2, width, 4, ""),
        '╍' => stroke(format!("M{x} {middle}h{width}"), r#" stroke-width="4" stroke-dasharray="4 1""#),
        '│' => {
            (centre..x + width).step_by(WIDTH).map(|x| stroke(format!("M{x} {y}v{HEIGHT}"), "")).collect()
        }
        '╭' => corner(y + HEIGHT, x + WIDTH),
        '╮' => corner(y + HEIGHT, x),
        '╰' => corner(y, x + WIDTH),
        '╯' => corner(y, x),
        pattern @ '⠁'..='⣿' => {
            let lit = (0..).zip(DOTS).filter(|(bit, _)| u32::from(pattern) >> bit & 1 == 1);
            let dots = |x| {
                lit.clone()
                    .map(move |(_, (column, row))| format!("M{} {}h0", x + 2 + 5 * column, y + 2 + 5 * row))
            };
            stroke(
                (x..x + width).step_by(WIDTH).flat_map(dots).collect(),
                r#" stroke-width="4" stroke-linecap="round""#,
            )
        }
        shade @ '░'..='▓' => {
            block(0, width, HEIGHT, &format!(r#" opacity=".{}""#, 4 + 2 * ('░'..shade).count()))
        }
        bar @ '▁'..='█' => {
            let height = HEIGHT * ('▁'..=bar).count() / 8;
            block(HEIGHT - height, width, height, "")
        }
        _ => {
            let text =
                run.iter().map(Cell::symbol).collect::<String>().replace('&', "&amp;").replace('<', "&lt;");
            let bold = if cell.modifier.contains(Modifier::BOLD) { r#" font-weight="bold""# } else { "" };
            format!(
                r#"{backdrop}<text x="{x}" y="{}" textLength="{width}" fill="{ink}"{bold}>{text}</text>"#,
                y + 15
            )
        }
    }
}
