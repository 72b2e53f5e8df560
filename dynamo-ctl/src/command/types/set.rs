//! `set add`, `remove`, `members`, `contains` and `count`.

use dynamo_client::DataType;
use dynamo_types::key::Value;
use dynamo_types::wire::update::Operation;

use super::input::Input;
use super::read::Source;
use super::text::Text;
use super::write::Target;
use crate::data::types::lines::Lines;
use crate::prelude::*;

// The members that a command is about.
#[derive(Debug, Args)]
struct MemberArgs {
    /// The members, or `-` to read one per line from standard input. Empty lines are skipped. Put `--` before
    /// members that start with a hyphen.
    #[arg(value_name = "MEMBER")]
    #[arg(required_unless_present = "from", conflicts_with = "from")]
    members: Vec<OsString>,
    #[command(flatten)]
    input: Input,
}

impl MemberArgs {
    async fn read(&self) -> Result<Vec<Value>, Problem> {
        self.input.names(&self.members).await
    }
}

#[derive(Debug, Serialize)]
struct MemberRow {
    member: Text,
}

impl MemberRow {
    fn new(member: Text, _: Option<Text>) -> Self {
        Self { member }
    }
}

impl Item for MemberRow {
    const KIND: &str = "set-member";
    const COLUMNS: &[Column<Self>] = &[Column::new("MEMBER", |row| row.member.cell())];
}

/// Add members to a set.
///
/// Creates the set if the key is missing. All members are added in one atomic update, and an addition wins over
/// a concurrent removal. A set can grow to the bucket's limits, by default 4,096 members and 256KiB; beyond
/// that, nothing is added and the exit status is 9.
///
/// Sets need a last-writer-wins bucket, where they merge and need no majority, or a linearizable one. Create
/// one with `dynamo-ctl bucket set shop --create --conflicts lww`.
#[derive(Debug, Args)]
pub(super) struct SetAdd {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    members: MemberArgs,
}

impl Subcommand for SetAdd {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl set add -b shop cart:7 milk eggs",
        "dynamo-ctl set add -b shop online ada --ttl 5m",
        "dynamo-ctl set members -b shop cart:7 | dynamo-ctl set add -b shop cart:8 -",
        "dynamo-ctl keys --prefix cart: -0 | dynamo-ctl set add -b shop open-carts -0 -",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.target.key()?;
        self.target.update(app, &key, Operation::AddMembers(self.members.read().await?)).await
    }
}

/// Remove members from a set.
///
/// A removed member stays removed, unless it is added again concurrently. Removing a member that the set does not
/// have succeeds. The key is deleted with its last member.
///
/// A removal covers only the additions that it has read, so it exits 6 if fewer than R replicas respond. With
/// --r 1 it works on any side of a network partition, but misses additions that have not reached that replica.
#[derive(Debug, Args)]
pub(super) struct SetRemove {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    members: MemberArgs,
}

impl Subcommand for SetRemove {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl set remove -b shop cart:7 eggs",
        "dynamo-ctl set members -b shop cart:7 | dynamo-ctl set remove -b shop cart:8 -",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.target.key()?;
        self.target.update(app, &key, Operation::RemoveMembers(self.members.read().await?)).await
    }
}

/// Print the members of a set, one per line, in byte order.
///
/// A member that a line cannot represent is skipped in a pipe, and the exit status is 3. Exits 4 if the key does
/// not exist, and 5 if it is not a set.
#[derive(Debug, Args)]
pub(super) struct SetMembers {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    lines: Lines,
    /// Treat a missing key as an empty set.
    #[arg(long)]
    or_empty: bool,
}

impl Subcommand for SetMembers {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::TYPED_READ, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl set members -b shop cart:7",
        "dynamo-ctl set members -b shop cart:9 --or-empty -o json",
        "dynamo-ctl set members -b shop cart:7 -0 | xargs -0 -n1 echo buy",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let found = self.source.read(app, DataType::Set).await?;
        found.must_exist_unless(self.or_empty)?;
        found.list(&mut app.output, "set-members", self.lines, found.entries(), MemberRow::new)?;
        Ok(Exit::Ok)
    }
}

/// Check whether a set has these members.
///
/// Prints those that it has. Exits 0 if it has all of them, and otherwise 4. A missing key is an empty set.
#[derive(Debug, Args)]
pub(super) struct SetContains {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    members: MemberArgs,
    /// Print nothing; only set the exit status.
    #[arg(short, long)]
    quiet: bool,
}

impl Subcommand for SetContains {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::TYPED_READ, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl set contains -b shop cart:7 milk",
        "if dynamo-ctl set contains -b shop cart:7 caviar -q; then echo expensive; fi",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let asked = self.members.read().await?;
        let found = self.source.read(app, DataType::Set).await?;
        let (present, missing): (Vec<_>, Vec<_>) =
            asked.iter().partition(|member| found.collection().is_some_and(|set| set.contains(member)));
        if self.quiet {
            return Ok(if missing.is_empty() { Exit::Ok } else { Exit::NotFound });
        }
        let present = present.into_iter().map(|member| (member, None));
        found.list(&mut app.output, "set-members", self.members.input.lines, present, MemberRow::new)?;
        if missing.is_empty() {
            return Ok(Exit::Ok);
        }
        found.must_exist()?;
        app.output.flush()?;
        let missing: Vec<_> =
            missing.iter().map(|member| format!("`{}`", preview(member.as_bytes(), 40))).collect();
        let error = format!(
            "set `{}` does not contain {}",
            preview(found.name.as_bytes(), 80),
            join_truncated(&missing, 3)
        );
        Err(Problem::new(Exit::NotFound, "no-such-member", error).into())
    }
}

/// Print the number of members of a set. A missing key has 0.
#[derive(Debug, Args)]
pub(super) struct SetCount {
    #[command(flatten)]
    source: Source,
}

impl Subcommand for SetCount {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::TYPED_READ];
    const EXAMPLES: &[&str] = &["dynamo-ctl set count -b shop cart:7"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        self.source.read(app, DataType::Set).await?.print_count(&mut app.output)
    }
}
