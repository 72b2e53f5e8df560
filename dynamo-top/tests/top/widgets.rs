//! Snapshot and property tests of each widget across glyph sets, colour depths and sizes.
//! `INSTA_UPDATE=always` updates the snapshots.

use clap::ValueEnum;
use dynamo_top::tui::glyphs::Glyphs;
use dynamo_top::tui::keymap::{Context, Keymap};
use dynamo_top::tui::pane::Pane;
use dynamo_top::tui::theme::{Depth, Role, Scheme, Theme};
use dynamo_top::tui::widget::Skin;
use dynamo_top::tui::widget::bullet::{Amounts, Bullet};
use dynamo_top::tui::widget::footer::{Footer, Hint};
use dynamo_top::tui::widget::heatmap::{Bucket, Cursor, Heatmap, Mark, Tick};
use dynamo_top::tui::widget::help::Help;
use dynamo_top::tui::widget::matrix::{self, Matrix, Shade};
use dynamo_top::tui::widget::paint;
use dynamo_top::tui::widget::ranks::{Decider, Rank, Ranks};
use dynamo_top::tui::widget::spark::Spark;
use dynamo_top::tui::widget::strip::{self, Marks, Strip};
use dynamo_top::tui::widget::table::{Cell, Column, Content, Sort, Table, order};
use proptest::prelude::*;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::widgets::Widget;

fn skin(glyphs: Glyphs) -> Skin {
    Skin { glyphs, theme: Theme { scheme: Scheme::Dark, depth: Depth::Indexed } }
}

fn text(buffer: &Buffer) -> String {
    let lines = buffer.content().chunks(usize::from(buffer.area.width.max(1)));
    let lines = lines.map(|line| line.iter().map(ratatui::buffer::Cell::symbol).collect::<String>());
    lines.map(|line| line.trim_end().to_owned()).collect::<Vec<_>>().join("\n")
}

/// The buffer's text, a map with one letter per style, and the legend for that map.
fn styled(buffer: &Buffer) -> String {
    let mut known: Vec<Style> = vec![Style::reset()];
    let mut letters = String::new();
    for line in buffer.content().chunks(usize::from(buffer.area.width.max(1))) {
        for cell in line {
            let style = cell.style();
            let at = known.iter().position(|other| *other == style).unwrap_or(known.len());
            if at == known.len() {
                known.push(style);
            }
            letters.push(if at == 0 { '.' } else { char::from(b'a' + u8::try_from(at - 1).unwrap()) });
        }
        letters.push('\n');
    }
    let legend: Vec<String> = known[1..]
        .iter()
        .enumerate()
        .map(|(at, style)| {
            let letter = char::from(b'a' + u8::try_from(at).unwrap());
            format!("{letter}: {:?} {:?}", style.fg.unwrap_or_default(), style.add_modifier)
        })
        .collect();
    format!("{}\n\n{letters}\n{}", text(buffer), legend.join("\n"))
}

fn drawn(width: u16, height: u16, draw: impl Fn(Rect, &mut Buffer)) -> Buffer {
    let area = Rect::new(0, 0, width, height);
    let mut buffer = Buffer::empty(area);
    draw(area, &mut buffer);
    buffer
}

/// Renders once per glyph set.
fn in_all_glyphs(width: u16, height: u16, draw: impl Fn(Skin, Rect, &mut Buffer)) -> String {
    let snapshots = Glyphs::value_variants().iter().map(|glyphs| {
        let picture = drawn(width, height, |area, buffer| draw(skin(*glyphs), area, buffer));
        format!("{glyphs:?}\n{}", text(&picture))
    });
    snapshots.collect::<Vec<_>>().join("\n\n")
}

/// Renders once per colour depth and scheme, including styles.
fn in_all_colours(width: u16, height: u16, draw: impl Fn(Skin, Rect, &mut Buffer)) -> String {
    let mut snapshots = Vec::new();
    for (scheme, depth) in [
        (Scheme::Dark, Depth::Mono),
        (Scheme::Dark, Depth::Sixteen),
        (Scheme::Dark, Depth::Indexed),
        (Scheme::Dark, Depth::Truecolor),
        (Scheme::Light, Depth::Truecolor),
        (Scheme::ColourBlind, Depth::Truecolor),
    ] {
        let skin = Skin { glyphs: Glyphs::Blocks, theme: Theme { scheme, depth } };
        let picture = drawn(width, height, |area, buffer| draw(skin, area, buffer));
        snapshots.push(format!("{scheme:?} {depth:?}\n{}", styled(&picture)));
    }
    snapshots.join("\n\n")
}

fn ranges() -> Vec<strip::Cell> {
    let wave = |at: u32| (f64::from(at) / 9.0).sin().abs();
    let mut ranges: Vec<strip::Cell> =
        (0..256).map(|at| strip::Cell { load: Some(wave(at)), marks: Marks::default() }).collect();
    for range in &mut ranges[40..44] {
        range.marks.transfer = true;
    }
    ranges[101].marks.short_quorum = true;
    ranges[140].marks.siblings = true;
    ranges[200].load = None;
    ranges
}

fn draw_strip(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let notes = ["hottest r101 x3.1".to_owned(), "skew 1.42".to_owned()];
    let readout = Some("r101  n3 n5 n1  1.9k op/s");
    let strip = Strip { cells: &ranges(), cursor: Some(101), readout, notes: &notes, skin };
    strip.render(area, buffer);
}

#[test]
fn strip() {
    insta::assert_snapshot!("strip_glyphs", in_all_glyphs(80, 9, draw_strip));
    insta::assert_snapshot!("strip_small", in_all_glyphs(24, 3, draw_strip));
    insta::assert_snapshot!("strip_wide", in_all_glyphs(150, 5, draw_strip));
    insta::assert_snapshot!("strip_colours", in_all_colours(70, 3, draw_strip));
}

#[test]
fn every_strip_range_is_clickable() {
    let cells = ranges();
    let strip = Strip { cells: &cells, cursor: None, readout: None, notes: &[], skin: skin(Glyphs::Blocks) };
    for (width, height) in [(80, 8), (80, 3), (24, 2), (200, 40), (3, 1)] {
        let layout = strip.layout(Rect::new(0, 0, width, height)).unwrap();
        let places = (0..height).flat_map(|y| (0..width).map(move |x| (x, y)));
        let mut hit = [false; 256];
        for (x, y) in places {
            layout.at(x, y).into_iter().flatten().for_each(|range| hit[range] = true);
        }
        assert!(hit.iter().all(|hit| *hit), "{width}x{height}");
    }
}

fn draw_bullets(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let amounts = [
        (Some(11.0), Some(11.0), Some(12.0)),
        (Some(11.0), Some(17.5), Some(11.0)),
        (Some(16.0), Some(6.3), Some(12.0)),
        (Some(16.0), Some(40.0), Some(40.0)),
        (Some(16.0), None, None),
        (None, Some(9.0), None),
    ];
    for (y, (owned, load, target)) in (area.y..area.bottom()).zip(amounts) {
        let bullet = Bullet { amounts: Amounts { owned, load, target, full: 20.0 }, skin };
        bullet.render(Rect { y, height: 1, ..area }, buffer);
    }
}

#[test]
fn bullet() {
    insta::assert_snapshot!("bullet_glyphs", in_all_glyphs(20, 6, draw_bullets));
    insta::assert_snapshot!("bullet_colours", in_all_colours(20, 2, draw_bullets));
}

/// Per-second latencies: mostly around 2 ms, with a slow phase and a gap.
fn seconds() -> Vec<Option<Vec<Bucket>>> {
    let second = |at: u32| {
        if (22..25).contains(&at) {
            return None;
        }
        let slow = if at > 40 { 30.0 } else { 1.0 };
        let bucket = |low_us: f64, count: f64| Bucket { low_us, high_us: low_us * 1.4, count };
        Some(vec![
            bucket(1_500.0, 400.0),
            bucket(2_100.0, 300.0),
            bucket(6_000.0, 40.0),
            bucket(24_000.0, slow),
        ])
    };
    (0..70).map(second).collect()
}

fn draw_heatmap(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let seconds = seconds();
    let columns: Vec<Option<&[Bucket]>> = seconds.iter().map(Option::as_deref).collect();
    let heatmap = Heatmap {
        columns: &columns,
        objective_us: Some(20_000.0),
        range_us: None,
        marks: &[Mark { column: 41, letter: 'D', role: Role::Bad }],
        ticks: &[
            Tick { column: 0, label: "10:41".to_owned() },
            Tick { column: 30, label: "10:42".to_owned() },
            Tick { column: 68, label: "10:43".to_owned() },
        ],
        cursor: Some(Cursor { column: 60, row: Some(1) }),
        skin,
    };
    heatmap.render(area, buffer);
}

#[test]
fn heatmap() {
    insta::assert_snapshot!("heatmap_glyphs", in_all_glyphs(78, 7, draw_heatmap));
    insta::assert_snapshot!("heatmap_tall", in_all_glyphs(60, 16, draw_heatmap));
    insta::assert_snapshot!("heatmap_small", in_all_glyphs(16, 3, draw_heatmap));
    insta::assert_snapshot!("heatmap_colours", in_all_colours(50, 5, draw_heatmap));
}

#[test]
fn heatmap_readout_matches_the_data() {
    let seconds = seconds();
    let columns: Vec<Option<&[Bucket]>> = seconds.iter().map(Option::as_deref).collect();
    let heatmap = Heatmap {
        columns: &columns,
        objective_us: None,
        range_us: None,
        marks: &[],
        ticks: &[],
        cursor: None,
        skin: skin(Glyphs::Blocks),
    };
    let area = Rect::new(3, 2, 60, 7);
    let plan = heatmap.plan(area);
    let newest = plan.at(area.right() - 1, area.y + 5).unwrap();
    assert_eq!(newest, Cursor { column: 69, row: Some(0) });
    assert_eq!(plan.at(area.x, area.y), None);
    let all = heatmap.read(area, Cursor { row: None, ..newest });
    assert!((all.count.unwrap() - 770.0).abs() < 1e-6);
    assert!(all.low_us <= 1_500.0 && all.high_us >= 33_600.0);
    let by_row = (0..plan.rows.count())
        .map(|row| heatmap.read(area, Cursor { row: Some(row), ..newest }).count.unwrap());
    assert!((by_row.sum::<f64>() - 770.0).abs() < 1e-6);
    assert_eq!(heatmap.read(area, Cursor { column: 23, row: None }).count, None);
}

fn draw_ranks(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let rank = |label, p50_us, p99_us, completes_quorum| Rank { label, p50_us, p99_us, completes_quorum };
    let ranks = [
        rank("1st", Some(900.0), Some(2_100.0), false),
        rank("2nd", Some(1_800.0), Some(9_400.0), true),
        rank("3rd", Some(6_200.0), Some(41_000.0), false),
        rank("4th", None, None, false),
    ];
    let decider = |name, share, role| Decider { name, share, role };
    let deciders = [
        decider("node-3", 0.48, Role::Warn),
        decider("node-1", 0.3, Role::Text),
        decider("a-node-with-a-long-name", 0.22, Role::Text),
    ];
    Ranks { ranks: &ranks, deciders: &deciders, skin }.render(area, buffer);
}

#[test]
fn ranks() {
    insta::assert_snapshot!("ranks_glyphs", in_all_glyphs(50, 8, draw_ranks));
    insta::assert_snapshot!("ranks_small", in_all_glyphs(20, 5, draw_ranks));
}

fn draw_matrix(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let names: Vec<String> = (1..=9).map(|n| format!("node-{n}")).collect();
    let cells: Vec<Vec<matrix::Cell>> = (0..9u32)
        .map(|row| {
            (0..9u32)
                .map(|column| matrix::Cell {
                    text: if row == column { "-".into() } else { format!("{}.{column}", row * 3) },
                    shade: Shade::Heat(f64::from(row * column) / 64.0),
                })
                .collect()
        })
        .collect();
    let matrix = Matrix {
        corner: "coord \\ repl",
        rows: &names,
        columns: &names,
        cells: &cells,
        cursor: Some((7, 6)),
        skin,
    };
    matrix.render(area, buffer);
    if let Some((row, column)) = matrix.at(area, area.width / 2, area.height / 2) {
        assert!(row < 9 && column < 9);
    }
}

#[test]
fn matrix() {
    insta::assert_snapshot!("matrix_wide", in_all_glyphs(90, 10, draw_matrix));
    insta::assert_snapshot!("matrix_narrow", in_all_glyphs(40, 6, draw_matrix));
    insta::assert_snapshot!("matrix_colours", in_all_colours(60, 4, draw_matrix));
}

fn draw_sparks(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let values: Vec<Option<f64>> =
        (0..40u32).map(|at| (!(18..22).contains(&at)).then(|| f64::from(at % 13) + 0.5)).collect();
    Spark { values: &values, top: None, role: Role::Accent, skin }.render(area, buffer);
}

#[test]
fn spark() {
    insta::assert_snapshot!("spark_low", in_all_glyphs(30, 1, draw_sparks));
    insta::assert_snapshot!("spark_high", in_all_glyphs(46, 4, draw_sparks));
}

const COLUMNS: [Column; 6] = [
    Column::text("NODE", 6, 16),
    Column::text("ST", 2, 2),
    Column::numeric("OWN%", 5),
    Column { title: "OWN LOAD TARGET", width_min: 8, width_max: 30, is_right_aligned: false, drop_order: 4 },
    Column::numeric("OP/S", 6).drop_order(2),
    Column { title: "COURSE", width_min: 6, width_max: 20, is_right_aligned: false, drop_order: 5 },
];

fn rows() -> Vec<Vec<Cell>> {
    let row = |n: u32| {
        let amounts =
            Amounts { owned: Some(11.0), load: Some(f64::from(n) * 2.0), target: Some(12.0), full: 20.0 };
        let history = (0..n * 3).map(|at| (at % 7 != 0).then_some(f64::from(at % 5))).collect();
        vec![
            Cell::text(format!("node-{n}")),
            if n == 3 { Cell::text("DN").role(Role::Bad) } else { Cell::text("UN").role(Role::Good) },
            Cell::number(format!("{n}.2"), Some(f64::from(n))),
            Cell { content: Content::Bullet(amounts), role: Role::Text, key: None },
            if n == 3 {
                Cell::number("...", None)
            } else {
                Cell::number(format!("{}.1k", n % 4), Some(f64::from(n % 4)))
            },
            Cell { content: Content::Spark(history), role: Role::Accent, key: None },
        ]
    };
    (1..=9).map(row).collect()
}

fn draw_table(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let (rows, sort) = (rows(), Sort { column: 4, descending: true });
    let sorted: Vec<Vec<Cell>> = order(&rows, sort).iter().map(|at| rows[*at].clone()).collect();
    let table = Table { columns: &COLUMNS, rows: &sorted, sort: Some(sort), selected: Some(4), skin };
    table.render(area, buffer);
    let is_inside = |place: Rect| place.is_empty() || area.intersection(place) == place;
    assert!(
        table.hits(area).all(|(place, _)| is_inside(place)),
        "a click beside the table hits nothing of it"
    );
}

#[test]
fn table() {
    insta::assert_snapshot!("table_wide", in_all_glyphs(100, 10, draw_table));
    insta::assert_snapshot!("table_narrow", in_all_glyphs(40, 5, draw_table));
    insta::assert_snapshot!("table_tiny", in_all_glyphs(14, 4, draw_table));
    insta::assert_snapshot!("table_colours", in_all_colours(60, 6, draw_table));
}

fn draw_footer(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let hint = |key: &str, label: &str| Hint { key: key.into(), label: label.into() };
    let hints = [
        hint("/", "filter"),
        hint(":", "command"),
        hint("s", "sort"),
        hint("Enter", "zoom"),
        hint("?", "help"),
    ];
    Footer { hints: &hints, skin }.render(area, buffer);
}

#[test]
fn footer() {
    let lines = [60, 30, 9, 4].map(|width| in_all_glyphs(width, 1, draw_footer));
    insta::assert_snapshot!("footer", lines.join("\n\n"));
}

fn draw_help(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let sections = Keymap::default().help(Context::Pane(Pane::Ring));
    let notes = ["ST  U up, S stale, D down".to_owned()];
    let help = Help { title: "keys in ring", sections: &sections, notes: &notes, scroll: 0, skin };
    help.render(area, buffer);
    let scrolled = Help { scroll: usize::MAX, ..help };
    assert!(scrolled.scroll_max(area) < 100);
    scrolled.render(Rect { y: area.y.saturating_add(area.height), ..area }, buffer);
}

#[test]
fn help() {
    insta::assert_snapshot!("help_wide", in_all_glyphs(160, 30, draw_help));
    insta::assert_snapshot!("help_usual", in_all_glyphs(80, 24, draw_help));
    insta::assert_snapshot!("help_tiny", in_all_glyphs(20, 5, draw_help));
}

#[test]
fn the_last_line_of_the_help_can_be_reached() {
    let sections = Keymap::default().help(Context::Pane(Pane::Ring));
    let notes = ["the very end".to_owned()];
    let help = Help {
        title: "keys",
        sections: &sections,
        notes: &notes,
        scroll: usize::MAX,
        skin: skin(Glyphs::Ascii),
    };
    for (width, height) in [(80, 24), (20, 5), (60, 8), (200, 12)] {
        let picture = drawn(width, height, |area, buffer| help.render(area, buffer));
        assert!(text(&picture).contains("the very end"), "{width}x{height}");
    }
}

/// Biased towards small sizes, where layout is hardest.
fn sizes() -> impl Strategy<Value = (u16, u16)> {
    prop_oneof![4 => (0u16..60, 0u16..20), 1 => (0u16..300, 0u16..100)]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, ..ProptestConfig::default() })]

    #[test]
    fn every_size_is_drawn((width, height) in sizes(), x in 0u16..20, y in 0u16..20) {
        for glyphs in Glyphs::value_variants() {
            let skin = skin(*glyphs);
            for draw in [draw_strip, draw_bullets, draw_heatmap, draw_ranks, draw_matrix, draw_sparks, draw_table, draw_footer, draw_help] {
                // The area extends beyond the screen, and nothing may be drawn outside the area.
                let screen = Rect::new(0, 0, width, height);
                let mut buffer = Buffer::empty(screen);
                draw(skin, Rect::new(x, y, width, height), &mut buffer);
                for (index, cell) in buffer.content().iter().enumerate() {
                    let (column, row) = buffer.pos_of(index);
                    prop_assert!(column >= x && row >= y || cell.symbol() == " ");
                }
            }
        }
    }

    #[test]
    fn any_number_is_drawn(
        values in prop::collection::vec(prop::option::of(prop::num::f64::ANY), 0..300),
        width in 0u16..60,
        height in 0u16..12,
        cursor in 0usize..400,
        row in prop::option::of(0u16..20),
    ) {
        let area = Rect::new(0, 0, width, height);
        let skin = skin(Glyphs::Braille);
        let mut buffer = Buffer::empty(area);
        Spark { values: &values, top: None, role: Role::Text, skin }.render(area, &mut buffer);
        let cells: Vec<strip::Cell> =
            values.iter().map(|load| strip::Cell { load: *load, marks: Marks::default() }).collect();
        Strip { cells: &cells, cursor: Some(cursor), readout: Some("x"), notes: &[], skin }.render(area, &mut buffer);
        let buckets: Vec<Bucket> = values
            .windows(3)
            .filter_map(|w| Some(Bucket { low_us: w[0]?, high_us: w[1]?, count: w[2]? }))
            .collect();
        let columns: Vec<Option<&[Bucket]>> = (0..values.len()).map(|at| (at % 3 > 0).then_some(&*buckets)).collect();
        let heatmap = Heatmap {
            columns: &columns,
            objective_us: values.first().copied().flatten(),
            range_us: None,
            marks: &[Mark { column: cursor, letter: 'P', role: Role::Transfer }],
            ticks: &[Tick { column: cursor, label: "12:00:00".into() }],
            cursor: Some(Cursor { column: cursor, row }),
            skin,
        };
        heatmap.render(area, &mut buffer);
        heatmap.read(area, Cursor { column: cursor, row });
        for pair in values.chunks(3) {
            let at = |index: usize| pair.get(index).copied().flatten();
            let amounts = Amounts { owned: at(0), load: at(1), target: at(2), full: at(1).unwrap_or(1.0) };
            Bullet { amounts, skin }.render(area, &mut buffer);
            let rank = Rank { label: "1st", p50_us: at(0), p99_us: at(1), completes_quorum: true };
            let decider = Decider { name: "n", share: at(2).unwrap_or(0.0), role: Role::Text };
            Ranks { ranks: &[rank], deciders: &[decider], skin }.render(area, &mut buffer);
        }
    }

    #[test]
    fn truncated_text_fits(text in "\\PC{0,30}", columns in 0u16..20) {
        prop_assert!(paint::width(&paint::truncate_to(&text, columns, '~')) <= columns);
    }
}
