//! Confirms the list of buckets. A node that is cut off lacks the newest ones.

use dynamo_client::Client;

use crate::prelude::*;

/// Succeeds if `client.map()` now has every bucket that was created before this call.
pub(crate) async fn confirm(client: &Client) -> Result<(), Problem> {
    client.confirmed_map().await.map(drop).map_err(|error| {
        Problem::new(
            Exit::Quorum,
            "quorum-not-met",
            "cannot confirm the list of buckets; nothing was changed",
        )
        .because(error.to_string())
        .with_hint("check `dynamo-ctl status`, and try again when a majority of the members is reachable")
    })
}

pub(crate) fn may_lack_buckets(exit: Exit, backup: &str) -> Problem {
    Problem::new(
        exit,
        "export-partial",
        format!("backup {backup} may lack buckets: their list was not confirmed"),
    )
    .because("too few members responded when it was taken")
    .with_hint("keep it, and take another backup when a majority of the members is reachable")
}
