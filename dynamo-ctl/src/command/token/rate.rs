//! `token set`: the rate limit of a token.

use std::num::NonZeroU32;
use std::str::FromStr;

use dynamo_types::wire::options::TokenOptions;

use crate::prelude::*;

/// Set or remove a token's rate limit.
///
/// Each node enforces the limit separately, also on open connections, and allows a burst of one second. Over
/// the limit, HTTP returns 429 with Retry-After, and Redis returns TRYAGAIN.
///
/// Each key counts as a request. Bulk HTTP requests are slowed to the rate. A multi-key Redis command or a
/// transaction runs whole, and the token is then refused until its average is back at the rate.
#[derive(Debug, Args)]
pub(super) struct TokenSet {
    /// The token's name.
    #[arg(value_name = "NAME")]
    token: Name,
    /// Requests per second on each node, or `off`.
    #[arg(long, value_name = "N")]
    rate: Rate,
    /// Only show what would change.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

#[derive(Debug, Serialize)]
struct Limited<'a> {
    name: &'a Name,
    rate: Option<NonZeroU32>,
    dry_run: bool,
}

impl Subcommand for TokenSet {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] =
        &["dynamo-ctl token set reports --rate 100", "dynamo-ctl token set reports --rate off"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let name = &self.token;
        let dry_run = self.dry_run;
        super::require_token(&members, name).await?;
        if !dry_run {
            self.rate.apply(app, &members, name).await?;
        }
        let limit = match self.rate.0 {
            Some(rate) => {
                format!("limited to {} per second on each node", count(rate.get().into(), "request"))
            }
            None => "unlimited".to_owned(),
        };
        let line = format!("the token {name} {} {limit}", if dry_run { "would be" } else { "is" });
        app.output.summary(
            "token-set",
            Limited { name, rate: self.rate.0, dry_run },
            vec![line],
            name.as_str(),
        )?;
        Ok(Exit::Ok)
    }
}

/// Requests per second; `None` is unlimited.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rate(pub(super) Option<NonZeroU32>);

impl FromStr for Rate {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if matches!(text, "off" | "none" | "unlimited") {
            return Ok(Self(None));
        }
        let rate = text.strip_suffix("/s").unwrap_or(text).parse();
        rate.map(|rate| Self(Some(rate))).map_err(|_| "expected a whole number of at least 1, or `off`")
    }
}

impl Rate {
    pub(super) async fn apply(self, app: &mut App, members: &Members, name: &Name) -> Result<(), Stop> {
        let mut options = TokenOptions::default();
        options.requests_per_second = self.0;
        members
            .apply(app, &Command::SetToken { name: name.clone(), options }, &["token list"])
            .await
            .map(drop)
    }
}
