//! `--with`: runs a merge command that reads the siblings on standard input and prints the value.

use std::collections::BTreeMap;

use dynamo_types::key::{VALUE_BYTES_MAX, Value};
use dynamo_types::wire::client::{Ancestor, Got};
use serde_json::value::{RawValue, to_raw_value};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{ChildStdin, ChildStdout};

use super::json_type::JsonTypes;
use super::shell;
use super::targets::Target;
use crate::command::conflict::gzip;
use crate::command::conflict::json::{BYTE_ORDER_MARK, Json, number};
use crate::prelude::*;
use crate::schema::sibling::SiblingForm;

/// One sibling in the merge command's input.
#[derive(Debug, Serialize)]
struct SiblingInput<'a> {
    bucket: &'a Name,
    key: JsonBytes,
    #[serde(flatten)]
    sibling: SiblingForm,
}

/// The field `ancestor`, or an entry of `ancestors`.
#[derive(Serialize)]
struct AncestorInput {
    value: JsonBytes,
    json: Option<Box<RawValue>>,
    written_ms: u64,
    /// The numbers of the siblings with which this line's sibling shares it.
    siblings: Vec<usize>,
}

/// Runs the merge command and returns its output. Fails if the command fails or prints nothing.
pub(super) async fn run(
    command: &str,
    target: &Target,
    got: &Got,
    map: &ClusterMap,
) -> Result<Value, Problem> {
    let mut child =
        shell::spawn(command).map_err(|error| failed("could not be started").because(error.to_string()))?;
    let input = child.stdin.take();
    let output = child.stdout.take();
    let (encoded, merged) = tokio::join!(write_input(input, target, got, map), read_output(output));
    encoded.map_err(|error| failed("input could not be encoded").because(error.to_string()))?;
    let status =
        child.wait().await.map_err(|error| failed("returned no exit status").because(error.to_string()))?;
    let merged = merged.map_err(|error| failed("output could not be read").because(error.to_string()))?;
    // Check the size first: oversized output is not drained, which may itself make the command fail.
    if merged.len() > VALUE_BYTES_MAX {
        return Err(failed(&format!("output exceeds the value size limit of {VALUE_BYTES_MAX} bytes")));
    }
    if !status.success() {
        return Err(failed("failed")
            .because(status.to_string())
            .with_hint("every part of it counts; if one may fail, write it as `{ PART || true; }`"));
    }
    if merged.is_empty() {
        return Err(failed("printed nothing")
            .with_hint("use --delete to delete the key, or `put --update` to write an empty value"));
    }
    if let Some(types) = JsonTypes::of(&got.siblings) {
        types.check(&merged).map_err(|found| {
            failed(&format!("printed {found}"))
                .because("the result must have the JSON type of the siblings")
                .with_hint(
                    "check its field names, and that it prints one value; jq needs -s to read all siblings",
                )
        })?;
    }
    check_numbers(got, &merged)?;
    Ok(Value::from(merged))
}

/// Many JSON tools round long numbers without an error, which would turn one id into another.
fn check_numbers(got: &Got, merged: &[u8]) -> Result<(), Problem> {
    let text = |value: &[u8]| gzip::whole_text(value).unwrap_or_else(|| value.to_vec());
    let merged = text(merged);
    let Ok(output) = Json::parse(&merged) else { return Ok(()) };
    let values = got.siblings.iter().flat_map(|sibling| &sibling.value);
    let texts: Vec<_> = values.map(|value| text(value.as_bytes())).collect();
    let inputs: Vec<_> = texts.iter().flat_map(|text| Json::parse(text)).collect();
    let Some((original, rounded)) = number::find_rounded(&inputs, &output) else { return Ok(()) };
    let [original, rounded] = [original, rounded].map(|number| preview(number.as_bytes(), 40));
    Err(failed(&format!("rounded {original} to {rounded}"))
        .because("jq 1.6 and JavaScript keep only about 16 digits of a number")
        .with_hint("use --union, --keep or --edit, or a program that keeps long numbers"))
}

async fn read_output(output: Option<ChildStdout>) -> std::io::Result<Vec<u8>> {
    let mut merged = Vec::new();
    if let Some(output) = output {
        output.take(VALUE_BYTES_MAX as u64 + 1).read_to_end(&mut merged).await?;
    }
    Ok(merged)
}

fn failed(how: &str) -> Problem {
    Problem::new(Exit::Refused, "command-failed", format!("the command {how}; nothing was written"))
}

/// The field `json`. It is null if a parser would silently drop a part of the value.
fn json_of(value: &Value) -> Option<Box<RawValue>> {
    let bytes = value.as_bytes();
    let json = Json::parse(bytes).ok()?;
    let is_plain = json.is_interoperable() && !bytes.starts_with(BYTE_ORDER_MARK.as_bytes());
    if is_plain { RawValue::from_string(json.to_string()).ok() } else { None }
}

/// Writes a JSON line for each sibling.
async fn write_input(
    input: Option<ChildStdin>,
    target: &Target,
    got: &Got,
    map: &ClusterMap,
) -> std::io::Result<()> {
    let Some(mut input) = input else { return Ok(()) };
    for (index, sibling) in SiblingForm::all(&got.siblings, map).into_iter().enumerate() {
        let fields = SiblingInput { bucket: &target.bucket, key: target.key.as_bytes().into(), sibling };
        // The command may legitimately exit without reading all of its input.
        if input.write_all(encode_line(&fields, got, index)?.as_bytes()).await.is_err() {
            break;
        }
    }
    Ok(())
}

fn encode_line(input: &SiblingInput<'_>, got: &Got, index: usize) -> std::io::Result<String> {
    // The parsed values are added last, because ordinary output would round their numbers.
    let mut fields: BTreeMap<String, Box<RawValue>> =
        serde_json::from_str(&Output::json_text(SiblingForm::KIND, input)?)?;
    let value = got.siblings.get(index).and_then(|sibling| sibling.value.as_ref());
    fields.insert("json".to_owned(), to_raw_value(&value.and_then(json_of))?);
    let mut ancestors: Vec<_> = got.ancestors.iter().filter_map(|one| ancestor_input(one, index)).collect();
    let all_pairs = got.siblings.len() * got.siblings.len().saturating_sub(1) / 2;
    let is_common = got.ancestors.iter().any(|ancestor| ancestor.pairs.len() == all_pairs);
    let common = if is_common { ancestors.pop() } else { None };
    fields.insert("ancestor".to_owned(), to_raw_value(&common)?);
    fields.insert("ancestors".to_owned(), to_raw_value(&ancestors)?);
    Ok(serde_json::to_string(&fields)? + "\n")
}

/// `None` unless it is an ancestor of the sibling with this index.
fn ancestor_input(ancestor: &Ancestor, index: usize) -> Option<AncestorInput> {
    let own_pairs = ancestor.pairs.iter().filter(|(one, other)| *one == index || *other == index);
    let siblings: Vec<_> =
        own_pairs.map(|&(one, other)| 1 + if one == index { other } else { one }).collect();
    (!siblings.is_empty()).then(|| AncestorInput {
        value: ancestor.value.as_bytes().into(),
        json: json_of(&ancestor.value),
        written_ms: ancestor.wall_ms,
        siblings,
    })
}

#[cfg(test)]
mod tests {
    use dynamo_types::key::Key;
    use serde_json::Value as Json;

    use super::*;
    use crate::tests::siblings;

    async fn run_merge(command: &str) -> Result<String, Problem> {
        run_on(command, &siblings::got(&[Some(b"[\"milk\"]"), Some(b"\xff"), None])).await
    }

    async fn run_on(command: &str, got: &Got) -> Result<String, Problem> {
        let target = Target { bucket: "default".parse().unwrap(), key: Key::new("cart:42").unwrap() };
        let merged = run(command, &target, got, &crate::schema::sample::map()).await?;
        Ok(String::from_utf8(merged.as_bytes().to_vec()).unwrap())
    }

    #[tokio::test]
    async fn siblings_go_in_as_json_lines_and_the_value_comes_out() {
        let echoed = run_merge("cat").await.unwrap();
        let lines: Vec<Json> = echoed.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(lines.len(), 3);
        assert_eq!((&lines[0]["schema"], &lines[0]["kind"]), (&1.into(), &"sibling".into()));
        assert_eq!((&lines[0]["key"]["utf8"], &lines[0]["bucket"]), (&"cart:42".into(), &"default".into()));
        assert_eq!(
            (&lines[0]["value"]["utf8"], &lines[0]["json"][0]),
            (&"[\"milk\"]".into(), &"milk".into())
        );
        assert_eq!((&lines[1]["value"]["base64"], &lines[1]["json"]), (&"/w==".into(), &Json::Null));
        assert_eq!((&lines[2]["deleted"], &lines[2]["value"]), (&true.into(), &Json::Null));
        assert_eq!(
            run_merge("printf 'milk\\neggs\\n'").await.unwrap(),
            "milk\neggs\n",
            "byte for byte, input unread"
        );
    }

    #[tokio::test]
    async fn ancestors_are_fields_and_never_lines() {
        let mut got = siblings::got(&[Some(b"a"), Some(b"b"), Some(b"c")]);
        let ancestor = |value: &'static str, pairs: &[(usize, usize)]| Ancestor {
            value: value.into(),
            wall_ms: 7,
            pairs: pairs.to_vec(),
        };
        let lines = async |got: &Got| -> Vec<Json> {
            run_on("cat", got)
                .await
                .unwrap()
                .lines()
                .map(|line| serde_json::from_str(line).unwrap())
                .collect()
        };
        got.ancestors = vec![ancestor("[1]", &[(0, 1), (0, 2), (1, 2)])];
        let common = lines(&got).await;
        assert_eq!(common.iter().map(|line| &line["ancestor"]["json"][0]).collect::<Vec<_>>(), [1, 1, 1]);

        got.ancestors = vec![ancestor("[1]", &[(0, 1), (0, 2)]), ancestor("[2]", &[(1, 2)])];
        let last = lines(&got).await.remove(2);
        assert_eq!(last["ancestor"], Json::Null, "an older ancestor would bring back a removed item");
        let entry =
            |index: usize| [&last["ancestors"][index]["json"][0], &last["ancestors"][index]["siblings"][0]];
        assert_eq!([entry(0), entry(1)], [[1, 1], [2, 2]]);
    }

    #[tokio::test]
    async fn json_is_replaced_only_with_json_of_its_type() {
        let got = siblings::got(&[Some(br#"{"a":1}"#), Some(br#"{"a":2}"#), None]);
        for (command, found) in [
            ("echo null", "printed null, not a JSON object"),
            ("echo []", "printed an array, not a JSON object"),
            ("echo {}; echo {}", "printed invalid JSON (trailing characters"),
            ("echo {", "printed invalid JSON"),
        ] {
            let refused = run_on(command, &got).await.unwrap_err();
            assert!(refused.error.contains(found), "{refused:?}");
        }
        assert_eq!(run_on("echo {}", &got).await.unwrap(), "{}\n");
    }

    #[tokio::test]
    async fn a_failed_or_silent_command_is_an_error() {
        let invalid = run_merge("echo half a value; exit 3").await.unwrap_err();
        assert_eq!(
            (invalid.exit.code(), invalid.error.as_str()),
            (9, "the command failed; nothing was written")
        );
        assert_eq!(invalid.cause.unwrap(), "exit status: 3");
        assert_eq!(
            run_merge("true").await.unwrap_err().error,
            "the command printed nothing; nothing was written"
        );
        assert!(run_merge("nowhere-to-be-found 2>&-").await.is_err());
    }

    #[tokio::test]
    async fn large_output_before_reading_does_not_deadlock() {
        let merged = run_merge("head -c 300000 /dev/zero | tr '\\0' x; cat > /dev/null").await.unwrap();
        assert_eq!(merged.len(), 300_000);
    }
}
