//! `--edit`: writes a merge to a file, with conflict markers around its undecided parts, and reads the result.

use std::fs::{self, File};
use std::io::{IsTerminal, Write};

use dynamo_client::merge::{Format, Merge};
use dynamo_types::key::{VALUE_BYTES_MAX, Value};
use dynamo_types::wire::client::Got;
use tempfile::NamedTempFile;
use tokio::process::Command;

use super::json_type::JsonTypes;
use super::strategy::Choice;
use super::targets::Target;
use crate::command::conflict::json::{BYTE_ORDER_MARK, Json, duplicate};
use crate::prelude::*;
use crate::schema::sibling::SiblingForm;

/// Minimum marker length. Markers grow if a value has lines that look like one.
const MARKER_MIN: usize = 7;

/// Without a terminal the editor may be a script, which would go on changing the file forever.
const UNATTENDED_ROUNDS_MAX: u32 = 3;

/// The temporary file being edited. It is deleted on drop unless it is kept.
#[derive(Debug)]
pub(super) struct Draft(NamedTempFile);

impl Draft {
    /// Keeps the file after a failure, so that the edits are not lost, and names it in the hint.
    pub(super) fn keep(self, problem: Problem) -> Problem {
        match self.0.keep() {
            Ok((_, path)) => problem.with_hint(format!("your edits are saved in {}", path.display())),
            Err(_) => problem,
        }
    }
}

/// The editor's standard input and output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Streams {
    Inherited,
    /// The terminal that a question was answered on. The tool's own streams may be pipes.
    Terminal,
}

/// Lets the user finish a merge in an editor. A broken result is opened again, until it is valid or left unchanged.
pub(super) async fn edit(
    target: &Target,
    got: &Got,
    map: &ClusterMap,
    merge: &Merge,
    streams: Streams,
) -> Result<Choice, Problem> {
    let form = Form::new(target, got, map, merge)?;
    let editor = editor(|name| std::env::var(name).ok());
    edit_with(&editor, &form, streams)
        .await
        .map(|(value, draft)| Choice { draft: Some(draft), ..Choice::merged(Some(value), got) })
}

async fn edit_with(editor: &str, form: &Form<'_>, streams: Streams) -> Result<(Value, Draft), Problem> {
    let unfinished =
        |why: &str| Problem::new(Exit::Refused, "not-edited", format!("{why}; nothing was written"));
    let is_attended = !cfg!(test) && std::io::stderr().is_terminal();
    let mut text = form.with_comment(&form.title, form.body.as_bytes());
    let mut last_error: Option<String> = None;
    let mut rounds = 0;
    loop {
        let draft = write_draft(&text, form.suffix())?;
        let path = draft.0.path();
        let ran = run_editor(editor, path, streams).await;
        let edited = fs::read(path).map_err(|error| Problem::unreadable(path, &error))?;
        if let Err(problem) = ran {
            return Err(if edited == text && last_error.is_none() { problem } else { draft.keep(problem) });
        }
        let body = form.without_comments(&edited);
        if body.iter().all(u8::is_ascii_whitespace) {
            return Err(unfinished("the file is empty"));
        }
        if edited == text {
            return Err(match last_error {
                Some(why) => draft.keep(unfinished(&why)),
                None => unfinished("the file was not modified"),
            });
        }
        let why = match form.parse(&body) {
            Ok(value) => return Ok((value, draft)),
            Err(why) => why,
        };
        rounds += 1;
        let is_repeat = last_error.as_ref() == Some(&why);
        if !is_attended && (is_repeat || rounds == UNATTENDED_ROUNDS_MAX) {
            return Err(draft.keep(unfinished(&why)));
        }
        text = form.with_comment(&format!("{why}; fix it, or quit without saving"), &body);
        last_error = Some(why);
    }
}

fn write_draft(text: &[u8], suffix: &str) -> Result<Draft, Problem> {
    let failed = |error: std::io::Error| {
        Problem::new(Exit::Other, "file", "cannot create a temporary file to edit").because(error.to_string())
    };
    let mut file = tempfile::Builder::new().prefix("conflict-").suffix(suffix).tempfile().map_err(failed)?;
    file.write_all(text).and_then(|()| file.flush()).map_err(failed)?;
    Ok(Draft(file))
}

/// `$VISUAL`, `$EDITOR`, else `vi`.
fn editor(variable: impl Fn(&str) -> Option<String>) -> String {
    let named = |name: &str| variable(name).filter(|command| !command.trim().is_empty());
    named("VISUAL").or_else(|| named("EDITOR")).unwrap_or_else(|| "vi".to_owned())
}

/// Runs the editor through the shell, so that the command may include arguments.
async fn run_editor(editor: &str, path: &Path, streams: Streams) -> Result<(), Problem> {
    let failed = |how: String| {
        let error = format!("the editor `{editor}` {how}; nothing was written");
        Problem::new(Exit::Refused, "editor-failed", error)
            .with_hint("set $VISUAL or $EDITOR to use another editor")
    };
    let mut command = Command::new("sh");
    command.args(["-c", &format!("{editor} \"$1\""), "sh"]).arg(path).kill_on_drop(true);
    if streams == Streams::Terminal
        && let Ok(terminal) = File::options().read(true).write(true).open("/dev/tty")
        && let Ok(copy) = terminal.try_clone()
    {
        command.stdin(terminal).stdout(copy);
    }
    let result = command.status().await;
    let status =
        result.map_err(|error| failed("could not be started".to_owned()).because(error.to_string()))?;
    if status.success() { Ok(()) } else { Err(failed(format!("failed ({status})"))) }
}

/// The text to edit, and what an edit has to satisfy.
struct Form<'a> {
    merge: &'a Merge,
    values: Vec<Value>,
    title: String,
    body: String,
    marker: usize,
    types: Option<JsonTypes>,
}

impl<'a> Form<'a> {
    fn new(target: &Target, got: &Got, map: &ClusterMap, merge: &'a Merge) -> Result<Self, Problem> {
        let siblings = got.siblings.iter().flat_map(|sibling| &sibling.value);
        let values = siblings.chain(got.ancestors.iter().map(|ancestor| &ancestor.value));
        let lines = values.flat_map(|value| value.as_bytes().split(|byte| *byte == b'\n'));
        let marker = lines.map(|line| marker_len(line) + 1).fold(MARKER_MIN, usize::max);
        let label = |form: &SiblingForm| {
            let what = if form.deleted { ", tombstone" } else { "" };
            format!("sibling {} {}{what}", form.sibling, form.written)
        };
        let labels: Vec<_> = SiblingForm::all(&got.siblings, map).iter().map(label).collect();
        let Some(body) = merge.draft(marker, |index| labels.get(index).cloned().unwrap_or_default()) else {
            return Err(Problem::new(Exit::Refused, "no-text", "a binary value cannot be edited")
                .with_hint("use --keep, --newest or --with"));
        };
        let task = if merge.undecided().next().is_some() {
            "decide each marked part, and remove the markers"
        } else {
            "all changes merge; edit, or remove this line to accept"
        };
        let title = format!("{}/{}: {task}", target.bucket, target.name());
        let values = got.siblings.iter().filter_map(|sibling| sibling.value.clone()).collect();
        Ok(Self { merge, values, title, body, marker, types: JsonTypes::of(&got.siblings) })
    }

    /// Editors choose their highlighting by it.
    fn suffix(&self) -> &'static str {
        if matches!(self.merge.format(), Format::Json) { ".json" } else { ".txt" }
    }

    fn with_comment(&self, comment: &str, body: &[u8]) -> Vec<u8> {
        [format!("{} {comment}\n", "#".repeat(self.marker)).as_bytes(), body].concat()
    }

    /// Also removes a byte order mark and carriage returns that the editor added.
    fn without_comments(&self, edited: &[u8]) -> Vec<u8> {
        let mark = BYTE_ORDER_MARK.as_bytes();
        let comment = "#".repeat(self.marker);
        let is_comment =
            |line: &[u8]| line.strip_prefix(mark).unwrap_or(line).starts_with(comment.as_bytes());
        let has_returns = self.body.contains('\r');
        let mut body = Vec::new();
        for line in edited.split_inclusive(|byte| *byte == b'\n').filter(|line| !is_comment(line)) {
            match line.strip_suffix(b"\r\n") {
                Some(start) if !has_returns => body.extend(start.iter().chain(b"\n")),
                _ => body.extend(line),
            }
        }
        if body.starts_with(mark) && !self.body.contains(BYTE_ORDER_MARK) {
            body.drain(..mark.len());
        }
        body
    }

    /// Line numbers in an error are those of the file that is opened again, which starts with a comment.
    fn parse(&self, body: &[u8]) -> Result<Value, String> {
        let mut lines = body.split(|byte| *byte == b'\n');
        if let Some(index) = lines.position(|line| marker_len(line) >= self.marker) {
            return Err(format!("line {} is still a conflict marker", index + 2));
        }
        let value = self.merge.value_of_draft(body);
        if value.len() > VALUE_BYTES_MAX {
            return Err("the file exceeds the value size limit".to_owned());
        }
        if let Some(types) = &self.types {
            let bytes = value.as_bytes();
            let bytes = bytes.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(bytes);
            types.check(&[b"\n", bytes].concat()).map_err(|found| format!("the file is {found}"))?;
        }
        if self.types.is_some() && repeats_a_field(&value) && !self.values.iter().any(repeats_a_field) {
            return Err("an object has a field twice".to_owned());
        }
        Ok(self.original(&value).cloned().unwrap_or(value))
    }

    /// The sibling that a result equals but for the layout of the file. One that is kept whole keeps its bytes.
    fn original(&self, result: &Value) -> Option<&Value> {
        if self.values.contains(result) {
            return None;
        }
        if self.types.is_none() {
            let unterminated = result.as_bytes().strip_suffix(b"\n")?;
            return self
                .values
                .iter()
                .find(|value| value.as_bytes() == unterminated && !unterminated.ends_with(b"\n"));
        }
        let compact = |value: &Value| Some(Json::parse(value.as_bytes()).ok()?.to_string());
        let wanted = compact(result);
        self.values.iter().find(|value| compact(value) == wanted)
    }
}

/// That is what removing only the markers leaves, and parsers silently drop one of the two.
fn repeats_a_field(value: &Value) -> bool {
    fn within(json: &Json<'_>) -> bool {
        match json {
            Json::Scalar(_) => false,
            Json::Array(items) => items.iter().any(within),
            Json::Object(fields) => {
                duplicate(fields).is_some() || fields.iter().any(|field| within(&field.value))
            }
        }
    }
    Json::parse(value.as_bytes()).is_ok_and(|json| within(&json))
}

/// The length of the run of marker characters at the start of a line.
fn marker_len(line: &[u8]) -> usize {
    let line = line.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(line);
    match line.first() {
        Some(sign) if b"<|=>#".contains(sign) => line.iter().take_while(|next| *next == sign).count(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::client::Ancestor;

    use super::*;
    use crate::tests::siblings;

    const CARTS: [&str; 3] = [
        r#"{"city":"Oslo","items":["tea"]}"#,
        r#"{"city":"Bergen","items":[]}"#,
        r#"{"city":"Bodø","items":["tea"]}"#,
    ];

    /// An editor that keeps the first side of each undecided part.
    const TAKE_FIRST: &str = "sed -i -e '/^<<<<<<</d' -e '/^|||||||/,/^>>>>>>>/d'";

    async fn edited(editor: &str, [ancestor, one, other]: [&'static str; 3]) -> Result<String, Problem> {
        let mut got = siblings::got(&[Some(one.as_bytes()), Some(other.as_bytes())]);
        got.ancestors = vec![Ancestor { value: ancestor.into(), wall_ms: 1, pairs: vec![(0, 1)] }];
        let target = Target { bucket: "default".parse().unwrap(), key: Key::new("cart:42").unwrap() };
        let merge = Merge::of(&got);
        let form = Form::new(&target, &got, &crate::schema::sample::map(), &merge)?;
        let result = edit_with(editor, &form, Streams::Inherited).await;
        let (value, _) = result?;
        Ok(String::from_utf8(value.as_bytes().to_vec()).unwrap())
    }

    /// Removes the file that the error names, and returns its contents.
    fn kept_edits(problem: &Problem) -> String {
        let path = problem.hint.as_ref().unwrap().strip_prefix("your edits are saved in ").unwrap();
        let text = fs::read_to_string(path).unwrap();
        fs::remove_file(path).unwrap();
        text
    }

    #[tokio::test]
    async fn only_undecided_parts_need_editing() {
        assert_eq!(edited(TAKE_FIRST, CARTS).await.unwrap(), r#"{"city":"Bergen","items":[]}"#);
    }

    #[tokio::test]
    async fn a_broken_result_is_opened_again_with_its_error() {
        let editor = format!(
            r#"edit() {{ if grep -q 'invalid JSON' "$1"; then echo }} >> "$1"; else {TAKE_FIRST} -e '$d' "$1"; fi; }}; edit"#
        );
        assert_eq!(edited(&editor, CARTS).await.unwrap(), r#"{"city":"Bergen","items":[]}"#);
    }

    #[tokio::test]
    async fn a_result_that_stays_broken_is_refused_and_kept() {
        for (editor, why, kept) in [
            (format!("{TAKE_FIRST} -e '/^}}/d'"), "the file is invalid JSON", "Bergen"),
            ("sed -i '/^[<|=>]/d'".to_owned(), "an object has a field twice", "Bodø"),
            ("echo null >".to_owned(), "the file is null, not a JSON object", "null"),
            ("echo x >>".to_owned(), "line 3 is still a conflict marker", "x\nx\n"),
        ] {
            let refused = edited(&editor, CARTS).await.unwrap_err();
            assert!(refused.error.starts_with(why), "{refused:?}");
            assert!(kept_edits(&refused).contains(kept), "{editor}");
        }
    }

    #[tokio::test]
    async fn a_complete_merge_is_written_only_if_the_file_was_changed() {
        let texts = ["a\nb\nc\n", "A\nb\nc\n", "a\nb\nC\n"];
        assert!(edited("true", texts).await.unwrap_err().error.starts_with("the file was not modified"));
        assert_eq!(edited("sed -i 1d", texts).await.unwrap(), "A\nb\nC\n");
        let as_on_windows = "sed -i -e '1s/^/\u{feff}/' -e 's/$/\r/'";
        assert_eq!(edited(as_on_windows, texts).await.unwrap(), "A\nb\nC\n");
    }

    #[tokio::test]
    async fn lines_of_a_value_are_never_taken_for_markers() {
        let texts = ["########\n=======\na", "########\n=======\nb", "########\n=======\nc"];
        assert_eq!(edited(TAKE_FIRST, texts).await.unwrap(), texts[1]);
    }

    #[test]
    fn the_editor_comes_from_the_environment() {
        let named = |names: &[(&str, &str)]| {
            let names: Vec<(String, String)> =
                names.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            editor(move |wanted| {
                names.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.clone())
            })
        };
        assert_eq!(named(&[("VISUAL", "code --wait"), ("EDITOR", "ed")]), "code --wait");
        assert_eq!(named(&[("VISUAL", " "), ("EDITOR", "ed")]), "ed");
        assert_eq!(named(&[]), "vi");
    }
}
