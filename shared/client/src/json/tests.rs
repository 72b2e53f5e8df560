use dynamo_testkit::values::Values;

use super::*;

fn parsed(text: &str) -> Json<'_> {
    Json::parse(text.as_bytes()).unwrap()
}

#[test]
fn generated_documents_are_written_as_they_were_read() {
    for seed in 0..2_000 {
        let text = Values::new(seed).item();
        let json = parsed(&text);
        assert_eq!(json.to_string(), text);
        assert_eq!(parsed(&json.pretty()).identity(), json.identity(), "{text}");
        let cut = usize::try_from(seed).unwrap() % text.len();
        assert!(Json::parse(&text.as_bytes()[..cut]).is_err(), "{text}");
    }
}

#[test]
fn deep_nesting_is_an_error() {
    assert!(Json::parse(["[".repeat(9_000), "]".repeat(9_000)].concat().as_bytes()).is_err());
}

#[test]
fn identity_ignores_only_notation() {
    for (one, other, is_same) in [
        ("[1.0, 1e-07, 1200, -0.0]", "[1,0.0000001,1.2E+3,0]", true),
        (r#"{"b": "\u00e9\/", "\u0061": 1}"#, r#"{"a":1,"b":"é/"}"#, true),
        ("9007199254740993", "9007199254740992", false),
        ("10", "1", false),
        ("-1", "1", false),
        ("1", r#""1""#, false),
        (r#"{"a":1,"a":2}"#, r#"{"a":2,"a":1}"#, false),
        (r#""\ud83d""#, r#""\\ud83d""#, false),
    ] {
        assert_eq!(parsed(one).identity() == parsed(other).identity(), is_same, "{one} and {other}");
    }
}

#[test]
fn rounding_differs_from_removing_or_changing_a_number() {
    for (input, output, is_rounded) in [
        ("[1234567890123456789]", "[1234567890123456800]", true),
        ("[9007199254740993,9007199254740992]", "[9007199254740992]", true),
        ("[0.123456789012345678901]", "[0.12345678901234568]", true),
        ("[1e999]", "[1.7976931348623157e+308]", true),
        ("[1234567890123456789]", "[1234567890123456790]", false),
        ("[1234567890123456789,7]", "[7]", false),
        ("[0.10000000000000001,1.0]", "[0.1,1]", false),
    ] {
        assert_eq!(number::find_rounded(&[parsed(input)], &parsed(output)).is_some(), is_rounded, "{input}");
    }
}

#[test]
fn machine_output_never_rounds() {
    assert_eq!(parsed("[1798865081.0268939]").to_output().to_string(), "[1798865081.0268939]");
    assert_eq!(parsed("[18446744073709551617]").to_output(), "[18446744073709551617]");
}
