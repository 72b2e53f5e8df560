//! Confirms the list of buckets. A node that is cut off lacks the newest ones.

use dynamo_client::Client;

use crate::prelude::*;

/// Succeeds if `client.map()` now has every bucket that was created before this call.
pub(crate) async fn confirm(members: &Members, client: &Client) -> Result<(), Problem> {
    let unconfirmed = |why: String| {
        Problem::new(
            Exit::Quorum,
            "quorum-not-met",
            "cannot confirm the list of buckets; nothing was changed",
        )
        .because(why)
        .with_hint("check `dynamo-ctl status`, and try again when a majority of the members is reachable")
    };
    let map = client.confirmed_map().await.map_err(|error| unconfirmed(error.to_string()))?;
    if members.supports(Feature::MetadataConfirmation) {
        return Ok(());
    }
    // Older nodes answer without asking their peers.
    let addresses: Vec<_> = members.members().map(|node| node.address).collect();
    let (view, answered) = members.observer().newest_cluster(&addresses).await?;
    if answered.len() * 2 < addresses.len() {
        return Err(unconfirmed(format!("{} of {} members responded", answered.len(), addresses.len())));
    }
    if view.version > map.version {
        return Err(unconfirmed("the responding node has stale metadata".to_owned()));
    }
    Ok(())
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
