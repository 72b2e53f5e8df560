//! Reads a plan file and validates it against the cluster.

use std::path::Path;

use dynamo_types::id::PlanId;
use dynamo_types::wire::cluster::ClusterView;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;

use crate::exit::Exit;
use crate::problem::{Problem, SCHEMA};
use crate::schema::change;
use crate::schema::plan::{KIND, PlanFile, PlanForm};
use crate::stdio;

/// Larger than any plan for the largest ring.
const FILE_BYTES_MAX: usize = 64 << 20;

/// Reads a plan from a file, or from standard input for `-`.
pub(crate) async fn read(path: &Path) -> Result<PlanFile, Problem> {
    let text = stdio::text(path, FILE_BYTES_MAX).await?;
    parse(&text).map_err(|reason| {
        Problem::new(Exit::Usage, "not-a-plan", format!("{} is not a valid plan file", path.display()))
            .because(reason)
            .with_hint("create one with `dynamo-ctl plan export FILE`")
    })
}

fn parse(text: &str) -> Result<PlanFile, String> {
    let file: PlanFile = serde_json::from_str(text).map_err(|error| error.to_string())?;
    if file.kind != KIND {
        return Err(format!("expected kind `plan`, found `{}`", file.kind));
    }
    if file.schema > SCHEMA {
        return Err(format!("schema version {} is newer than the supported version {SCHEMA}", file.schema));
    }
    if let Some(field) = file.unknown.keys().next() {
        return Err(format!("unknown field `{field}`"));
    }
    Ok(file)
}

/// Converts the plan's changes to their wire form.
pub(crate) fn changes(plan: &PlanForm) -> Result<PlanQuery, Problem> {
    match change::parse(&plan.changes) {
        Ok(_) if plan.changes.is_empty() => Err(invalid("it contains no changes".to_owned())),
        other => other.map_err(invalid),
    }
}

/// The plan's changes of members, of which there may be none.
pub(crate) fn member_changes(plan: &PlanForm) -> Result<Vec<Change>, Problem> {
    Ok(change::parse(&plan.changes).map_err(invalid)?.changes)
}

/// Parses the plan's id, if it has one.
pub(crate) fn id(plan: &PlanForm) -> Result<Option<PlanId>, Problem> {
    let id = plan.plan.as_deref().map(str::parse).transpose();
    id.map_err(|error: dynamo_types::id::NotAnId| invalid(error.to_string()))
}

fn invalid(reason: String) -> Problem {
    Problem::new(Exit::Usage, "not-a-plan", "invalid plan").because(reason)
}

/// Checks that the plan was made for this cluster and its current ring.
pub(crate) fn check(plan: &PlanForm, view: &ClusterView) -> Result<(), Problem> {
    if plan.cluster != view.cluster.to_string() {
        return Err(Problem::new(Exit::Refused, "other-cluster", "the plan is for another cluster")
            .because(format!("it is for {}; this is {} ({})", plan.cluster, view.name, view.cluster))
            .with_hint("select the cluster with --profile"));
    }
    if plan.base_ring_version != view.ring_version {
        return Err(Problem::new(Exit::Conflict, "stale-plan", "the plan is stale")
            .because(format!(
                "it is based on ring version {}, but the current version is {}",
                plan.base_ring_version, view.ring_version
            ))
            .with_hint("list its changes with `dynamo-ctl plan show --file FILE`, and stage them again"));
    }
    check_unchanged("n", plan.n.into(), view.quorum.n().into()).map_err(|problem| {
        problem.with_hint(format!(
            r#"add {{"change": "replicas", "replicas": {}}} to `changes` instead"#,
            plan.n
        ))
    })?;
    check_unchanged("partitions", plan.partitions, view.partitions)?;
    check_quorum_after(plan, view)
}

/// R and W follow from the cluster's, which may have changed since the file was written.
fn check_quorum_after(plan: &PlanForm, view: &ClusterView) -> Result<(), Problem> {
    let Some(stated) = plan.quorum_after else { return Ok(()) };
    let n = changes(plan)?.replicas.unwrap_or(view.quorum.n());
    match view.quorum.resized(n) {
        Ok(now) if stated != now.into() => {
            Err(Problem::new(Exit::Conflict, "stale-plan", "the plan is stale")
                .because(format!("its changes now lead to {now}, not {stated}"))
                .with_hint(
                    "remove the `plan` and `quorum_after` fields from the file to stage its changes anyway",
                ))
        }
        _ => Ok(()),
    }
}

/// Checks a field that describes the cluster before the plan. 0 means that the file omits it.
fn check_unchanged(field: &str, stated: u32, is: u32) -> Result<(), Problem> {
    if stated == 0 || stated == is {
        return Ok(());
    }
    Err(Problem::new(Exit::Usage, "not-a-plan", format!("a plan cannot change `{field}`"))
        .because(format!("the file has {stated}, but the cluster has {is}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    fn plan() -> PlanForm {
        PlanFile::new(&sample::plan(), 8, 3).plan
    }

    #[test]
    fn a_plan_fits_one_ring_of_one_cluster() {
        let view = sample::view();
        assert_eq!(check(&plan(), &view), Ok(()));
        let foreign = PlanForm { cluster: "00".repeat(16), ..plan() };
        assert_eq!(check(&foreign, &view).unwrap_err().exit.code(), 9);
        let stale = PlanForm { base_ring_version: 2, ..plan() };
        let stale = check(&stale, &view).unwrap_err();
        assert_eq!((stale.exit.code(), stale.code), (5, "stale-plan"));
        let omitted = PlanForm { n: 0, partitions: 0, ..plan() };
        assert_eq!(check(&omitted, &view), Ok(()));
        let fewer = check(&PlanForm { n: 2, ..plan() }, &view).unwrap_err();
        assert_eq!((fewer.exit.code(), fewer.error.as_str()), (2, "a plan cannot change `n`"));
    }

    #[test]
    fn invalid_plans_are_rejected_with_a_reason() {
        for (text, reason) in [
            ("", "EOF"),
            ("{}", "missing field"),
            (r#"{"schema":1,"kind":"status","cluster":"","base_ring_version":1,"changes":[]}"#, "`status`"),
            (r#"{"schema":9,"kind":"plan","cluster":"","base_ring_version":1,"changes":[]}"#, "version 9"),
            (
                r#"{"schema":1,"kind":"plan","cluster":"","base_ring_version":1,"changes":[{"change":"explode","node":"a"}]}"#,
                "unknown variant",
            ),
            (
                r#"{"schema":1,"kind":"plan","cluster":"","base_ring_version":1,"changes":[],"replicas":2}"#,
                "unknown field `replicas`",
            ),
            (
                r#"{"schema":1,"kind":"plan","cluster":"","base_ring_version":1,"changes":[{"change":"leave","node":"a","n":2}]}"#,
                "unknown field `n`",
            ),
        ] {
            let stated = parse(text).unwrap_err();
            assert!(stated.contains(reason), "{text}: {stated}");
        }
        assert_eq!(changes(&PlanForm { changes: Vec::new(), ..plan() }).unwrap_err().exit.code(), 2);
        assert_eq!(id(&PlanForm { plan: Some("x".into()), ..plan() }).unwrap_err().exit.code(), 2);
        assert_eq!(id(&plan()).unwrap(), Some(PlanId(0xfeed)));
    }
}
