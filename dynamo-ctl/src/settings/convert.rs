//! The checks before an existing bucket becomes linearizable.

use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::settings::BucketConfig;

use crate::cluster::conflicts::any_in;
use crate::cluster::survey::Survey;
use crate::prelude::*;

/// Consensus starts from what a majority of a key's owners holds. That has to be one value, and include every acknowledged write.
pub(crate) async fn check(
    app: &mut App,
    members: &Members,
    id: BucketId,
    bucket: &BucketConfig,
) -> Result<(), Stop> {
    let name = &bucket.name;
    let (cause, advice) = if bucket.conflict_policy != ConflictPolicy::Lww {
        ("it keeps siblings".to_owned(), format!("run `dynamo-ctl bucket set {name} --conflicts lww` first"))
    } else if let Some(cause) = pending_writes(members, &Survey::take(app, members).await?) {
        (cause, "retry when all nodes are up and `dynamo-ctl hint list` is empty".to_owned())
    } else if any_in(app, id).await? {
        (
            "some of its keys still have siblings".to_owned(),
            format!("see `dynamo-ctl conflict list -b {name}`, and resolve them first"),
        )
    } else {
        return Ok(());
    };
    let error = format!("bucket {name} cannot become linearizable; nothing was changed");
    Err(Problem::refused(error).because(cause).with_hint(advice).into())
}

/// Why the owners may lack acknowledged writes.
pub(crate) fn pending_writes(members: &Members, survey: &Survey) -> Option<String> {
    members.members().find_map(|node| {
        let mut statuses = survey.statuses.iter().filter_map(|(_, status)| status.as_ref().ok());
        match statuses.find(|status| status.whoami.node == node.node) {
            None => Some(format!("{} does not respond", node.name)),
            Some(status) if status.store.hints > 0 => {
                Some(format!("{} has {} to deliver", node.name, count(status.store.hints, "hint")))
            }
            Some(_) => None,
        }
    })
}
