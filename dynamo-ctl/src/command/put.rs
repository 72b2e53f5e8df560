//! `put`: writes a value, which replaces the versions in its context or becomes a sibling.

pub(super) mod condition;
pub(super) mod replacement;

use dynamo_client::conditional::{Operation, Precondition};
use dynamo_client::{Client, GetOptions, PutOptions};
use shared::context::Context;
use shared::level::Durability;
use shared::wire::client::Written;

use self::replacement::{EmptyInput, Replacement};
use crate::command::place::{KeyLocation, Place, WriteArgs};
use crate::prelude::*;
use crate::stdio::{self, ContextFile};
use crate::units::duration_or_none;

/// Write a value.
///
/// In a bucket that keeps siblings, a plain put replaces nothing. If the key has a value, the new one becomes its sibling, and a note on
/// standard error says so.
///
/// In a last-writer-wins or linearizable bucket, a put replaces the value, even a counter, set or map.
///
/// `--update` reads the key first, and replaces the versions that it read. `--context-in` replaces the
/// versions that an earlier get returned. A linearizable bucket keeps no siblings: a plain put replaces the
/// value, and these two exit 5 if the key has changed since the read.
///
/// Empty standard input may come from a command that has failed. It does not replace several siblings: nothing is
/// written, and the exit status is 5. It replaces a single value with a warning. A literal '' is always written.
///
/// `--if-absent` and `--if-match` check and write atomically, and print the new version. They need a majority
/// of the key's replicas. Exit status 16 means that the condition was false. After status 7 the write may have
/// been applied, so read the key instead of repeating it.
#[derive(Debug, Args)]
pub(super) struct Put {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    /// The value: a literal, `-` for standard input, or @FILE for the contents of a file.
    #[arg(value_name = "VALUE")]
    value: OsString,
    /// Treat the value as a literal, even if it is `-` or starts with @.
    #[arg(long)]
    literal: bool,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    write: WriteArgs,
    /// Time to live, or `none` for no expiry [default: bucket setting].
    #[arg(long, value_name = "DURATION", value_parser = duration_or_none)]
    ttl: Option<Duration>,
    /// Read the key first, and replace its current versions.
    #[arg(short, long, conflicts_with = "context_in")]
    update: bool,
    /// Replace the versions covered by the context in this file; `-` for standard input.
    #[arg(long, value_name = "FILE")]
    context_in: Option<PathBuf>,
    #[command(flatten)]
    condition: condition::Condition,
    /// Write the new context to this file. Exits 5, with no context, if the key has other siblings.
    #[arg(long, value_name = "FILE")]
    context_out: Option<PathBuf>,
    /// Show where the value would be written, without writing it.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for Put {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::ConditionFalse]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl put cart:42 milk",
        "dynamo-ctl put cart:42 --update eggs",
        "dynamo-ctl put photo @photo.jpg --durability synced",
        "date | dynamo-ctl put now - --ttl 1h",
        "dynamo-ctl get cart:42 --context-out seen && dynamo-ctl put cart:42 eggs --context-in seen",
        "v=$(dynamo-ctl put lock $$ --if-absent --ttl 1m) && date && dynamo-ctl delete lock --if-match $v",
        "dynamo-ctl put hits 0 --if-absent",
        "n=$(dynamo-ctl get hits --version-out v) && dynamo-ctl put hits $((n + 1)) --if-match $(cat v)",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.place.key(&self.key)?;
        let (value, given) =
            stdio::value_and_context(&self.value, self.literal, self.context_in.as_deref()).await?;
        let client = app.client_for_writes(self.dry_run).await?;
        if self.dry_run {
            let location = KeyLocation::of(&client, &self.place.bucket, &key)?;
            return print_dry_run(&mut app.output, "put", location, value.len()).map_err(Stop::from);
        }
        let empty = EmptyInput::of(&self.value, self.literal, &value);
        let read =
            GetOptions { r: None, strict: self.write.strictness.wanted(), timeout: Some(app.timeout()) };
        let (bucket, update, condition) = (&self.place.bucket, self.update, &self.condition);
        let replacement = Replacement { bucket, key: &key, given, update, condition, empty };
        let context = replacement.context(&client, &read, &mut app.output).await?;
        let context_file = self.context_out.as_deref().map(ContextFile::open).transpose()?;
        if let Some(precondition) = self.condition.precondition() {
            let put = condition::put(value, self.ttl);
            return write_if(app, &client, &self.place.bucket, &key, precondition, put, context_file).await;
        }
        let options = PutOptions {
            context,
            w: self.write.w,
            strict: self.write.strictness.wanted(),
            durability: self.write.durability,
            time_to_live: self.ttl,
            timeout: Some(app.timeout()),
        };
        let written = client.put(&self.place.bucket, &key, value, &options).await?;
        let done = WriteReport::new("put", &self.place.bucket, &key, &written);
        done.report_and_save_context(&mut app.output, options.context.is_some(), context_file, &written)
    }
}

/// Runs a conditional put or delete, and reports it.
pub(super) async fn write_if(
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

/// Converts an expiry time to a TTL. `None` becomes zero, which means no expiry regardless of the bucket's
/// default.
pub(crate) fn time_to_live(expires_ms: Option<u64>, now_ms: u64) -> Duration {
    // A time in the past becomes 1 ms, because zero would never expire.
    let left = |expires_ms: u64| Duration::from_millis(expires_ms.saturating_sub(now_ms).max(1));
    expires_ms.map_or(Duration::ZERO, left)
}

/// The later of two expiry times, where `None` means never.
pub(crate) fn later(one: Option<u64>, other: Option<u64>) -> Option<u64> {
    one.zip(other).map(|(one, other)| one.max(other))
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
        let (siblings, max) = (self.siblings, self.siblings_max);
        if siblings.saturating_mul(2) >= max {
            output.note(&format!(
                "{siblings} of at most {max} siblings: at the limit, writes that add a sibling are rejected"
            ));
        }
    }

    /// Without a format, only the version of a conditional put goes to standard output.
    pub(crate) fn report(self, output: &mut Output, had_context: bool) -> std::io::Result<()> {
        if self.siblings > 1 {
            let (name, siblings) = (&self.name, self.siblings);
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
        let version = self.version.as_ref().filter(|_| self.verb == "put");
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
        let (replicas, fallbacks, durability) = (2, 0, Durability::Synced);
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
    fn a_past_expiry_does_not_become_permanent() {
        let ttls = [None, Some(1_500), Some(900)].map(|expires_ms| in_ms(time_to_live(expires_ms, 1_000)));
        assert_eq!(ttls, [0, 500, 1]);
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
