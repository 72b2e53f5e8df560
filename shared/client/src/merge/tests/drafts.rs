use super::*;

fn draft(merge: &Merge) -> String {
    merge.draft(3, |sibling| format!("#{}", sibling + 1)).unwrap()
}

#[test]
fn json_has_markers_only_around_undecided_paths() {
    let merge = merge(
        r#"{"a": [1.0, {}], "b": "x", "c": 1}"#,
        &[r#"{"a": [1.0, {}], "b": "y"}"#, r#"{"a": [1.0, {}], "b": "x", "c": 2}"#],
    );
    let decided = "{\n  \"a\": [\n    1.0,\n    {}\n  ],\n  \"b\": \"y\",\n";
    assert_eq!(
        draft(&merge),
        format!("{decided}<<< #1\n||| ancestor\n  \"c\": 1\n=== #2\n  \"c\": 2\n>>>\n}}\n")
    );
    let edited = format!("\u{feff}{decided}}}\n").replace('\n', "\r\n");
    assert_eq!(merge.value_of_draft(edited.as_bytes()), r#"{"a": [1.0, {}], "b": "y"}"#.into());
    for broken in ["[1 2]", "[1,,]", "{\"a\":\"\\"] {
        assert_eq!(merge.value_of_draft(broken.as_bytes()), broken.into());
    }
}

#[test]
fn text_loses_the_newline_that_the_draft_added() {
    let merge = merge("a\nb", &["a\nx", "a\ny"]);
    assert_eq!(draft(&merge), "a\n<<< #1\nx\n||| ancestor\nb\n=== #2\ny\n>>>\n");
    assert_eq!(merge.value_of_draft(b"a\nx\n"), "a\nx".into());
}
