//! `token`: issues, lists, limits and revokes the access tokens of applications.

mod rate;

use std::num::NonZeroU32;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::access::{AccessToken, Grant, SECRET_PREFIX, SecretHash};
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::options::TokenOptions;
use dynamo_types::wire::settings::BucketConfigPatch;

use self::rate::{Rate, TokenSet};
use crate::app::consent::{announce, confirm_or_prompt};
use crate::cluster::buckets::unknown_bucket;
use crate::cluster::reports::Reports;
use crate::prelude::*;
use crate::random::random;
use crate::settings::bucket::configure;
use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "token",
    "Manage access tokens for the HTTP and Redis APIs",
    &[
        subcommand::<TokenIssue>("issue"),
        subcommand::<TokenList>("list"),
        subcommand::<TokenSet>("set"),
        subcommand::<TokenRevoke>("revoke"),
    ],
);

type Token = (AccessToken, TokenOptions);

/// The list is useful without it, so it does not wait long for a node.
const LAST_USE_TIMEOUT: Duration = Duration::from_secs(3);

/// Issue an access token, and print its secret.
///
/// The secret is generated locally and shown once; the cluster keeps only its hash. An application sends it
/// as a bearer token over HTTP, or as its Redis password. See dynamo-applications(7).
///
/// If standard output is a file, only its owner can read it afterwards.
#[derive(Debug, Args)]
struct TokenIssue {
    /// The token's name, shown in listings and the audit log.
    #[arg(value_name = "NAME")]
    token: Name,
    /// Restrict the token to these buckets; redis-0 to redis-15 are created if missing [default: all].
    #[arg(short, long, value_name = "NAME,...", value_delimiter = ',')]
    bucket: Vec<Name>,
    /// Allow reads only.
    #[arg(long)]
    read_only: bool,
    /// Refuse FLUSHDB and FLUSHALL. The token can still delete keys by name.
    #[arg(long)]
    no_flush: bool,
    /// Limit the token to N requests per second on each node; see `token set` [default: off].
    #[arg(long, value_name = "N")]
    rate: Option<Rate>,
    /// Only show what would be issued.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

#[derive(Debug, Serialize)]
struct Changed<'a> {
    name: &'a Name,
    dry_run: bool,
    /// Null unless a token was issued.
    secret: Option<&'a str>,
}

impl Subcommand for TokenIssue {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl token issue shop > shop.token",
        "dynamo-ctl token issue reports --bucket default --read-only --rate 100",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let name = &self.token;
        let dry_run = self.dry_run;
        let rate = self.rate.filter(|rate| rate.0.is_some());
        if !dry_run {
            crate::stdio::make_stdout_private()?;
        }
        self.prepare_buckets(app, &members).await?;
        let secret = format!("{SECRET_PREFIX}{}", URL_SAFE_NO_PAD.encode(random::<32>()?));
        let line = if dry_run {
            format!("would issue the token {name}")
        } else {
            let grant =
                Grant { name: name.clone(), buckets: self.bucket.clone(), is_read_only: self.read_only };
            let mut options = TokenOptions::default();
            options.denies_flush = self.no_flush;
            let command = Command::IssueToken((SecretHash::of(secret.as_bytes()), grant, options));
            members.apply(app, &command, &["token list"]).await?;
            app.output.note("save the secret now: it cannot be shown again");
            secret.clone()
        };
        app.output.summary(
            "token-issued",
            Changed { name, dry_run, secret: (!dry_run).then_some(&secret) },
            vec![line.clone()],
            &line,
        )?;
        // Set the rate only after printing the secret, so that a failure here cannot lose it.
        if let Some(rate) = rate
            && !dry_run
        {
            rate.apply(app, &members, name).await.inspect_err(|_| {
                app.output.note(&format!(
                    "the token may have no limit; repeat `dynamo-ctl token set {name} --rate N`"
                ));
            })?;
        }
        Ok(Exit::Ok)
    }
}

impl TokenIssue {
    /// Checks that the buckets exist. A Redis database's bucket normally appears on its first write, which
    /// needs the token, so it is created here as the gateway would.
    async fn prepare_buckets(&self, app: &mut App, members: &Members) -> Result<(), Stop> {
        let map = members.map().await?;
        let missing: Vec<_> = self.bucket.iter().filter(|name| map.bucket_named(name).is_none()).collect();
        let databases = dynamo_types::redis::default_buckets();
        if let Some(name) = missing.iter().find(|name| !databases.contains(name)) {
            return Err(unknown_bucket(&map, name).into());
        }
        // The cluster will reject a duplicate token name, and that failure must leave no new buckets behind.
        if missing.is_empty() || exists(members, &self.token).await? {
            return Ok(());
        }
        for name in missing {
            if !self.dry_run {
                let mut patch = BucketConfigPatch::default();
                patch.conflict_policy = Some(ConflictPolicy::Lww);
                match configure(app, members, name, BucketExpects::Absent, patch).await {
                    Err(Stop::Problem(problem)) if problem.exit == Exit::Conflict => continue,
                    created => _ = created?,
                }
            }
            let action_label = if self.dry_run { "would create" } else { "created" };
            app.output
                .note(&format!("{action_label} the last-writer-wins bucket {name} for its Redis database"));
        }
        Ok(())
    }
}

/// List the access tokens, without their secrets.
///
/// RATE is the limit in requests per second on each node. Nodes keep LAST USED in memory, so a dash means that
/// no responding node has seen the token since it started. FLUSH says whether it may run FLUSHDB and FLUSHALL.
#[derive(Debug, Args)]
struct TokenList;

impl Subcommand for TokenList {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Refused]];
    const EXAMPLES: &[&str] = &["dynamo-ctl token list", "dynamo-ctl token list -o name"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let tokens: Vec<Token> = members.fetch(&Query::Tokens).await?;
        let reports = Reports::of_clients(&members.with_timeout(LAST_USE_TIMEOUT), None).await?;
        if !tokens.is_empty() && !reports.failures.is_empty() {
            app.output.note(&format!("the last use on {} is unknown", join_truncated(&reports.silent(), 5)));
        }
        let last_used = |name: &Name| {
            let uses = reports.iter().flat_map(|report| &report.tokens_used);
            uses.filter(|(token, _)| token == name).map(|(_, at_ms)| *at_ms).max().map(format_timestamp)
        };
        let row = |(AccessToken { grant, issued_ms, issued_by }, options): Token| TokenRow {
            rate: options.requests_per_second,
            flush: !grant.is_read_only && !options.denies_flush,
            last_used: last_used(&grant.name),
            name: grant.name,
            buckets: grant.buckets,
            read_only: grant.is_read_only,
            issued: format_timestamp(issued_ms),
            issued_by,
        };
        let mut items: Vec<TokenRow> = tokens.into_iter().map(row).collect();
        items.sort_by(|one, other| one.name.cmp(&other.name));
        app.output.list("tokens", (), items)?;
        Ok(Exit::Ok)
    }
}

#[derive(Debug, Serialize)]
struct TokenRow {
    name: Name,
    /// Empty means all buckets.
    buckets: Vec<Name>,
    read_only: bool,
    issued: String,
    issued_by: String,
    /// Requests per second on each node; null: unlimited.
    rate: Option<NonZeroU32>,
    last_used: Option<String>,
    /// Whether it may run FLUSHDB and FLUSHALL.
    flush: bool,
}

impl Item for TokenRow {
    const KIND: &str = "token";
    const OPTIONAL: &[&str] = &["BY", "ISSUED"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NAME", |row| cell(&row.name)),
        Column::new("BUCKETS", |row| {
            if row.buckets.is_empty() { cell("(all)") } else { cell(join_truncated(&row.buckets, 8)) }
        }),
        Column::new("ACCESS", |row| cell(if row.read_only { "read" } else { "read, write" })),
        Column::new("ISSUED", |row| cell(&row.issued)),
        Column::new("BY", |row| cell(&row.issued_by)),
        Column::new("RATE", |row| or_dash(row.rate)),
        Column::new("LAST USED", |row| or_dash(row.last_used.as_ref())),
        Column::new("FLUSH", |row| cell(if row.flush { "yes" } else { "no" })),
    ];
}

/// Revoke an access token.
///
/// Open connections are refused from their next request on. A partitioned node accepts the token until the
/// revocation reaches it.
#[derive(Debug, Args)]
struct TokenRevoke {
    /// The token's name.
    #[arg(value_name = "NAME")]
    token: Name,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Only show what would be revoked.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for TokenRevoke {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] =
        &["dynamo-ctl token revoke reports --dry-run", "dynamo-ctl token revoke reports --yes"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let name = &self.token;
        let dry_run = self.dry_run;
        require_token(&members, name).await?;
        if !dry_run {
            let effect = format!("revoke access for every application that uses {name}");
            announce(&mut app.output, &members.view.name, &effect);
            confirm_or_prompt(&mut app.output, self.yes, "revoke it?").await?;
            members.apply(app, &Command::RevokeToken(name.clone()), &["token list"]).await?;
        }
        let line = format!("the token {name} {} revoked", if dry_run { "would be" } else { "is" });
        app.output.summary(
            "token-revoked",
            Changed { name, dry_run, secret: None },
            vec![line],
            name.as_str(),
        )?;
        Ok(Exit::Ok)
    }
}

async fn require_token(members: &Members, name: &Name) -> Result<(), Problem> {
    if exists(members, name).await? {
        return Ok(());
    }
    let problem = Problem::new(Exit::NotFound, "unknown-token", format!("unknown token {name}"));
    Err(problem.with_hint("see `dynamo-ctl token list`"))
}

async fn exists(members: &Members, name: &Name) -> Result<bool, Problem> {
    Ok(members.fetch::<Vec<Token>>(&Query::Tokens).await?.iter().any(|(token, _)| token.grant.name == *name))
}
