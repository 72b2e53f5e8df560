//! `--edit`: writes the siblings to a file with conflict markers, and reads the edited result.

use std::fs;
use std::io::Write;

use dynamo_types::key::{VALUE_BYTES_MAX, Value};
use dynamo_types::wire::client::{Got, Sibling};
use tempfile::NamedTempFile;
use tokio::process::Command;

use super::from::Target;
use super::strategy::{Choice, latest_expiry};
use crate::prelude::*;
use crate::schema::sibling::SiblingForm;

/// Minimum marker length. Markers grow if a value has lines that look like one.
const MARKER_MIN: usize = 7;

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

/// Lets the user merge the siblings in an editor. Fails if the file is left unchanged or unfinished.
pub(super) async fn edit(target: &Target, got: &Got, map: &ClusterMap) -> Result<Choice, Problem> {
    let before = Merge::of(target, got, map)?;
    let draft = write_draft(&before.text)?;
    let path = draft.0.path();
    run_editor(&editor(|name| std::env::var(name).ok()), path).await?;
    let after = fs::read(path).map_err(|error| Problem::unreadable(path, &error))?;
    match before.parse_edited(after) {
        Ok(value) => {
            let expires_ms = latest_expiry(&got.siblings);
            Ok(Choice { value: Some(value), expires_ms, draft: Some(draft), ..Choice::default() })
        }
        Err(Unfinished { why, has_edits }) => {
            let problem = Problem::new(Exit::Refused, "not-edited", format!("{why}; nothing was written"));
            Err(if has_edits { draft.keep(problem) } else { problem })
        }
    }
}

fn write_draft(text: &str) -> Result<Draft, Problem> {
    let failed = |error: std::io::Error| {
        Problem::new(Exit::Other, "file", "cannot create a temporary file to edit").because(error.to_string())
    };
    let mut file = tempfile::Builder::new().prefix("conflict-").suffix(".txt").tempfile().map_err(failed)?;
    file.write_all(text.as_bytes()).and_then(|()| file.flush()).map_err(failed)?;
    Ok(Draft(file))
}

/// `$VISUAL`, `$EDITOR`, else `vi`.
fn editor(variable: impl Fn(&str) -> Option<String>) -> String {
    let named = |name: &str| variable(name).filter(|command| !command.trim().is_empty());
    named("VISUAL").or_else(|| named("EDITOR")).unwrap_or_else(|| "vi".to_owned())
}

/// Runs the editor through the shell, so that the command may include arguments.
async fn run_editor(editor: &str, path: &Path) -> Result<(), Problem> {
    let failed = |how: String| {
        let error = format!("the editor `{editor}` {how}; nothing was written");
        Problem::new(Exit::Refused, "editor-failed", error)
            .with_hint("set $VISUAL or $EDITOR to use another editor")
    };
    let mut command = Command::new("sh");
    command.args(["-c", &format!("{editor} \"$1\""), "sh"]).arg(path).kill_on_drop(true);
    let result = command.status().await;
    let status =
        result.map_err(|error| failed("could not be started".to_owned()).because(error.to_string()))?;
    if status.success() { Ok(()) } else { Err(failed(format!("failed ({status})"))) }
}

/// The initial contents of the draft.
struct Merge {
    text: String,
    marker: usize,
    /// Whether any value ends with a newline. If none does, the newline that editors append is stripped.
    ends_line: bool,
    /// The values that got a newline before the next marker. One that is kept as it is must lose it again.
    unterminated: Vec<String>,
}

/// Why an edited file was rejected.
#[derive(Debug, PartialEq, Eq)]
struct Unfinished {
    why: &'static str,
    /// Whether the file has edits worth keeping.
    has_edits: bool,
}

impl Merge {
    /// Joins all siblings with conflict markers.
    fn of(target: &Target, got: &Got, map: &ClusterMap) -> Result<Self, Problem> {
        let values: Vec<Option<&str>> = (1..)
            .zip(&got.siblings)
            .map(|(number, sibling)| text_of(number, sibling))
            .collect::<Result<_, _>>()?;
        let lines = || values.iter().flatten().flat_map(|value| value.lines());
        let longest = lines().map(marker_len).max().unwrap_or(0);
        let marker = MARKER_MIN.max(longest + 1);
        let line =
            |sign: &str, words: &str| format!("{} {words}", sign.repeat(marker)).trim_end().to_owned() + "\n";
        let Target { bucket, key } = target;
        let title = format!("{bucket}/{key}: edit the value and remove all marker lines, including this one");
        let mut text = line("#", &title);
        for (form, value) in SiblingForm::all(&got.siblings, map).iter().zip(&values) {
            let sign = if form.sibling == 1 { "<" } else { "=" };
            let what = if form.deleted { ", tombstone" } else { "" };
            let label = format!("sibling {} {} {}{what}", form.sibling, form.dot.notation(), form.written);
            text += &line(sign, &label);
            text += value.unwrap_or_default();
            if !text.ends_with('\n') {
                text.push('\n');
            }
        }
        text += &line(">", "");
        let ends_line = values.iter().flatten().any(|value| value.ends_with('\n'));
        let unterminated = values.iter().flatten().filter(|value| !value.ends_with('\n'));
        Ok(Self {
            text,
            marker,
            ends_line,
            unterminated: unterminated.map(|value| (*value).to_owned()).collect(),
        })
    }

    /// Validates the edited file, and returns the merged value.
    fn parse_edited(&self, mut after: Vec<u8>) -> Result<Value, Unfinished> {
        if after == self.text.as_bytes() {
            return Err(Unfinished { why: "the file was not modified", has_edits: false });
        }
        if after.iter().all(u8::is_ascii_whitespace) {
            return Err(Unfinished { why: "the file is empty", has_edits: false });
        }
        if after.len() > VALUE_BYTES_MAX {
            return Err(Unfinished { why: "the file exceeds the value size limit", has_edits: true });
        }
        let has_marker = String::from_utf8_lossy(&after).lines().any(|line| marker_len(line) >= self.marker);
        if has_marker {
            return Err(Unfinished { why: "the file still contains conflict markers", has_edits: true });
        }
        let is_original = |kept: &[u8]| self.unterminated.iter().any(|value| value.as_bytes() == kept);
        if after.strip_suffix(b"\n").is_some_and(|kept| !self.ends_line || is_original(kept)) {
            after.pop();
        }
        Ok(Value::from(after))
    }
}

fn text_of(number: usize, sibling: &Sibling) -> Result<Option<&str>, Problem> {
    let Some(value) = &sibling.value else { return Ok(None) };
    std::str::from_utf8(value.as_bytes()).map(Some).map_err(|error| {
        Problem::new(Exit::Refused, "no-text", format!("sibling {number} is binary and cannot be edited"))
            .because(error.to_string())
            .with_hint("use --keep, --newest or --with")
    })
}

/// The length of the run of marker characters at the start of a line.
fn marker_len(line: &str) -> usize {
    let first = line.chars().next();
    let sign = first.filter(|first| ['<', '=', '>', '#'].contains(first));
    sign.map_or(0, |sign| line.chars().take_while(|next| *next == sign).count())
}

#[cfg(test)]
mod tests {
    use dynamo_types::key::Key;

    use super::*;
    use crate::tests::siblings;

    fn text(values: &[Option<&[u8]>]) -> Result<Merge, Problem> {
        let target = Target { bucket: "default".parse().unwrap(), key: Key::new("cart:42").unwrap() };
        Merge::of(&target, &siblings::got(values), &crate::schema::sample::map())
    }

    #[test]
    fn siblings_are_separated_by_markers() {
        let text = text(&[Some(b"milk"), Some(b"eggs\n"), None]).unwrap();
        assert_eq!(
            text.text,
            "####### default/cart:42: edit the value and remove all marker lines, including this \
             one\n\
             <<<<<<< sibling 1 (node-1, 1) 2026-11-22T12:00:01Z\n\
             milk\n\
             ======= sibling 2 (node-2, 1) 2026-11-22T12:00:02Z\n\
             eggs\n\
             ======= sibling 3 (node-3, 1) 2026-11-22T12:00:03Z, tombstone\n\
             >>>>>>>\n"
        );
    }

    #[test]
    fn markers_outgrow_similar_lines() {
        let text = text(&[Some(b"Title\n========\n"), Some(b"other")]).unwrap();
        assert!(text.text.contains("\n========= sibling 2"), "{}", text.text);
        let value = text.parse_edited(b"Title\n========\nother\n".to_vec()).unwrap();
        assert_eq!(value, Value::from("Title\n========\nother\n"));
    }

    #[test]
    fn unfinished_edits_are_rejected() {
        let text = text(&[Some(b"milk"), Some(b"eggs")]).unwrap();
        let why = |after: &str| text.parse_edited(after.as_bytes().to_vec()).unwrap_err();
        assert_eq!(why(&text.text), Unfinished { why: "the file was not modified", has_edits: false });
        assert_eq!(why(" \n"), Unfinished { why: "the file is empty", has_edits: false });
        assert_eq!(
            why("milk\n=======\neggs\n"),
            Unfinished { why: "the file still contains conflict markers", has_edits: true }
        );
        let value = text.parse_edited(b"milk\neggs\n".to_vec()).unwrap();
        assert_eq!(value, Value::from("milk\neggs"), "the editor's line end is none of the value's");
    }

    #[test]
    fn binary_siblings_cannot_be_edited() {
        let invalid = text(&[Some(b"milk"), Some(b"\xff")]).err().unwrap();
        assert_eq!(
            (invalid.exit.code(), invalid.error.as_str()),
            (9, "sibling 2 is binary and cannot be edited")
        );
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
