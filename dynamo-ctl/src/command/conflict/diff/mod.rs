//! `conflict diff`: compares two siblings of a key.

mod bytes;
mod difference;
mod json;
mod text;

use dynamo_types::key::Value;
use dynamo_types::wire::client::{Got, Sibling};

use super::json::Json;
use super::view::{Kind, ValueFormat, is_structured};
use super::{gzip, read};
use crate::args::data_args::{Place, ReadArgs};
use crate::command::conflict::diff::difference::{Change, Difference};
use crate::data::read::chosen;
use crate::prelude::*;
use crate::text::is_terminal_safe;

/// Show the differences between two siblings.
///
/// JSON is compared by structure: the paths (as in RFC 6901) that were added, removed or changed. Text is
/// compared line by line, anything else byte by byte. A tombstone is treated as empty. Siblings are numbered
/// as in `conflict show`; by default the first two are compared. The table compares the text inside gzip values
/// of up to 1 MiB, except with `--as hex`.
///
/// In machine output, `from` and `to` are strings with the JSON text if parsing would change it, as it does
/// duplicate fields and numbers beyond 64 bits.
#[derive(Debug, Args)]
pub(super) struct ConflictDiff {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    /// The sibling to compare, numbered from 1.
    #[arg(value_name = "N", requires = "to")]
    from: Option<usize>,
    /// The sibling to compare it with.
    #[arg(value_name = "M")]
    to: Option<usize>,
    #[command(flatten)]
    place: Place,
    /// How values are compared.
    #[arg(long = "as", value_name = "FORM", default_value = "auto")]
    form: ValueFormat,
    #[command(flatten)]
    read: ReadArgs,
}

#[derive(Debug, Serialize)]
struct DiffHead {
    bucket: Name,
    key: JsonBytes,
    from: usize,
    to: usize,
    compared_as: String,
    same: bool,
}

impl Subcommand for ConflictDiff {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Quorum, Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl conflict diff cart:42",
        "dynamo-ctl conflict diff cart:42 1 3",
        "dynamo-ctl conflict diff cart:42 --as text",
        "dynamo-ctl conflict diff cart:42 -o jsonl",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.place.key(&self.key)?;
        let client = app.client().await?;
        let options = self.read.options(app);
        let got = client.get_any(&self.place.bucket, &key, &options).await?;
        if got.siblings.is_empty() {
            return Err(read::missing(app, &self.place.bucket, &key).await.into());
        }
        if let Some(data_type) = dynamo_client::DataType::of(&got) {
            let error = format!("nothing to compare: the key is a {data_type}, and has no siblings");
            return Err(Problem::new(Exit::NotFound, "no-such-sibling", error)
                .with_hint("`dynamo-ctl inspect` compares its replicas")
                .into());
        }
        let (from, to) = self.numbers(&got, &mut app.output)?;
        let one = bytes_of(chosen(&got, from)?);
        let other = bytes_of(chosen(&got, to)?);
        let unpacks = app.output.format().is_table() && self.form != ValueFormat::Hex;
        let [one_text, other_text] =
            if unpacks { [one, other].map(|value| gzip::whole_text(value?)) } else { [None, None] };
        if one_text.is_some() || other_text.is_some() {
            app.output.note("comparing the text inside gzip; use --as hex for the stored bytes");
        }
        let (kind, differences) =
            compare(self.form, one_text.as_deref().or(one), other_text.as_deref().or(other))?;
        let head = DiffHead {
            bucket: self.place.bucket.clone(),
            key: key.as_bytes().into(),
            from,
            to,
            compared_as: variant_name(&kind),
            same: one == other,
        };
        print(&mut app.output, head, differences)?;
        Ok(Exit::Ok)
    }
}

impl ConflictDiff {
    fn numbers(&self, got: &Got, output: &mut Output) -> Result<(usize, usize), Problem> {
        if let (Some(from), Some(to)) = (self.from, self.to) {
            return Ok((from, to));
        }
        match got.siblings.len() {
            1 => {
                let error = "nothing to compare: the key has only one value";
                Err(Problem::new(Exit::NotFound, "no-such-sibling", error))
            }
            2 => Ok((1, 2)),
            several => {
                output.note(&format!(
                    "comparing the first two of {several} siblings; give two sibling numbers to \
                     compare others"
                ));
                Ok((1, 2))
            }
        }
    }
}

fn bytes_of(sibling: &Sibling) -> Option<&[u8]> {
    sibling.value.as_ref().map(Value::as_bytes)
}

/// Returns the format used for the comparison, and the differences. A tombstone is treated as empty.
fn compare(
    form: ValueFormat,
    one: Option<&[u8]>,
    other: Option<&[u8]>,
) -> Result<(Kind, Vec<Difference>), Problem> {
    let values = || [one, other].into_iter().flatten();
    let kind = match form {
        ValueFormat::Json => Kind::Json,
        ValueFormat::Text => Kind::Text,
        ValueFormat::Auto if values().all(is_structured) => Kind::Json,
        ValueFormat::Auto if values().all(is_terminal_safe) => Kind::Text,
        ValueFormat::Hex | ValueFormat::Auto => Kind::Hex,
    };
    let differences = match kind {
        Kind::Json => json::compare(parsed(one)?.as_ref(), parsed(other)?.as_ref()),
        Kind::Text => text::compare(one.unwrap_or_default(), other.unwrap_or_default()),
        Kind::Hex | Kind::Deletion => bytes::compare(one.unwrap_or_default(), other.unwrap_or_default()),
    };
    Ok((kind, differences))
}

fn parsed(value: Option<&[u8]>) -> Result<Option<Json<'_>>, Problem> {
    let Some(value) = value else { return Ok(None) };
    let no_json = |error: serde_json::Error| {
        Problem::new(Exit::Refused, "no-json", "a sibling is not valid JSON").because(error.to_string())
    };
    Json::parse(value).map(Some).map_err(no_json)
}

fn print(output: &mut Output, head: DiffHead, differences: Vec<Difference>) -> Result<(), Stop> {
    if output.format().is_table() {
        let mut lines = vec![title(&head, &differences)];
        lines.extend(differences.into_iter().flat_map(|difference| difference.lines));
        return Ok(output.summary("conflict-diff", head, lines, "")?);
    }
    Ok(output.list("conflict-diff", head, differences)?)
}

fn title(head: &DiffHead, differences: &[Difference]) -> String {
    let DiffHead { from, to, compared_as, same, .. } = head;
    if *same {
        return format!("siblings {from} and {to} have the same value");
    }
    if differences.is_empty() {
        return format!(
            "sibling {from} -> {to}, as {compared_as}: only the formatting differs; use --as hex to see it"
        );
    }
    let different = differences.iter().filter(|difference| difference.change != Change::Same).count();
    format!("sibling {from} -> {to}, as {compared_as}: {}", count(different as u64, "difference"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn diff_lines(one: Option<&str>, other: Option<&str>) -> (Kind, String) {
        let (kind, differences) =
            compare(ValueFormat::Auto, one.map(str::as_bytes), other.map(str::as_bytes)).unwrap();
        let lines: Vec<String> = differences.into_iter().flat_map(|difference| difference.lines).collect();
        (kind, lines.join("\n"))
    }

    #[test]
    fn auto_picks_a_format_that_fits_both_values() {
        assert_eq!(diff_lines(Some("[1]"), Some("[1]")), (Kind::Json, String::new()));
        assert_eq!(diff_lines(Some("[1]"), Some("milk")).0, Kind::Text);
        assert_eq!(diff_lines(Some("[1]"), Some("\u{1b}")).0, Kind::Hex);
        assert_eq!(diff_lines(None, Some("milk")), (Kind::Text, "+ milk".into()), "a deletion is nothing");
        assert_eq!(diff_lines(Some("[1]"), None), (Kind::Json, "- (root)  [1]".into()));
        assert_eq!(compare(ValueFormat::Json, Some(b"milk"), None).unwrap_err().exit.code(), 9);
    }
}
