//! Performs a conditional write, and reports a write or its dry run.

use dynamo_client::{Client, Precondition};
use dynamo_types::context::Context;
use dynamo_types::level::Durability;
use dynamo_types::wire::client::Written;
use dynamo_types::wire::update::Operation;

use crate::args::condition;
use crate::args::data_args::KeyLocation;
use crate::prelude::*;
use crate::stdio::ContextFile;

/// Runs a conditional put or delete, and reports it.
pub(crate) async fn write_if(
    app: &mut App,
    client: &Client,
    bucket: &Name,
    key: &Key,
    precondition: Precondition,
    operation: Operation,
    context_file: Option<ContextFile>,
) -> Result<Exit, Stop> {
    let verb = if operation == Operation::Delete { "delete" } else { "put" };
    let updated =
        client.apply(bucket, key, vec![precondition], vec![operation], &condition::options(app)).await?;
    condition::check(key, &updated)?;
    let version = Some(updated.version.to_string());
    let written = condition::written(&client.map(), bucket, key, updated);
    let report = WriteReport { version, ..WriteReport::new(verb, bucket, key, &written) };
    report.report_and_save_context(&mut app.output, true, context_file, &written)
}

/// Machine-readable output of --dry-run.
#[derive(Debug, Serialize)]
struct WouldWrite {
    verb: &'static str,
    value_bytes: usize,
    #[serde(flatten)]
    location: KeyLocation,
}

/// Prints the dry run of a put or delete.
pub(crate) fn print_dry_run(
    output: &mut Output,
    verb: &'static str,
    location: KeyLocation,
    value_bytes: usize,
) -> std::io::Result<Exit> {
    let what = if verb == "put" { format_bytes(value_bytes as u64) } else { "a tombstone".to_owned() };
    let lines = vec![format!("would write {what} to {}", location.line())];
    let head = WouldWrite { verb, value_bytes, location };
    output.document(&Document::plain("dry-run", head, lines))?;
    Ok(Exit::Ok)
}

/// The hint for a key with siblings.
const RESOLVE: &str = "merge siblings with `dynamo-ctl conflict resolve`";

/// Machine-readable result of a put or delete.
#[derive(Debug, Serialize)]
pub(crate) struct WriteReport {
    verb: &'static str,
    bucket: Name,
    key: JsonBytes,
    siblings: u32,
    siblings_max: u32,
    replicas: u8,
    fallbacks: u8,
    durability: Durability,
    context: Option<String>,
    /// Null unless the write was conditional.
    version: Option<String>,
    #[serde(skip)]
    name: String,
}

impl WriteReport {
    pub(crate) fn new(verb: &'static str, bucket: &Name, key: &Key, written: &Written) -> Self {
        Self {
            verb,
            bucket: bucket.clone(),
            key: key.as_bytes().into(),
            siblings: written.siblings,
            siblings_max: written.siblings_max,
            replicas: written.replicas,
            fallbacks: written.fallbacks,
            durability: written.durability,
            context: written.context.as_ref().map(Context::to_string),
            version: None,
            name: preview(key.as_bytes(), 80),
        }
    }

    /// Reports the write, and saves its context for --context-out. If the write returned no context, clears
    /// that file and fails.
    pub(crate) fn report_and_save_context(
        self,
        output: &mut Output,
        had_context: bool,
        context_file: Option<ContextFile>,
        written: &Written,
    ) -> Result<Exit, Stop> {
        let kept = match (context_file, &written.context) {
            (None, _) => Ok(()),
            (Some(file), Some(context)) => file.write(context),
            (Some(file), None) => file.clear().and_then(|()| Err(self.no_context())),
        };
        self.report(output, had_context)?;
        kept.map_err(Problem::after_change)?;
        Ok(Exit::Ok)
    }

    fn no_context(&self) -> Problem {
        let done = if self.verb == "put" { "written" } else { "deleted" };
        let error = format!("`{}` was {done}, but no context was returned", self.name);
        Problem::new(Exit::Conflict, "no-context", error)
            .because("the key has other siblings, which must be read first")
            .with_hint(
                "run `dynamo-ctl get KEY --all --context-out FILE` to read them and save their context",
            )
    }

    /// Warns from half the sibling limit, which leaves time to act before writes are rejected.
    fn warn_near_sibling_limit(&self, output: &mut Output) {
        let siblings = self.siblings;
        let max = self.siblings_max;
        if siblings.saturating_mul(2) >= max {
            output.note(&format!(
                "{siblings} of at most {max} siblings: at the limit, writes that add a sibling are rejected"
            ));
        }
    }

    /// Without a format, only the version of a conditional put goes to standard output.
    pub(crate) fn report(self, output: &mut Output, had_context: bool) -> std::io::Result<()> {
        if self.siblings > 1 {
            let name = &self.name;
            let siblings = self.siblings;
            output.note(&if had_context {
                format!("`{name}` now has {siblings} siblings because of a concurrent write; {RESOLVE}")
            } else {
                format!(
                    "`{name}` already had a value and now has {siblings} siblings; use --update to \
                     replace a value, or {RESOLVE}"
                )
            });
            self.warn_near_sibling_limit(output);
        }
        output.detail(&format!(
            "{} on {} replicas, {} of them fallbacks, {}",
            if self.verb == "put" { "written" } else { "deleted" },
            self.replicas,
            self.fallbacks,
            self.durability
        ));
        let version = if self.verb == "put" { self.version.as_ref() } else { None };
        if output.format.is_none() {
            return version.map_or(Ok(()), |version| output.bytes(format!("{version}\n").as_bytes()));
        }
        let mut lines =
            vec![format!("{}: {} sibling(s), {} replicas", self.name, self.siblings, self.replicas)];
        lines.extend(version.map(|version| format!("version {version}")));
        output.document(&Document::plain("written", self, lines))
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::context::Context;
    use dynamo_types::level::Durability;
    use dynamo_types::wire::client::Written;

    use super::*;
    use crate::output::Format;
    use crate::output::tests::captured;
    use crate::problem::StateAfter;

    fn printed(siblings: u32, had_context: bool, format: Option<Format>) -> (String, String) {
        printed_with_limit(siblings, 64, had_context, format)
    }

    fn printed_with_limit(
        siblings: u32,
        siblings_max: u32,
        had_context: bool,
        format: Option<Format>,
    ) -> (String, String) {
        let (mut output, out, err) = captured(format, false);
        let written = written(Some(Context::new("new").unwrap()), siblings, siblings_max);
        done(&written).report(&mut output, had_context).unwrap();
        (out.text(), err.text())
    }

    fn written(context: Option<Context>, siblings: u32, siblings_max: u32) -> Written {
        let replicas = 2;
        let fallbacks = 0;
        let durability = Durability::Synced;
        Written { context, siblings, siblings_max, replicas, fallbacks, durability }
    }

    fn done(written: &Written) -> WriteReport {
        WriteReport::new("put", &"default".parse().unwrap(), &Key::new("cart:42").unwrap(), written)
    }

    #[test]
    fn a_put_is_silent_unless_it_made_a_sibling() {
        assert_eq!(printed(1, false, None), (String::new(), String::new()));
        let (out, err) = printed(2, false, None);
        assert_eq!(out, "");
        assert_eq!(
            err,
            "note: `cart:42` already had a value and now has 2 siblings; use --update to replace a \
             value, or merge siblings with `dynamo-ctl conflict resolve`\n"
        );
        assert!(printed(2, true, None).1.contains("because of a concurrent write"));
    }

    #[test]
    fn a_write_without_a_context_clears_the_context_file() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("seen");
        std::fs::write(&path, "AQL-\n").unwrap();
        let (mut output, _, err) = captured(None, false);
        let written = written(None, 2, 64);
        let context_file = ContextFile::open(&path).unwrap();
        let result = done(&written).report_and_save_context(&mut output, true, Some(context_file), &written);
        let Err(Stop::Problem(problem)) = result else { panic!("{result:?}") };
        assert_eq!((problem.exit.code(), problem.outcome), (5, StateAfter::Changed));
        assert!(err.text().contains("`cart:42` now has 2 siblings"), "{}", err.text());
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "");
    }

    #[test]
    fn warns_at_half_the_sibling_limit() {
        let many = "32 of at most 64 siblings: at the limit, writes that add a sibling are rejected\n";
        assert!(printed(32, false, None).1.ends_with(many));
        assert!(!printed(31, false, None).1.contains("at most"));
        assert!(!printed_with_limit(1, 1, false, None).1.contains("at most"), "one value is no conflict");
    }

    #[test]
    fn json_describes_the_write() {
        let (out, _) = printed(1, false, Some(Format::Jsonl));
        let json: serde_json::Value = serde_json::from_str(&out).unwrap();
        assert_eq!(json["kind"], "written");
        assert_eq!(json["key"]["utf8"], "cart:42");
        assert_eq!((&json["durability"], &json["siblings"]), (&"synced".into(), &1.into()));
    }
}
