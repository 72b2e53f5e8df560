use super::*;
use crate::Cluster;

#[test]
fn the_operator_discards_a_removal_that_leaves_fewer_than_n_members() {
    let next_action = |nodes| {
        let mut t = Cluster::of(nodes);
        t.world.destroy(2);
        t.advance(8_000);
        let query = PlanQuery::new(vec![Change::Remove { node: name("n3") }], None);
        let reply = t.call(0, |call| Input::Query(call, Query::Plan(query))).unwrap();
        let mut operators =
            Administrators::new(AdminWorkload { administrators: 1, loses: false, think_ms: 1 });
        operators.start_cleanup();
        operators.all[0].queue = [AdminAction::Plan, AdminAction::Commit { insist: true }].into();
        operators.all[0].pending_call = Some(CallId(0));
        operators.on_reply(&mut t.world, CallId(0), &reply);
        operators.all[0].queue.pop_front()
    };
    assert!(matches!(next_action(4), Some(AdminAction::Commit { .. })));
    assert!(matches!(next_action(3), Some(AdminAction::Clear)));
}

/// A commit that is still in flight would start a ring change during the final checks.
#[test]
fn the_final_checks_wait_for_a_request_in_flight() {
    let t = Cluster::of(4);
    let mut operators = Administrators::new(AdminWorkload { administrators: 1, loses: false, think_ms: 1 });
    operators.start_cleanup();
    assert_eq!(operators.unfinished(&t.world), None);
    operators.all[0].pending_call = Some(CallId(0));
    assert!(operators.unfinished(&t.world).is_some());
}
