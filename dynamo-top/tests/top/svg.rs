//! Converts a frame to SVG. Blocks are rectangles and every word has a fixed extent, so the grid holds in any font.

use ratatui::buffer::{Buffer, Cell};
use ratatui::style::{Color, Modifier};

/// The size of a cell in pixels.
const WIDTH: usize = 9;
const HEIGHT: usize = 18;

const BACKGROUND: &str = "#14161b";
const FOREGROUND: &str = "#d8dee9";

pub(crate) fn render(frame: &Buffer) -> String {
    let columns = usize::from(frame.area.width);
    let (width, height) = ((columns + 2) * WIDTH, (usize::from(frame.area.height) + 1) * HEIGHT);
    let mut lines = vec![
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-size="15" font-family="DejaVu Sans Mono,Menlo,Consolas,monospace" shape-rendering="crispEdges">"#
        ),
        format!(r#"<rect width="{width}" height="{height}" fill="{BACKGROUND}"/>"#),
    ];
    let is_word = |cell: &Cell| cell.symbol().bytes().all(|byte| byte.is_ascii_graphic());
    for (row, cells) in frame.content().chunks(columns).enumerate() {
        let (mut x, mut line) = (WIDTH, String::new());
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
    let (cell, width) = (&run[0], run.len() * WIDTH);
    let colour = if matches!(cell.fg, Color::Rgb(..)) { cell.fg.to_string() } else { FOREGROUND.to_owned() };
    let block = |top: usize, width: usize, height: usize, attributes: &str| {
        format!(r#"<path d="M{x} {}h{width}v{height}H{x}" fill="{colour}"{attributes}/>"#, y + top)
    };
    let (backdrop, ink) = if cell.modifier.contains(Modifier::REVERSED) {
        (block(0, width, HEIGHT, ""), BACKGROUND)
    } else {
        (String::new(), colour.as_str())
    };
    match cell.symbol().chars().next().unwrap() {
        ' ' => backdrop,
        '─' => block(HEIGHT / 2, width, 1, ""),
        shade @ '░'..='▓' => {
            block(0, width, HEIGHT, &format!(r#" opacity=".{}""#, 4 + 2 * ('░'..shade).count()))
        }
        bar @ '▁'..='█' => {
            let height = HEIGHT * ('▁'..=bar).count() / 8;
            block(HEIGHT - height, width, height, "")
        }
        bar @ '▉'..='▏' => block(0, width * (bar..='▏').count() / 8, HEIGHT, ""),
        _ => {
            let text =
                run.iter().map(Cell::symbol).collect::<String>().replace('&', "&amp;").replace('<', "&lt;");
            let bold = if cell.modifier.contains(Modifier::BOLD) { r#" font-weight="bold""# } else { "" };
            format!(
                r#"{backdrop}<text x="{x}" y="{}" textLength="{width}" fill="{ink}"{bold}>{text}</text>"#,
                y + 14
            )
        }
    }
}
