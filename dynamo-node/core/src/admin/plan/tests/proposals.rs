//! Tests that suggested plans can be staged and lead to different rings.

use dynamo_types::wire::plan::{Change, Objective, Proposal};

use super::super::{check::check, propose};
use super::fixture::*;

#[track_caller]
fn proposals(
    fixture: &Fixture,
    staged: &[Change],
    objective: Objective,
    moves_max: Option<u32>,
) -> Vec<Proposal> {
    let proposals = propose(&fixture.input(), staged, objective, moves_max).unwrap();
    for Proposal { title, why, plan } in &proposals {
        assert_eq!(fixture.plan(&plan.changes), *plan, "{title}: staging its changes gives its plan");
        assert_eq!(check(&fixture.input(), &[], &plan.changes), Ok(()), "{title}");
        assert!(moves_max.is_none_or(|most| plan.replicas_moved <= most), "{title}");
        let extends = staged.iter().all(|change| plan.changes.contains(change));
        assert_eq!(extends, !why.contains("clear them first"), "{title}: {why}");
    }
    proposals
}

fn titles(proposals: &[Proposal]) -> Vec<&str> {
    proposals.iter().map(|proposal| proposal.title.as_str()).collect()
}

fn find<'a>(proposals: &'a [Proposal], title: &str) -> &'a Proposal {
    proposals
        .iter()
        .find(|proposal| proposal.title == title)
        .unwrap_or_else(|| panic!("{:?}", titles(proposals)))
}

#[test]
fn suggestions_are_sorted_by_objective() {
    let fixture = Fixture::of(4, 64, (3, 2, 2)).with_waiting(5, "z5");
    let fewest = proposals(&fixture, &[join(5)], Objective::Moves, None);
    assert!(fewest.is_sorted_by_key(|proposal| proposal.plan.replicas_moved), "{:?}", titles(&fewest));
    assert_eq!(titles(&fewest)[0], "part of the way");
    assert_eq!(titles(&proposals(&fixture, &[join(5)], Objective::Load, None))[0], "as staged");
}

#[test]
fn a_partial_step_moves_less() {
    let fixture = Fixture::of(6, 64, (3, 2, 2));
    let found = proposals(&fixture, &[set_weight(1, 3)], Objective::Moves, None);
    let whole = find(&found, "as staged");
    let part = find(&found, "part of the way");
    assert!(part.plan.replicas_moved < whole.plan.replicas_moved);
    assert_eq!(part.plan.changes, [set_weight(1, 2)], "half way from 1 to 3");
}

#[test]
fn the_move_limit_is_respected() {
    let fixture = Fixture::of(6, 64, (3, 2, 2));
    let whole = fixture.plan(&[set_weight(1, 3)]).replicas_moved;
    let bounded = proposals(&fixture, &[set_weight(1, 3)], Objective::Load, Some(whole / 2));
    let part = find(&bounded, "part of the way");
    assert!(part.plan.replicas_moved > 0, "and it is made use of");
    assert!(!titles(&bounded).contains(&"as staged"));
}

#[test]
fn an_unachievable_move_limit_is_an_error() {
    let fixture = Fixture::of(5, 64, (3, 2, 2));
    let reason = propose(&fixture.input(), &[leave(1)], Objective::Moves, Some(3)).unwrap_err().to_string();
    assert!(reason.contains("nothing was proposed") && reason.contains("limit of 3"), "{reason}");
}

#[test]
fn uneven_load_changes_no_weight() {
    let fixture =
        (1..=5).fold(Fixture::of(6, 64, (3, 2, 2)), |fixture, node| fixture.reports(node, 32_000, 1_000_000));
    let heavy = fixture.reports(6, 64_000, 968_000);
    for objective in [Objective::Load, Objective::Bytes, Objective::Moves] {
        let found = proposals(&heavy, &[], objective, None);
        assert!(found.iter().all(|proposal| proposal.plan.changes.is_empty()), "{:?}", titles(&found));
    }
}

#[test]
fn weights_follow_the_disks_where_all_report() {
    let fixture = Fixture::of(6, 64, (3, 2, 2)).reports(6, 1_000, 2_000_000);
    assert!(!titles(&proposals(&fixture, &[], Objective::Bytes, None)).contains(&"by disk"));
    let fixture = (1..=5).fold(fixture, |fixture, node| fixture.reports(node, 1_000, 1_000_000));
    let found = proposals(&fixture, &[], Objective::Bytes, None);
    let plan = &find(&found, "by disk").plan;
    assert!(share(plan, 6).replicas_after > share(plan, 1).replicas_after * 3 / 2, "{:?}", plan.shares);
}

#[test]
fn waiting_nodes_are_suggested_for_joining() {
    let fixture = Fixture::of(4, 64, (3, 2, 2)).with_waiting(5, "z5").with_waiting(6, "z6");
    let found = proposals(&fixture, &[], Objective::Load, None);
    assert_eq!(find(&found, "with who waits").plan.changes, [join(5), join(6)]);
}

#[test]
fn a_replacement_keeps_its_inherited_weight() {
    let mut fixture = Fixture::of(5, 64, (3, 2, 2)).with_waiting(6, "z6").down(5).reports(6, 0, 9_000_000);
    for node in 1..=5 {
        fixture = fixture.reports(node, 1_000 * node, 1_000_000 * node);
    }
    for proposal in proposals(&fixture, &[replace(5, 6)], Objective::Load, None) {
        assert!(proposal.plan.changes.contains(&replace(5, 6)), "{}", proposal.title);
        assert_eq!(share(&proposal.plan, 6).weight_after, 1, "{}", proposal.title);
    }
}

#[test]
fn invalid_changes_get_no_suggestions() {
    assert!(propose(&Fixture::of(4, 16, (3, 2, 2)).input(), &[join(9)], Objective::Load, None).is_err());
}
