//! Tests of the output formats.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use serde_json::Value;

use super::*;

/// A writer that captures its output.
#[derive(Clone, Default)]
pub(crate) struct Page(Arc<Mutex<Vec<u8>>>);

impl Page {
    pub(crate) fn text(&self) -> String {
        String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
    }
}

impl Write for Page {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An `Output` with its captured standard output and standard error.
pub(crate) fn captured(format: Option<Format>, is_terminal: bool) -> (Output, Page, Page) {
    let out = Page::default();
    let err = Page::default();
    let output = Output {
        format,
        is_terminal,
        is_interactive: false,
        shape: Shape::default(),
        fields: Vec::new(),
        filter: None,
        cluster_options: String::new(),
        has_announced: false,
        columns: || None,
        frame: None,
        colour: false,
        verbose: false,
        out: Box::new(out.clone()),
        err: Box::new(err.clone()),
    };
    (output, out, err)
}

#[derive(Serialize)]
struct Fruit {
    name: &'static str,
    weight_grams: u64,
    colours: Vec<&'static str>,
}

impl Item for Fruit {
    const KIND: &str = "fruit";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NAME", |row| cell(row.name).good()),
        Column::new("WEIGHT", |row| cell(format!("{}g", row.weight_grams))),
        Column::wide("COLOURS", |row| cell(row.colours.join(" "))),
    ];

    fn name(&self) -> String {
        self.name.to_owned()
    }
}

#[derive(Serialize)]
struct Basket {
    owner: &'static str,
}

fn basket() -> Document<Basket, Fruit> {
    Document {
        kind: "basket",
        head: Basket { owner: "ann" },
        lines: vec!["ann's basket".into()],
        items: vec![
            Fruit { name: "apple", weight_grams: 150, colours: vec!["red", "green"] },
            Fruit { name: "fig, \"dried\"", weight_grams: 9, colours: vec![] },
        ],
    }
}

fn written(format: Format) -> String {
    let (mut output, out, _) = captured(Some(format), false);
    output.document(&basket()).unwrap();
    out.text()
}

#[test]
fn renders_a_table() {
    assert_eq!(
        written(Format::Table),
        "ann's basket\nNAME          WEIGHT\napple         150g\nfig, \"dried\"  9g\n"
    );
    assert!(written(Format::Wide).contains("red green"));
}

#[test]
fn json_includes_schema_and_kind() {
    let json: Value = serde_json::from_str(&written(Format::Json)).unwrap();
    assert_eq!(
        (&json["schema"], &json["kind"], &json["owner"]),
        (&1.into(), &"basket".into(), &"ann".into())
    );
    assert_eq!(json["items"][0]["weight_grams"], 150);
    let lines = written(Format::Jsonl);
    assert_eq!(lines.lines().count(), 3);
    assert_eq!(lines.lines().next().unwrap(), r#"{"kind":"basket","owner":"ann","schema":1}"#);
    let first: Value = serde_json::from_str(lines.lines().nth(1).unwrap()).unwrap();
    assert_eq!(
        (&first["schema"], &first["kind"], &first["name"]),
        (&1.into(), &"fruit".into(), &"apple".into())
    );
}

/// Records, at each write, how many rows have been serialized.
struct RecordingWriter {
    serialized: Arc<AtomicUsize>,
    seen: Arc<Mutex<Vec<usize>>>,
}

impl Write for RecordingWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.seen.lock().unwrap().push(self.serialized.load(Relaxed));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Counts how often it is serialized.
struct Counted(Arc<AtomicUsize>);

impl Serialize for Counted {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.fetch_add(1, Relaxed);
        Fruit { name: "fig", weight_grams: 9, colours: vec![] }.serialize(serializer)
    }
}

impl Item for Counted {
    const KIND: &str = "fruit";
    const COLUMNS: &[Column<Self>] = &[];

    fn name(&self) -> String {
        String::new()
    }
}

#[test]
fn rows_are_serialized_lazily() {
    for format in [Format::Json, Format::Jsonl, Format::Csv] {
        let serialized = Arc::new(AtomicUsize::new(0));
        let seen = Arc::new(Mutex::new(Vec::new()));
        let (mut output, ..) = captured(Some(format), false);
        output.out =
            Box::new(RecordingWriter { serialized: Arc::clone(&serialized), seen: Arc::clone(&seen) });
        let items = (0..5).map(|_| Counted(Arc::clone(&serialized))).collect();
        output.list("basket", (), items).unwrap();
        let mut seen = seen.lock().unwrap().clone();
        seen.dedup();
        let last: Vec<usize> = (serialized.load(Relaxed) - 4..=serialized.load(Relaxed)).collect();
        assert!(seen.ends_with(&last), "{format:?}: {seen:?}");
    }
}

#[test]
fn csv_is_quoted_where_it_must_be() {
    assert_eq!(
        written(Format::Csv),
        "colours,kind,name,schema,weight_grams\n\
         \"[\"\"red\"\",\"\"green\"\"]\",fruit,apple,1,150\n\
         [],fruit,\"fig, \"\"dried\"\"\",1,9\n"
    );
}

#[test]
fn name_format_prints_only_names() {
    assert_eq!(written(Format::Name), "apple\nfig, \"dried\"\n");
}

#[test]
fn document_without_items_prints_its_summary() {
    for (format, wanted) in [
        (Format::Jsonl, "{\"kind\":\"basket\",\"owner\":\"ann\",\"schema\":1}\n"),
        (Format::Csv, "kind,owner,schema\nbasket,ann,1\n"),
        (Format::Table, "ann's basket\n"),
    ] {
        let (mut output, out, _) = captured(Some(format), false);
        let lines = vec!["ann's basket".to_owned()];
        let head = Basket { owner: "ann" };
        output.document(&Document::plain("basket", head, lines)).unwrap();
        assert_eq!(out.text(), wanted);
    }
}

#[test]
fn name_format_omits_summary_and_footer_lines() {
    let (mut output, out, _) = captured(Some(Format::Name), false);
    output.summary("basket", Basket { owner: "ann" }, vec!["ann's basket".into()], "ann").unwrap();
    assert_eq!(out.text(), "ann\n");
    for (format, wanted) in [(Format::Table, "one\ntwo\n"), (Format::Name, "")] {
        let (mut output, out, _) = captured(Some(format), false);
        let document = Document::plain("basket", (), vec!["one".into()]);
        output.document_with_footer(&document, &["two".to_owned()]).unwrap();
        assert_eq!(out.text(), wanted);
    }
}

#[test]
fn errors_follow_the_output_format() {
    let problem = Problem::usage("no");
    let (mut output, _, err) = captured(Some(Format::Json), false);
    output.problem(&problem);
    assert_eq!(serde_json::from_str::<Value>(&err.text()).unwrap()["code"], "usage");
    let (mut output, _, err) = captured(None, false);
    output.problem(&problem);
    assert_eq!(err.text(), "error: no\n");
    let (mut output, _, err) = captured(None, true);
    output.is_interactive = true;
    output.problem(&problem);
    assert_eq!(err.text(), "error[usage]: no\n");
}

#[test]
fn tables_escape_control_characters() {
    assert_eq!(safe("a\u{1b}[2Jb"), "a\\u{1b}[2Jb");
    assert_eq!(safe("zürich"), "zürich");
}

fn shaped(format: Format, shape: Shape, filter: Option<&str>) -> String {
    let (mut output, out, _) = captured(Some(format), false);
    output.shape = shape;
    output.filter = filter.map(|filter| Filter::new(filter).unwrap());
    output.document(&basket()).unwrap();
    out.text()
}

#[test]
fn columns_are_chosen_ordered_and_named_by_heading_or_field() {
    let shape = || Shape {
        columns: vec!["weight-grams".into(), "NAME".into()],
        sort_by: Some("weight_grams".into()),
        no_headers: false,
    };
    assert_eq!(
        shaped(Format::Table, shape(), None),
        "ann's basket\nWEIGHT GRAMS  NAME\n9             fig, \"dried\"\n150           apple\n"
    );
    assert_eq!(
        shaped(Format::Csv, shape(), None),
        "weight_grams,name\n9,\"fig, \"\"dried\"\"\"\n150,apple\n"
    );
    let json: Value = serde_json::from_str(&shaped(Format::Json, shape(), None)).unwrap();
    assert_eq!(json["items"][0], serde_json::json!({"name": "fig, \"dried\"", "weight_grams": 9}));
    assert_eq!(json["owner"], "ann", "what belongs to the whole stays");
    let line = shaped(Format::Jsonl, shape(), None);
    assert!(line.lines().nth(1).unwrap().contains("\"kind\":\"fruit\""), "{line}");
    assert_eq!(shaped(Format::Name, shape(), None), "fig, \"dried\"\napple\n");
}

#[test]
fn no_headers_prints_only_rows() {
    let shape = || Shape { no_headers: true, ..Shape::default() };
    assert_eq!(shaped(Format::Table, shape(), None), "apple         150g\nfig, \"dried\"  9g\n");
    assert_eq!(shaped(Format::Csv, shape(), None).lines().count(), 2);
}

#[test]
fn filter_applies_to_the_document_or_each_line() {
    let filter = Some(".items[] | .name, .weight_grams");
    assert_eq!(shaped(Format::Json, Shape::default(), filter), "apple\n150\nfig, \"dried\"\n9\n");
    assert_eq!(shaped(Format::Jsonl, Shape::default(), Some(".kind")), "basket\nfruit\nfruit\n");
}

#[test]
fn csv_columns_are_the_union_of_row_fields() {
    #[derive(Serialize)]
    struct Node {
        name: &'static str,
        #[serde(skip_serializing_if = "Option::is_none")]
        hints: Option<u64>,
    }
    impl Item for Node {
        const KIND: &str = "node";
        const COLUMNS: &[Column<Self>] = &[Column::new("NODE", |row| cell(row.name))];

        fn name(&self) -> String {
            self.name.to_owned()
        }
    }
    let (mut output, out, _) = captured(Some(Format::Csv), false);
    let items = vec![Node { name: "n1", hints: None }, Node { name: "n2", hints: Some(3) }];
    output.list("nodes", (), items).unwrap();
    assert_eq!(out.text(), "hints,kind,name,schema\n,node,n1,1\n3,node,n2,1\n");
}

#[test]
fn streams_support_columns_but_not_sorting() {
    let fruit = || Fruit { name: "apple", weight_grams: 150, colours: vec![] };
    let (mut output, out, _) = captured(Some(Format::Jsonl), false);
    output.shape.columns = vec!["name".into()];
    output.json_line(Fruit::KIND, &fruit()).unwrap();
    assert_eq!(out.text(), "{\"kind\":\"fruit\",\"name\":\"apple\",\"schema\":1}\n");
    output.shape.sort_by = Some("name".into());
    assert!(matches!(
        crate::problem::Stop::from(output.json_line(Fruit::KIND, &fruit()).unwrap_err()),
        crate::problem::Stop::Problem(problem) if problem.exit.code() == 2
    ));
}

#[test]
fn frame_is_buffered_and_written_as_one_timestamped_line() {
    let (mut output, out, err) = captured(Some(Format::Json), false);
    output.begin_frame();
    output.document(&basket()).unwrap();
    output.note("more");
    assert_eq!((out.text(), err.text()), (String::new(), String::new()));
    let frame = output.end_frame();
    assert_eq!(frame.document.as_ref().unwrap()["items"][0]["name"], "apple");
    let notes = frame.notes.clone();
    output.write_frame(&frame, &notes).unwrap();
    assert_eq!((out.text().lines().count(), err.text().as_str()), (1, "note: more\n"));
    let line: Value = serde_json::from_str(&out.text()).unwrap();
    assert_eq!(line["at"], frame.at);
}

#[test]
fn all_formats_escape_control_characters_on_a_terminal() {
    const UNTRUSTED: &str = "a\u{9b}31mb\u{1b}[2Jc\u{7f}\rd";
    let document = || Document {
        kind: "basket",
        head: Basket { owner: UNTRUSTED },
        lines: vec![UNTRUSTED.to_owned()],
        items: vec![Fruit { name: UNTRUSTED, weight_grams: 1, colours: vec![] }],
    };
    let of = |text: &str| text.chars().any(|character| character.is_control() && character != '\n');
    let formats = [Format::Table, Format::Wide, Format::Json, Format::Jsonl, Format::Csv, Format::Name];
    for format in formats {
        let (mut output, out, err) = captured(Some(format), true);
        output.document(&document()).unwrap();
        output.problem(&Problem::usage(UNTRUSTED));
        output.note(UNTRUSTED);
        output.eprint_json("basket", &Basket { owner: UNTRUSTED }).unwrap();
        assert!(!of(&out.text()) && !of(&err.text()), "{format:?}: {:?} {:?}", out.text(), err.text());
    }
    let (mut output, out, _) = captured(Some(Format::Json), true);
    output.filter = Some(Filter::new(".owner, .items[]").unwrap());
    output.document(&document()).unwrap();
    assert!(!of(&out.text()), "{:?}", out.text());
    let (mut output, out, _) = captured(Some(Format::Csv), false);
    output.document(&document()).unwrap();
    assert!(out.text().contains(UNTRUSTED), "a pipe gets what there is: {:?}", out.text());
}
