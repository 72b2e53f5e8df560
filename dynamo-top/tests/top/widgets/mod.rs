//! Snapshot and property tests of each widget across glyph sets, colour depths and sizes.
//! `INSTA_UPDATE=always` updates the snapshots.

use clap::ValueEnum;
use dynamo_top::tui::glyphs::Glyphs;
use dynamo_top::tui::keymap::{Context, Keymap};
use dynamo_top::tui::pane::Pane;
use dynamo_top::tui::theme::{Depth, Role, Scheme, Theme};
use dynamo_top::tui::widget::Skin;
use dynamo_top::tui::widget::bullet::{self, Amounts};
use dynamo_top::tui::widget::footer::{Footer, Hint};
use dynamo_top::tui::widget::heatmap::{Bucket, Cursor, Heatmap, Mark, Tick};
use dynamo_top::tui::widget::help::Help;
use dynamo_top::tui::widget::lines::{Lines, Series, decades};
use dynamo_top::tui::widget::matrix::{self, Matrix};
use dynamo_top::tui::widget::paint;
use dynamo_top::tui::widget::ranks::{Decider, Rank, Ranks};
use dynamo_top::tui::widget::ring::{self, Label, Range, Ring};
use dynamo_top::tui::widget::spark;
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

/// An even load of 1, except that range 64, at three o'clock, has `hot`.
fn ranges(hot: f64) -> Vec<Range> {
    let mut ranges = vec![Range { load: 1.0, role: Role::Accent, stands_out: false, mark: None }; 256];
    ranges[64] = Range { load: hot, role: Role::Warn, stands_out: hot > 3.0, mark: None };
    ranges
}

fn draw_ring(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let mut ranges = ranges(12.0);
    for range in &mut ranges[100..140] {
        *range = Range { role: Role::Transfer, mark: Some(ring::Mark::Track), ..*range };
    }
    ranges[200] = Range { load: 0.0, role: Role::Bad, stands_out: true, mark: Some(ring::Mark::NoQuorum) };
    let labels = [Label { range: 64, text: "1".into(), role: Role::Warn }];
    Ring { ranges: &ranges, labels: &labels, centre: &[("266".into(), Role::Text)], skin }
        .render(area, buffer);
}

#[test]
fn ring() {
    insta::assert_snapshot!("ring_glyphs", in_all_glyphs(36, 14, draw_ring));
}

#[test]
fn a_bar_on_the_ring_is_as_long_as_its_load_however_narrow() {
    let reach = |load| {
        let mut ranges = ranges(load);
        ranges[192] = Range { load: 40.0, ..ranges[64] };
        let ring = Ring { ranges: &ranges, labels: &[], centre: &[], skin: skin(Glyphs::Braille) };
        let picture = text(&drawn(100, 48, |area, buffer| ring.render(area, buffer)));
        picture.lines().map(|line| line.chars().count()).max().unwrap()
    };
    let [none, half, full] = [0.0, 20.0, 40.0].map(reach);
    assert!(full - none > 16 && (full - half).abs_diff(half - none) <= 2, "{none} {half} {full}");
}

#[test]
fn a_click_on_a_spike_finds_its_range() {
    for glyphs in Glyphs::value_variants() {
        let ranges = ranges(40.0);
        let ring = Ring { ranges: &ranges, labels: &[], centre: &[], skin: skin(*glyphs) };
        let picture = drawn(44, 20, |area, buffer| ring.render(area, buffer));
        let hot = skin(*glyphs).colour(Role::Warn);
        let mut spike = picture.area.positions().filter(|at| picture[*at].fg == hot).peekable();
        assert!(spike.peek().is_some());
        assert!(spike.all(|at| ring.placement(picture.area).at(at, 256).contains(&64)), "{glyphs:?}");
    }
}

fn draw_lines(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let line = |usual: f64, late: f64| -> Vec<_> {
        (0..60).map(|at| (!(20..26).contains(&at)).then_some(if at < 45 { usual } else { late })).collect()
    };
    let series = [
        Series { values: &line(2e3, 4e3), role: Role::Accent, letter: '.' },
        Series { values: &line(2e4, 6e5), role: Role::Warn, letter: '*' },
    ];
    let failures: Vec<_> = (0..60).map(|at| (20..26).contains(&at)).collect();
    Lines {
        series: &series,
        failures: &failures,
        stalls: &[(40, 5e5)],
        marks: &[Mark { column: 10, letter: 'D', role: Role::Bad }],
        target_us: 3e5,
        decades: [3.0, 6.0],
        skin,
    }
    .render(area, buffer);
}

#[test]
fn lines() {
    insta::assert_snapshot!("lines_low", in_all_glyphs(38, 4, draw_lines));
    insta::assert_snapshot!("lines_tall", in_all_glyphs(60, 10, draw_lines));
}

fn draw_bullets(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let loads = [Some(11.0), Some(17.5), Some(6.3), Some(40.0), None];
    for (row, load) in area.rows().zip(loads) {
        bullet::line(Amounts { load, fair: Some(11.0), full: 20.0 }, area.width, skin).render(row, buffer);
    }
}

#[test]
fn bullet() {
    insta::assert_snapshot!("bullet_glyphs", in_all_glyphs(20, 5, draw_bullets));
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
                    role: if row * column > 32 { Role::Warn } else { Role::Text },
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
        let amounts = Amounts { load: Some(f64::from(n) * 2.0), fair: Some(12.0), full: 20.0 };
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
            Cell { content: Content::Spark { values: history, top: 4.0 }, role: Role::Accent, key: None },
        ]
    };
    (1..=9).map(row).collect()
}

fn draw_table(skin: Skin, area: Rect, buffer: &mut Buffer) {
    let rows = rows();
    let sort = Sort { column: 4, descending: true };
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
            for draw in [draw_ring, draw_lines, draw_bullets, draw_heatmap, draw_ranks, draw_matrix, draw_table, draw_footer, draw_help] {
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
        spark::line(&values, 1.0, width, Role::Text, skin).render(area, &mut buffer);
        let range = |load: &Option<f64>| Range { load: load.unwrap_or(0.0), role: Role::Text, stands_out: true, mark: None };
        let ranges: Vec<Range> = values.iter().map(range).collect();
        let labels = [Label { range: cursor, text: "1".into(), role: Role::Text }];
        Ring { ranges: &ranges, labels: &labels, centre: &[], skin }.render(area, &mut buffer);
        let series = [Series { values: &values, role: Role::Text, letter: '*' }];
        let decades = decades(values.iter().flatten().copied());
        Lines { series: &series, failures: &vec![true; values.len()], stalls: &[(cursor, 5e5)], marks: &[], target_us: 3e5, decades, skin }.render(area, &mut buffer);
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
            let amounts = Amounts { load: at(1), fair: at(2), full: at(0).unwrap_or(1.0) };
            bullet::line(amounts, width, skin).render(area, &mut buffer);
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
