//! Findings about mixed releases and unfinished upgrades.

use shared::wire::cluster::Program;

use super::facts::{Facts, NodeFacts};
use super::{Check, Diagnosis, Severity, abbreviate};

pub(super) fn run_checks(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let runs = |node: &NodeFacts| Some((node.name.clone(), node.told.as_ref().ok()?.program.clone()?));
    let programs: Vec<_> = facts.nodes.iter().filter_map(runs).collect();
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
    } else if facts.protocol < newest && programs.len() == facts.nodes.len() {
        let what = "every node runs the new release, but the upgrade has not been finished";
        findings.push(
            Diagnosis::new(Severity::Note, Check::Upgrade, what, "upgrade finish")
                .with_evidence(format!(
                    "the cluster uses protocol {}; its nodes support {newest}",
                    facts.protocol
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
    use shared::wire::Protocol;

    use super::super::sample::{facts, only};
    use super::*;

    #[test]
    fn partial_upgrade_names_the_old_nodes() {
        let mut facts = facts();
        facts.protocol = Protocol::FIRST;
        facts.nodes[2].told.as_mut().unwrap().program = Some(Program::first());
        let found = only(&facts, "upgrade");
        assert_eq!(found.what, "upgrade in progress: node-3 runs an older release");
        assert_eq!((found.evidence.len(), found.command.as_str()), (4, "upgrade show"));
    }

    #[test]
    fn suggests_finishing_once_all_nodes_are_upgraded() {
        let mut facts = facts();
        facts.protocol = Protocol::FIRST;
        assert_eq!(only(&facts, "upgrade").command, "upgrade finish");
        facts.nodes[0].told = Err("no answer".into());
        assert!(super::super::sample::findings(&facts).iter().all(|finding| finding.code != Check::Upgrade));
    }
}
