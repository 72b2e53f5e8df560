//! Findings about mixed releases and unfinished upgrades.

use dynamo_types::wire::Protocol;
use dynamo_types::wire::cluster::Program;

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Severity};
use crate::format::abbreviate;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let runs = |node: &Member| Some((node.name.clone(), node.observed.as_ref().ok()?.program.clone()?));
    let programs: Vec<_> = snapshot.nodes.iter().filter_map(runs).collect();
    let Some(newest) = programs.iter().map(|(_, program)| program.speaks).max() else { return };
    let behind = |(_, program): &&(_, Program)| program.speaks < newest;
    let old: Vec<String> = programs.iter().filter(behind).map(|(name, _)| name.to_string()).collect();
    let runs = programs.iter().map(|(name, program)| format!("{name} runs release {}", program.version));
    if !old.is_empty() {
        let what = format!("upgrade in progress: {} an older release", runs_or_run(&old));
        let mut finding = Diagnosis::new(Severity::Note, Check::Upgrade, what, "upgrade show")
            .advise("install the newest release on every node; until then the cluster uses only features that all nodes support");
        finding.evidence.extend(runs);
        findings.push(finding);
    } else if snapshot.protocol < Protocol::OLDEST_LIVE && newest >= Protocol::OLDEST_LIVE {
        // A node that waits for this upgrade reports the protocol of release 0.7.
        let what = format!(
            "the cluster is at protocol {}, but release 0.8 and later need protocol {}",
            snapshot.protocol,
            Protocol::OLDEST_LIVE
        );
        let mut finding = Diagnosis::new(Severity::Note, Check::Upgrade, what, "upgrade finish")
            .advise("finish the upgrade to 0.7 before you install a later release");
        finding.evidence.extend(runs);
        findings.push(finding);
    } else if snapshot.protocol < newest && programs.len() == snapshot.nodes.len() {
        let what = "every node runs the new release, but the upgrade has not been finished";
        findings.push(
            Diagnosis::new(Severity::Note, Check::Upgrade, what, "upgrade finish")
                .with_evidence(format!(
                    "the cluster uses protocol {}; its nodes support {newest}",
                    snapshot.protocol
                ))
                .advise("finish the upgrade once you no longer need to roll back"),
        );
    }
}

fn runs_or_run(names: &[String]) -> String {
    format!("{} {}", abbreviate(names), if names.len() == 1 { "runs" } else { "run" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::findings::sample::{healthy, only};

    #[test]
    fn partial_upgrade_names_the_old_nodes() {
        let mut snapshot = healthy();
        snapshot.protocol = Protocol::OLDEST_LIVE;
        snapshot.nodes[2].observed.as_mut().unwrap().program =
            Some(Program { version: "0.7.0".into(), speaks: Protocol::OLDEST_LIVE });
        let found = only(&snapshot, "upgrade");
        assert_eq!(found.what, "upgrade in progress: node-3 runs an older release");
        assert_eq!((found.evidence.len(), found.command.as_str()), (4, "upgrade show"));
    }

    #[test]
    fn a_protocol_that_is_too_old_to_serve_is_named() {
        let mut snapshot = healthy();
        snapshot.protocol = Protocol::numbered(6);
        let found = only(&snapshot, "upgrade");
        assert_eq!(found.what, "the cluster is at protocol 6, but release 0.8 and later need protocol 7");
    }

    #[test]
    fn suggests_finishing_once_all_nodes_are_upgraded() {
        let mut snapshot = healthy();
        snapshot.protocol = Protocol::OLDEST_LIVE;
        assert_eq!(only(&snapshot, "upgrade").command, "upgrade finish");
        snapshot.nodes[0].observed = Err("no answer".into());
        assert!(snapshot.diagnose().iter().all(|finding| finding.code != Check::Upgrade));
    }
}
