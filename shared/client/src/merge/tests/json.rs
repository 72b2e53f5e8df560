use super::*;

#[test]
fn rows_say_what_each_side_changed() {
    let merge = merge(
        r#"{"items":[{"sku":"milk","qty":1},{"sku":"tea","qty":1}],"to":{"city":"Oslo"}}"#,
        &[
            r#"{"items":[{"sku":"milk","qty":1},{"sku":"eggs","qty":6}],"to":{"city":"Bergen"}}"#,
            r#"{"items":[{"sku":"milk","qty":2},{"sku":"tea","qty":1}],"to":{"city":"Bodø"}}"#,
        ],
    );
    let line = |row: &Row| {
        format!("{} {} {:?} {:?}", row.path(), row.path().general(), row.change(0), row.change(1))
    };
    assert_eq!(
        Vec::from_iter(merge.rows().iter().map(line)),
        [
            "items[sku=milk].qty items[*].qty Unchanged Changed",
            "items[sku=tea] items[*] Removed Unchanged",
            "items[sku=eggs] items[*] Added Unchanged",
            "to.city to.city Changed Changed",
        ]
    );
    let qty = &merge.rows()[0];
    assert_eq!(qty.ancestor(), Base::Value(&"1".into()));
    assert_eq!(qty.result(), Ok(Some(&"2".into())));
    assert_eq!(outcome(&merge), "to.city ChangedDifferently");
    for pattern in [".", "items", ".items[*]", "items[*].qty", "items[sku=milk].qty", "*[*].*"] {
        assert!(qty.path().matches(pattern), "{pattern}");
    }
    for pattern in ["", "item", "qty", "items.qty", "items[sku=tea]", "items[*].qty.x", "items."] {
        assert!(!qty.path().matches(pattern), "{pattern}");
    }
}

#[test]
fn unusual_names_are_quoted_and_match_themselves() {
    let merge = merge(r#"[{"id":"1","a.b":{"*":0}}]"#, &[r#"[{"id":"1","a.b":{"*":1}}]"#; 2]);
    let path = merge.rows()[0].path();
    assert_eq!(path.to_string(), r#"[id="1"]."a.b"."*""#);
    assert!(path.matches(&path.to_string()) && path.matches(&path.general()));
}

#[test]
fn equal_changes_merge_unless_they_may_be_two_additions() {
    check(&[
        [r#"{"a":"x","b":1}"#, r#"{"a":"y"}"#, r#"{"a":"y"}"#, r#"{"a":"y"}"#],
        ["5", "6", "6", ". Number"],
        [r#"{"n":5}"#, r#"{"n":6}"#, r#"{"n":6.0}"#, "n Number"],
        ["[]", r#"[{"id":7,"qty":1}]"#, r#"[{"id":7,"qty":1}]"#, "[id=7].qty Number"],
        ["[]", r#"[{"id":7}]"#, r#"[{"id":7}]"#, r#"[{"id":7}]"#],
        ["[true]", "[true,true]", "[true,true]", ". UnmatchedItems"],
    ]);
}

#[test]
fn items_need_an_evident_identifier() {
    check(&[
        [r#"["a","b"]"#, r#"["b"]"#, r#"["a","b","c"]"#, r#"["b","c"]"#],
        [r#"["a","a"]"#, r#"["a"]"#, r#"["a","a","c"]"#, ". UnmatchedItems"],
        ["[1,2]", "[1,3]", "[0,2]", ". UnmatchedItems"],
        ["[1,2]", "[1,3]", "[1,2]", "[1,3]"],
        [
            r#"[{"w":"a","n":1}]"#,
            r#"[{"w":"a","n":2}]"#,
            r#"[{"w":"a","n":1},{"w":"b"}]"#,
            r#"[{"w":"a","n":2},{"w":"b"}]"#,
        ],
        [r#"[{"w":"a","v":"x"}]"#, r#"[{"w":"a","v":"y"}]"#, r#"[{"w":"b","v":"x"}]"#, ". UnmatchedItems"],
        [r#"[{"id":1,"n":1}]"#, "[]", r#"[{"id":1,"n":2}]"#, "[id=1] RemovedAndChanged"],
    ]);
    let base = r#"[{"sku":"a","size":1},{"sku":"a","size":2}]"#;
    let values = [r#"[{"sku":"a","size":1}]"#, r#"[{"sku":"a","size":1,"n":2},{"sku":"a","size":2}]"#];
    assert_eq!(outcome(&merge_by(&["sku"], base, &values)), ". UnmatchedItems");
    assert_eq!(outcome(&merge_by(&["sku", "size"], base, &values)), r#"[{"sku":"a","size":1,"n":2}]"#);
}

#[test]
fn a_new_order_is_a_change() {
    let base = r#"["a","b","c"]"#;
    check(&[
        [base, r#"["c","b","a"]"#, r#"["a","c"]"#, r#"["c","a"]"#],
        [base, r#"["c","b","a"]"#, base, r#"["c","b","a"]"#],
        [base, r#"["b","a","c"]"#, r#"["a","c","b"]"#, ". ChangedDifferently"],
        [base, r#"["x","a","b","c"]"#, r#"["a","b","y","c"]"#, r#"["x","a","b","y","c"]"#],
    ]);
}

#[test]
fn changes_of_shape_are_not_spliced() {
    check(&[
        [r#"{"a":null}"#, r#"{"a":["x"]}"#, r#"{"a":["y"]}"#, r#"{"a":["y","x"]}"#],
        [r#"{"a":{"b":1}}"#, r#"{"a":null}"#, r#"{"a":{"b":2}}"#, "a ChangedDifferently"],
        [r#"{"a":1,"a":2}"#, r#"{"a":1,"a":3}"#, r#"{"a":0,"a":2}"#, ". ChangedDifferently"],
    ]);
}

#[test]
fn notation_and_indentation_are_kept() {
    check(&[
        [
            r#"{"z": 1.50, "a": [18446744073709551617], "t": ["caf\u00e9"]}"#,
            r#"{"z": 1.50, "a": [18446744073709551618], "t": ["caf\u00e9"]}"#,
            r#"{"z": 1.50, "a": [18446744073709551617], "t": ["caf\u00e9"], "b": 1e999}"#,
            r#"{"z": 1.50, "a": [18446744073709551618], "t": ["caf\u00e9"], "b": 1e999}"#,
        ],
        [
            "\u{feff}{\r\n\t\"a\": [],\r\n\t\"b\": 1\r\n}\r\n",
            "\u{feff}{\r\n\t\"a\": [\r\n\t\t\"x\"\r\n\t]\r\n}\r\n",
            "\u{feff}{\r\n\t\"a\": [\r\n\t\t\"y\"\r\n\t],\r\n\t\"b\": 1\r\n}\r\n",
            "\u{feff}{\r\n\t\"a\": [\r\n\t\t\"y\",\r\n\t\t\"x\"\r\n\t]\r\n}\r\n",
        ],
        [r#"{"a":"\u00e9","b":1.0}"#, r#"{"b":1,"a":"é"}"#, r#"{"a":"x","b":1}"#, r#"{"b":1,"a":"x"}"#],
    ]);
}

#[test]
fn changes_merge_at_the_deepest_level() {
    let nested = |a: u8, b: u8| {
        format!(r#"{}{{"a":{a},"s":"]}}\"[","b":{b}}}{}"#, r#"[{"id":1,"in":"#.repeat(60), "}]".repeat(60))
    };
    check(&[[&nested(0, 0), &nested(1, 0), &nested(0, 2), &nested(1, 2)]]);
}
