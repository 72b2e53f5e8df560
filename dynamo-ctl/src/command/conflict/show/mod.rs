//! `conflict show`: the siblings of a key side by side, what differs, why, and how to resolve it.

mod advice;
mod cause;
mod differences;

use dynamo_client::DataType;
use dynamo_types::key::Value;
use dynamo_types::shell::quoted;
use dynamo_types::wire::client::{ClockEntry, Got, Sibling};
use dynamo_types::wire::conflict::Cause;

use super::columns::{COLUMN_MIN, Columns};
use super::excerpt::common_prefix;
use super::graph::{Glyphs, graph, replaced};
use super::gzip::{self, Unpacked};
use super::prose::{self, fill};
use super::read::{self, TracedRead};
use super::view::{HEX_WIDTH_MIN, Kind, Rendered, ValueFormat};
use crate::args::data_args::{KeyLocation, Place, ReadArgs};
use crate::output::terminal_columns;
use crate::prelude::*;
use crate::schema::clock::{ClockEntryForm, disambiguate_incarnations, format_clock};
use crate::schema::conflict::describe_cause;
use crate::schema::sibling::SiblingForm;
use crate::text::KeyEncoding;

/// The output width without a terminal.
const WIDTH: usize = 80;

/// Longer lines of prose are hard to read.
const PROSE_WIDTH_MAX: usize = 100;

/// Show a key's siblings: what differs, why, and how to resolve it.
///
/// Siblings are numbered from the oldest; `conflict diff` takes these numbers. KEEP is the label for
/// `conflict resolve --keep`, and changes whenever the siblings do. The other columns show when and how each was
/// written, and when it expires. The heading of each value names the write that made it (its dot) and, with replicas
/// per zone, the zone that wrote it.
///
/// The values follow. Of long values, the lines around their first differences are shown. JSON is indented, with
/// its fields sorted. Of a gzip value, up to 1 MiB of the text inside is shown, except with `--as hex`.
///
/// A graph then shows each sibling to the right of its ancestors. A write with a context
/// descends from the versions that its writer had read: `[...]` names those known to be replaced. A write
/// without a context has no ancestors: `[]`.
///
/// The last three sections describe the differences and their cause, and suggest `conflict resolve` commands.
#[derive(Debug, Args)]
pub(super) struct ConflictShow {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    #[command(flatten)]
    place: Place,
    /// How values are shown.
    #[arg(long = "as", value_name = "FORM", default_value = "auto")]
    form: ValueFormat,
    /// Maximum lines to show per value.
    #[arg(long, value_name = "COUNT", default_value_t = 12)]
    lines: usize,
    #[command(flatten)]
    read: ReadArgs,
}

/// The fields that describe the key as a whole.
#[derive(Debug, Serialize)]
struct SiblingsHead {
    #[serde(flatten)]
    location: KeyLocation,
    siblings: usize,
    /// Null if there is no conflict.
    cause: Option<Cause>,
    /// When the conflict arose.
    since: Option<String>,
    context: String,
    replicas: u8,
    clock: Vec<ClockEntryForm>,
    /// Each actor's newest write, if that write was replaced or has expired.
    replaced: Vec<ClockEntryForm>,
    /// The versions on each replica; null if unknown.
    holdings: Option<Vec<Holding>>,
    /// Owners that did not respond; null if unknown.
    silent: Option<Vec<String>>,
}

/// The versions on one replica.
#[derive(Debug, Serialize)]
struct Holding {
    node: String,
    /// One-based sibling numbers.
    siblings: Vec<usize>,
    /// The number of versions that another replica knows to be superseded.
    replaced: usize,
}

impl Subcommand for ConflictShow {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Quorum]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl conflict show cart:42",
        "dynamo-ctl conflict show cart:42 --as hex --lines 40",
        "dynamo-ctl conflict show cart:42 -o json | jq '.items[].value'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.place.key(&self.key)?;
        let client = app.client().await?;
        let options = self.read.options(app);
        let reading = read::traced(&client, &self.place.bucket, &key, &options, &mut app.output).await?;
        if reading.got.siblings.is_empty() {
            return Err(read::missing(app, &self.place.bucket, &key).await.into());
        }
        let location = KeyLocation::of(&client, &self.place.bucket, &key)?;
        let map = client.map();
        self.show(&mut app.output, &map, &key, &reading, location, client.site().as_ref())?;
        Ok(Exit::Ok)
    }
}

impl ConflictShow {
    fn show(
        &self,
        output: &mut Output,
        map: &ClusterMap,
        key: &Key,
        reading: &TracedRead,
        location: KeyLocation,
        site: Option<&Name>,
    ) -> std::io::Result<()> {
        let mut head = head(map, reading, location);
        if let Some(data_type) = DataType::of(&reading.got) {
            // Its one sibling is synthetic: no write made it, and no replica holds it.
            let head = SiblingsHead { holdings: None, silent: None, replaced: Vec::new(), ..head };
            let lines = vec![
                format!("{}/{}: a {data_type}; no conflict", self.place.bucket, preview(key.as_bytes(), 60)),
                "it merges by itself; `dynamo-ctl inspect` shows what each replica holds".to_owned(),
            ];
            let items = Vec::<SiblingForm>::new();
            return output.document(&Document { kind: "conflict", head, lines, items });
        }
        let glyphs = Glyphs::of_process();
        let mut forms = reading.forms(map);
        let got = &reading.got;
        let unpacked = self.unpack(&got.siblings);
        let values: Vec<Option<&[u8]>> = (got.siblings.iter().zip(&unpacked))
            .map(|(sibling, unpacked)| match unpacked {
                Some(unpacked) => Some(unpacked.text.as_slice()),
                None => sibling.value.as_ref().map(Value::as_bytes),
            })
            .collect();
        let kinds = self.form.kinds(&values);
        for ((form, kind), unpacked) in forms.iter_mut().zip(&kinds).zip(&unpacked) {
            form.shown_as = variant_name(kind) + if unpacked.is_some() { "+gzip" } else { "" };
        }
        if let Some(site) = site {
            for (form, sibling) in forms.iter_mut().zip(&got.siblings) {
                form.zone = sibling.dot.node.and_then(|node| Some(map.members.get(&node)?.zone.to_string()));
            }
            // The read did not ask the owners in other sites.
            let local = || map.members.values().filter(|member| member.zone == *site);
            if let Some(silent) = &mut head.silent {
                silent.retain(|owner| local().any(|member| member.name.as_str() == owner));
            }
        }
        let dots = forms.iter_mut().map(|form| &mut form.dot);
        disambiguate_incarnations(dots.chain(&mut head.clock).chain(&mut head.replaced));
        let width = width(output);
        let mut after = vec![String::new()];
        let column_min = if kinds.contains(&Kind::Hex) { HEX_WIDTH_MIN } else { COLUMN_MIN };
        let columns = Columns::new(values.len(), column_min, width, glyphs.bar);
        let rendered: Vec<_> = values
            .iter()
            .zip(kinds)
            .map(|(value, kind)| Rendered::new(*value, kind, columns.width))
            .collect();
        after.extend(columns.lay_out(&self.blocks(&forms, &rendered)));
        after.push(String::new());
        after.extend(graph(&head.replaced, &forms, glyphs, width));
        after.extend(remarks(&head).iter().flat_map(|remark| fill(remark, 0, 2, width)));
        let cuts = cuts(&unpacked, got.siblings.len());
        if got.siblings.len() > 1 {
            let mut differences = cuts;
            differences.extend(differences::of_values(&values));
            differences.extend(look_alike(&got.siblings, &rendered));
            differences.extend(differences::of_expiries(&got.siblings));
            let width = width.min(PROSE_WIDTH_MAX);
            after.extend(section("What differs", &differences, width));
            after.extend(section("Why", &cause::sentences(&got.siblings), width));
            after.extend(self.what_to_run(output, key, &got.siblings, width));
        } else {
            after.extend(cuts);
        }
        let lines = lines(&self.place.bucket, key, got, &head, width);
        output.document_with_footer(&Document { kind: "conflict", head, lines, items: forms }, &after)
    }

    /// The text inside each sibling that is gzip.
    fn unpack(&self, siblings: &[Sibling]) -> Vec<Option<Unpacked>> {
        let unpack = |sibling: &Sibling| match self.form {
            ValueFormat::Hex => None,
            _ => gzip::unpack(sibling.value.as_ref()?.as_bytes(), gzip::share(siblings.len())),
        };
        siblings.iter().map(unpack).collect()
    }

    fn what_to_run(&self, output: &Output, key: &Key, siblings: &[Sibling], width: usize) -> Vec<String> {
        let program = format!("dynamo-ctl{}", output.cluster_options);
        let resolve = [vec![program.clone(), "conflict resolve".to_owned()], self.arguments(key)].concat();
        let mut steps: Vec<_> = (advice::for_siblings(siblings).into_iter())
            .map(|advice| (advice.purpose, [resolve.clone(), advice.options].concat()))
            .collect();
        if siblings.iter().any(|sibling| sibling.circumstances.blind) {
            let purpose = "Find the client that writes without a context, or the conflicts will return:";
            steps.push((purpose.to_owned(), vec![program, "client list --sort siblings".to_owned()]));
        }
        let mut lines = section("What to run", &[], width);
        for (purpose, command) in steps {
            lines.extend(fill(&purpose, 2, 2, width));
            lines.extend(prose::command(&command, 4, width));
        }
        lines
    }

    /// The arguments that name the key in a suggested command.
    fn arguments(&self, key: &Key) -> Vec<String> {
        let bytes = key.as_bytes();
        let text = preview(bytes, bytes.len());
        let mut arguments = if text.as_bytes() == bytes && !text.starts_with('-') {
            vec![quoted(&text)]
        } else {
            let digits = String::from_utf8_lossy(&KeyEncoding::Hex.encode(bytes)).into_owned();
            vec![digits, "--key-encoding hex".to_owned()]
        };
        let bucket = &self.place.bucket;
        if bucket.as_str() != "default" || std::env::var_os("DYNAMO_BUCKET").is_some() {
            arguments.push(format!("-b {bucket}"));
        }
        arguments
    }

    /// Renders each value under its sibling's number and dot.
    fn blocks(&self, forms: &[SiblingForm], values: &[Rendered<'_>]) -> Vec<Vec<String>> {
        let block = |(form, value): (&SiblingForm, &Rendered<'_>)| {
            let site = form.zone.as_ref().map_or_default(|zone| format!(" in zone {zone}"));
            let mut block = vec![format!("#{} {}{site}", form.sibling, form.dot.notation())];
            block.extend(value.show(values, self.lines.max(1)));
            block
        };
        forms.iter().zip(values).map(block).collect()
    }
}

fn section(title: &str, sentences: &[String], width: usize) -> Vec<String> {
    let body = sentences.iter().flat_map(|sentence| fill(sentence, 2, 2, width));
    [String::new(), title.to_owned()].into_iter().chain(body).collect()
}

/// Names siblings, as in `#1, #2 and #4`.
fn list(numbers: impl IntoIterator<Item = usize>) -> String {
    let names: Vec<String> = numbers.into_iter().map(|number| format!("#{number}")).collect();
    match names.split_last() {
        Some((last, others)) if (1..5).contains(&others.len()) => format!("{} and {last}", others.join(", ")),
        _ => join_truncated(&names, 4),
    }
}

/// A sentence about the gzip values that were too long, if there are any.
fn cuts(unpacked: &[Option<Unpacked>], siblings: usize) -> Vec<String> {
    let is_cut = |unpacked: &Option<Unpacked>| unpacked.as_ref().is_some_and(|unpacked| !unpacked.is_whole);
    let cut: Vec<usize> =
        (1..).zip(unpacked).filter(|(_, one)| is_cut(one)).map(|(number, _)| number).collect();
    if cut.is_empty() {
        return Vec::new();
    }
    vec![format!(
        "Only the first {} inside {} was read.",
        format_bytes(gzip::share(siblings) as u64),
        list(cut)
    )]
}

/// Explains each value that looks like an earlier one.
fn look_alike(siblings: &[Sibling], rendered: &[Rendered<'_>]) -> Vec<String> {
    let all = || {
        (1..).zip(siblings).zip(rendered).filter_map(|((number, sibling), shown)| {
            Some((number, sibling.value.as_ref()?.as_bytes(), shown))
        })
    };
    let explain = |(number, value, shown): (usize, &[u8], &Rendered<'_>)| {
        let earlier = || all().take_while(|(other, ..)| *other < number);
        if let Some((first, ..)) = earlier().find(|(_, other, _)| *other == value) {
            return Some(format!("#{first} and #{number} are identical."));
        }
        let (first, other, _) = earlier().find(|(.., other)| shown.first_difference(other).is_none())?;
        let offset = common_prefix(value, other);
        Some(format!("#{first} and #{number} look alike, but differ at byte {offset}: see --as hex."))
    };
    all().filter_map(explain).collect()
}

fn head(map: &ClusterMap, reading: &TracedRead, location: KeyLocation) -> SiblingsHead {
    let got = &reading.got;
    let form = |entry: &ClockEntry| ClockEntryForm::of(entry, map);
    let is_conflict = got.siblings.len() > 1;
    let mut stamps: Vec<u64> = got.siblings.iter().map(|sibling| sibling.wall_ms).collect();
    stamps.sort_unstable();
    let holdings = holdings(map, reading);
    let has_responded =
        |owner: &String| holdings.iter().flatten().any(|holding: &Holding| holding.node == *owner);
    let silent = |_| location.owners().iter().filter(|owner| !has_responded(owner)).cloned().collect();
    SiblingsHead {
        silent: holdings.as_ref().map(silent),
        siblings: got.siblings.len(),
        cause: is_conflict.then(|| Cause::of(got.siblings.iter().map(|sibling| sibling.circumstances))),
        since: stamps.get(1).copied().map(format_timestamp),
        context: got.context.to_string(),
        replicas: got.replicas,
        clock: got.clock.iter().map(form).collect(),
        replaced: replaced(got, form),
        holdings,
        location,
    }
}

fn holdings(map: &ClusterMap, reading: &TracedRead) -> Option<Vec<Holding>> {
    let number_of = |dot: &(u64, u64)| {
        let same = |sibling: &Sibling| (sibling.dot.actor, sibling.dot.counter) == *dot;
        reading.got.siblings.iter().position(same).map(|place| place + 1)
    };
    let holding = |(node, dots): (&NodeId, &Vec<(u64, u64)>)| {
        let siblings: Vec<usize> = dots.iter().filter_map(number_of).collect();
        Holding { node: map.name_of(*node), replaced: dots.len() - siblings.len(), siblings }
    };
    reading.holdings.as_ref().map(|holdings| {
        let mut holdings: Vec<Holding> = holdings.iter().map(holding).collect();
        holdings.sort_by(|one, other| one.node.cmp(&other.node));
        holdings
    })
}

fn lines(bucket: &Name, key: &Key, got: &Got, head: &SiblingsHead, width: usize) -> Vec<String> {
    let name = format!("{bucket}/{}", preview(key.as_bytes(), 60));
    let what = match (head.cause, &head.since, got.siblings.as_slice()) {
        (Some(cause), Some(since), siblings) => format!(
            "{} since {since}; cause: {}",
            count(siblings.len() as u64, "sibling"),
            describe_cause(cause)
        ),
        (_, _, [only]) if only.value.is_none() => "deleted; no conflict".to_owned(),
        _ => "one value; no conflict".to_owned(),
    };
    let place = format!("{}; vector clock {}", head.location.line(), format_clock(&head.clock));
    let fit = |line: &str| match line.rsplit_once("; ") {
        Some((start, end)) if fill(line, 0, 2, width).len() > 1 => {
            [fill(start, 0, 2, width), fill(end, 0, 2, width)].concat()
        }
        _ => fill(line, 0, 2, width),
    };
    [fit(&format!("{name}: {what}")), fit(&place)].concat()
}

/// Notes about replicas that lack siblings or did not respond.
fn remarks(head: &SiblingsHead) -> Vec<String> {
    let all = head.siblings;
    let behind = head.holdings.iter().flatten().filter(|holding| holding.siblings.len() < all);
    let remark = |holding: &Holding| {
        let missing = count((all - holding.siblings.len()) as u64, "sibling");
        let more = match holding.replaced {
            0 => String::new(),
            replaced => format!(", and had {} already superseded", count(replaced as u64, "version")),
        };
        format!("{} was missing {missing}{more}", holding.node)
    };
    let silent = head.silent.iter().flatten();
    let silent = silent.map(|owner| format!("{owner} did not respond: its versions are not shown"));
    let remarks: Vec<String> = behind.map(remark).chain(silent).collect();
    if remarks.is_empty() { remarks } else { std::iter::once(String::new()).chain(remarks).collect() }
}

fn width(output: &Output) -> usize {
    output.is_terminal.then(terminal_columns).flatten().unwrap_or(WIDTH)
}
