//! `token`: issues, lists and revokes the access tokens of applications.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use shared::map::ConflictPolicy;
use shared::wire::access::{AccessToken, Grant, SECRET_PREFIX, SecretHash};
use shared::wire::admin::{Admin, BucketExpects, BucketPatch, Done};
use shared::wire::look::{Look, Seen};

use crate::command::cert::authority::random;
use crate::command::place::unknown_bucket;
use crate::consent::agreed;
use crate::members::{strange, until_known};
use crate::prelude::*;
use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "token",
    "Manage access tokens for the HTTP and Redis APIs",
    &[verb::<TokenIssue>("issue"), verb::<TokenList>("list"), verb::<TokenRevoke>("revoke")],
);

/// The Redis port serves this many databases by default, from the buckets redis-0 and up.
const REDIS_DATABASES: usize = 16;

/// Issue an access token, and print its secret.
///
/// The secret is generated locally and shown once; the cluster keeps only its hash. An application sends it
/// as a bearer token over HTTP, or as its Redis password. See dynamo-applications(7).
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
    /// Only show what would be issued.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

#[derive(Debug, Serialize)]
struct Changed<'a> {
    name: &'a Name,
    dry_run: bool,
    /// Null unless one was issued.
    secret: Option<&'a str>,
}

impl Verb for TokenIssue {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl token issue shop > shop.token",
        "dynamo-ctl token issue reports --bucket default --read-only",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (members, name, dry_run) = (Members::find(app).await?, &self.token, self.dry_run);
        self.prepare_buckets(app, &members).await?;
        let secret = format!("{SECRET_PREFIX}{}", URL_SAFE_NO_PAD.encode(random::<32>()?));
        let line = if dry_run {
            format!("would issue the token {name}")
        } else {
            let grant =
                Grant { name: name.clone(), buckets: self.bucket.clone(), is_read_only: self.read_only };
            change(app, &members, &Admin::IssueToken((SecretHash::of(secret.as_bytes()), grant))).await?;
            app.output.note("save the secret now: it cannot be shown again");
            secret.clone()
        };
        app.output.fact(
            "token-issued",
            Changed { name, dry_run, secret: (!dry_run).then_some(&secret) },
            vec![line.clone()],
            &line,
        )?;
        Ok(Exit::Ok)
    }
}

impl TokenIssue {
    /// Checks that the buckets exist. That of a Redis database appears with its first write, which needs the token, so it is
    /// created here as the gateway would.
    async fn prepare_buckets(&self, app: &mut App, members: &Members) -> Result<(), Stop> {
        let map = members.map().await?;
        let missing: Vec<_> = self.bucket.iter().filter(|name| map.bucket_named(name).is_none()).collect();
        let is_database =
            |name: &Name| (0..REDIS_DATABASES).any(|number| name.as_str() == format!("redis-{number}"));
        if let Some(name) = missing.iter().find(|name| !is_database(name)) {
            return Err(unknown_bucket(&map, name).into());
        }
        // The cluster will refuse a name that is taken, and then nothing may have changed.
        if missing.is_empty() || tokens(members).await?.iter().any(|token| token.grant.name == self.token) {
            return Ok(());
        }
        for name in missing {
            if !self.dry_run {
                let patch = Box::new(BucketPatch {
                    conflict_policy: Some(ConflictPolicy::Lww),
                    ..BucketPatch::default()
                });
                match members
                    .change(
                        app,
                        &Admin::SetBucket { name: name.clone(), expects: BucketExpects::Absent, patch },
                    )
                    .await
                {
                    Err(Stop::Problem(problem)) if problem.exit == Exit::Conflict => continue,
                    created => _ = created?,
                }
            }
            let verb = if self.dry_run { "would create" } else { "created" };
            app.output.note(&format!("{verb} the last-writer-wins bucket {name} for its Redis database"));
        }
        Ok(())
    }
}

/// List the access tokens, without their secrets.
#[derive(Debug, Args)]
struct TokenList;

impl Verb for TokenList {
    const EFFECT: Effect = Effect::Monitors;
    const EXAMPLES: &[&str] = &["dynamo-ctl token list", "dynamo-ctl token list -o name"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let row = |AccessToken { grant, issued_ms, issued_by }| TokenRow {
            name: grant.name,
            buckets: grant.buckets,
            read_only: grant.is_read_only,
            issued: moment(issued_ms),
            issued_by,
        };
        let mut items: Vec<TokenRow> =
            tokens(&Members::find(app).await?).await?.into_iter().map(row).collect();
        items.sort_by(|one, other| one.name.cmp(&other.name));
        app.output.list("tokens", (), items)?;
        Ok(Exit::Ok)
    }
}

#[derive(Debug, Serialize)]
struct TokenRow {
    name: Name,
    /// Empty: all.
    buckets: Vec<Name>,
    read_only: bool,
    issued: String,
    issued_by: String,
}

impl Item for TokenRow {
    const KIND: &str = "token";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NAME", |row| cell(&row.name)),
        Column::new("BUCKETS", |row| {
            if row.buckets.is_empty() { cell("(all)") } else { cell(few(&row.buckets, 8)) }
        }),
        Column::new("ACCESS", |row| cell(if row.read_only { "read" } else { "read, write" })),
        Column::new("ISSUED", |row| cell(&row.issued)),
        Column::new("BY", |row| cell(&row.issued_by)),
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

impl Verb for TokenRevoke {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] =
        &["dynamo-ctl token revoke reports --dry-run", "dynamo-ctl token revoke reports --yes"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (members, name, dry_run) = (Members::find(app).await?, &self.token, self.dry_run);
        if !tokens(&members).await?.iter().any(|token| token.grant.name == *name) {
            let problem = Problem::new(Exit::NotFound, "unknown-token", format!("unknown token {name}"));
            return Err(problem.try_this("see `dynamo-ctl token list`").into());
        }
        if !dry_run {
            agreed(
                &mut app.output,
                self.yes,
                &format!("revoke access for every application that uses {name}?"),
            )
            .await?;
            change(app, &members, &Admin::RevokeToken(name.clone())).await?;
        }
        let line = format!("the token {name} {} revoked", if dry_run { "would be" } else { "is" });
        app.output.fact(
            "token-revoked",
            Changed { name, dry_run, secret: None },
            vec![line],
            name.as_str(),
        )?;
        Ok(Exit::Ok)
    }
}

async fn tokens(members: &Members) -> Result<Vec<AccessToken>, Problem> {
    match members.observer().ask(*members.order().first().ok_or_else(strange)?, Look::Tokens(())).await? {
        Seen::Tokens(tokens) => Ok(tokens),
        _ => Err(strange()),
    }
}

async fn change(app: &mut App, members: &Members, change: &Admin) -> Result<(), Stop> {
    let Done::Set { version } = members.change(app, change).await? else { return Err(strange().into()) };
    until_known(app, members, version).await;
    Ok(())
}
