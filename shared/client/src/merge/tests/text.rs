use super::*;

#[test]
fn changes_of_different_lines_merge() {
    check(&[
        ["a\nb\n", "A\nb\n", "a\nB\n", "A\nB\n"],
        ["a\nb", "b", "a\nb\nc", "b\nc"],
        ["a\r\nb", "A\r\nb", "a\r\nb\r\nc", "A\r\nb\r\nc"],
        ["a\nb", "A\nb", "a\nb\n", "A\nb\n"],
        ["a", "a", "a\n", "a\n"],
        ["a\nb\n", "a\n", "b\n", ""],
    ]);
}

#[test]
fn overlapping_changes_are_undecided() {
    check(&[
        ["a\nb\nc\n", "a\nx\n", "a\ny\nc\n", "lines 2-3 ChangedDifferently"],
        ["a", "a\nb", "a\nc", "line 2 ChangedDifferently"],
        ["a\nb\n", "a\n", "a\nB\n", "line 2 RemovedAndChanged"],
    ]);
}

#[test]
fn an_edit_among_repeated_lines_counts_once() {
    check(&[
        ["a\nb\nx\nx\nx\nc\nd\n", "A\nb\nx\nx\nc\nd\n", "a\nb\nx\nx\nc\nD\n", "A\nb\nx\nx\nc\nD\n"],
        ["a\nb\nx\nx\nc\nd\n", "A\nb\nx\nx\nx\nc\nd\n", "a\nb\nx\nx\nx\nc\nD\n", "A\nb\nx\nx\nx\nc\nD\n"],
    ]);
}

#[test]
fn a_given_line_gets_its_end() {
    let mut merge = merge("a\nb\n", &["x\nb\n", "y\nb\n"]);
    assert!(merge.rows()[0].path().matches("lines"));
    merge.decide(0, Choice::Value("z".into())).unwrap();
    assert_eq!(outcome(&merge), "z\nb\n");
}
