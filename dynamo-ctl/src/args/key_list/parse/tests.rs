use super::*;

fn list(input: &[u8], format: Option<ListFormat>) -> Result<List, String> {
    let parser = Parser { encoding: KeyEncoding::Utf8, skips_summaries: false };
    parser.parse(input, format).map(|(list, _)| list)
}

fn parse(input: &[u8], format: Option<ListFormat>) -> Result<Vec<Vec<u8>>, String> {
    Ok(list(input, format)?.keys.iter().map(|listed| listed.key.as_bytes().to_vec()).collect())
}

#[test]
fn formats_are_recognised() {
    for input in [
        &b"{a}\n\nb "[..],
        b"\xef\xbb\xbf{a}\r\nb \r\n",
        b"\xff\xfe{\0a\0}\0\n\0b\0 \0",
        b"{a}\0b \0",
        b"kind;Key\r\nkey;{a}\r\n;\r\nkey;b \r\n",
        b"[\n\"{a}\", \"b \"]",
        b"key,kind,schema\n{a},key,1\nkey,kind,schema\nb ,key,1\n",
        b"bucket,key\ncarts,\"{\"\"utf8\"\":\"\"{a}\"\"}\"\ncarts,b \n",
        br#"{"items": [{"member": "m"}], "key": {"utf8": "{a}"}} {"utf8": "b "}"#,
        br#"{"kind": "slowlog"} {"key": null, "key_bytes": 0} [{"utf8": "{a}"}, {"utf8": "b "}]"#,
        br#"{"bucket": "carts", "items": [{"key": {"utf8": "{a}"}}, {"key": {"base64": "YiA="}}]}"#,
    ] {
        assert_eq!(parse(input, None).unwrap(), [&b"{a}"[..], b"b "], "{}", input.escape_ascii());
    }
}

#[test]
fn keys_carry_their_bucket() {
    for (input, is_listing) in [
        (r#"{"items": [{"key": {"utf8": "a"}}], "bucket": "users", "kind": "keys"}"#, true),
        (r#"{"bucket": "users", "key": {"utf8": "a"}, "kind": "key"}"#, true),
        ("key,kind,schema,bucket\na,key,1,users\n", true),
        (r#"{"kind": "conflicts"} {"bucket": "users", "key": {"utf8": "a"}, "kind": "conflict"}"#, false),
        ("bucket,key\nusers,a\n", false),
    ] {
        let expected = Source { bucket: "users".parse().unwrap(), is_listing };
        assert_eq!(
            list(input.as_bytes(), None).unwrap().keys[0].source.as_deref(),
            Some(&expected),
            "{input}"
        );
    }
}

#[test]
fn truncated_and_invalid_lists_are_rejected() {
    for input in [
        &b"ab\0cd"[..],
        b"a\0b\0\n\0",
        b"\0a\0b\0\n",
        b"\xff\xfe\0\0a\0\0\0\n\0\0\0",
        b"\0\0\xfe\xff\0\0\0a\0\0\0\n",
        b"\xff\xfea\0\n\0b",
        b"\xff\xfea\0\x3d\xd8\n\0",
        b"\xff\xfek\0e\0y\0\n\0a\0\x3d\xd8\n\0",
        br#"{"key": "a"} {"key": "#,
        br#"{"name": "a"}"#,
        br#"{"key": {"utf8": "a"}, "schema": 9}"#,
        b"a,key,1,users\nb,key,1,users\n",
        b"key,kind\na",
        b"kind,key\nkey,\"a\n",
        b"key,key_bytes\na,200\n",
        br#"{"key": {"utf8": "a"}, "key_bytes": 200}"#,
        br#"{"key": {"utf8": "a"}, "bucket": null}"#,
        br#"{"key": null}"#,
    ] {
        assert!(parse(input, None).is_err(), "{}", input.escape_ascii());
    }
}

#[test]
fn random_keys_round_trip_and_random_input_never_panics() {
    let alphabet = b"key,;\"{}[]\r\n\0\xff\xfe ";
    for seed in 0..2_000_usize {
        let random = blake3::hash(&seed.to_le_bytes());
        let key: Vec<u8> =
            random.as_bytes()[..=seed % 12].iter().map(|byte| alphabet[usize::from(byte % 16)]).collect();
        _ = parse(&key, None);
        let json = serde_json::json!({ "key": JsonBytes::from(&key[..]) }).to_string();
        assert_eq!(parse(json.as_bytes(), None).unwrap(), [&key[..]]);
        for (format, end) in [(ListFormat::Lines, b'\n'), (ListFormat::Nul, 0)] {
            if !key.contains(&end) {
                assert_eq!(parse(&[&key[..], &[end]].concat(), Some(format)).unwrap(), [&key[..]]);
            }
        }
    }
}

#[test]
fn csv_is_read_as_spreadsheets_save_it() {
    for input in
        ["key,note\na,x\nb,y\n", "key,bucket\na,c\n  \nb,c\n", "sep=;\r\nkey;value\r\na;1\r\nb;2\r\n"]
    {
        assert_eq!(parse(input.as_bytes(), None).unwrap(), [b"a", b"b"], "{input}");
    }
    assert_eq!(parse(b"key\n'=a\n''-\n'b\n", None).unwrap(), [b"=a", b"'-", b"'b"]);
}

#[test]
fn ambiguous_input_needs_a_format() {
    for (input, format) in [
        (r#"["a","b"]"#, ListFormat::Json),
        ("{\"key\":\"a\"}\n{\"key\":\"b\"}\n", ListFormat::Json),
        ("api|key\nuser|a\nuser|b\n", ListFormat::Csv),
        ("key\n\"a\"\nb\n", ListFormat::Csv),
        ("a\rb\n", ListFormat::Text),
        ("a\r\nb\n", ListFormat::Text),
    ] {
        assert!(parse(input.as_bytes(), None).unwrap_err().contains(&format.flag()), "{input}");
        assert_eq!(parse(input.as_bytes(), Some(format)).unwrap(), [b"a", b"b"], "{input}");
    }
}

#[test]
#[ignore = "slow"]
fn a_list_that_is_cut_anywhere_selects_no_other_key_silently() {
    for seed in 0..100_usize {
        let random = blake3::hash(&seed.to_le_bytes());
        let letter = |byte: &u8| char::from(b"ab1,\"[ |"[usize::from(byte % 8)]);
        let keys: Vec<String> =
            random.as_bytes()[..15].chunks(5).map(|key| key.iter().map(letter).collect()).collect();
        let mut csv = csv::Writer::from_writer(b"key\n".to_vec());
        keys.iter().for_each(|key| csv.write_record([key]).unwrap());
        for (input, format) in [
            ((keys.join("\n") + "\n").into_bytes(), ListFormat::Lines),
            ((keys.join("\r\n") + "\r\n").into_bytes(), ListFormat::Text),
            ((keys.join("\0") + "\0").into_bytes(), ListFormat::Nul),
            (serde_json::to_vec(&keys).unwrap(), ListFormat::Json),
            (csv.into_inner().unwrap(), ListFormat::Csv),
        ] {
            assert_eq!(parse(&input, Some(format)).unwrap().concat(), keys.concat().as_bytes());
            for cut in (0..input.len()).map(|end| &input[..end]) {
                for list in [None, Some(format)].into_iter().flat_map(|format| list(cut, format)) {
                    let mut silent = list
                        .keys
                        .iter()
                        .map(|listed| &listed.key)
                        .filter(|key| Some(*key) != list.unterminated.as_ref());
                    let is_listed = |key: &Key| keys.iter().any(|listed| listed.as_bytes() == key.as_bytes());
                    assert!(silent.all(is_listed), "{}", cut.escape_ascii());
                }
            }
        }
    }
}
