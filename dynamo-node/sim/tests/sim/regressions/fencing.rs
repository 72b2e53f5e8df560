//! A race of the fence (rule P19) that takes two faults at once, which `--failover` never has.

use dynamo_sim::Cluster;
use dynamo_sim::setup::{LWW, Setup};
use dynamo_types::wire::rpc::{Stamping, Verb};
use dynamo_types::wire::update::{Operation, Output, Update};

use super::{KEY, is_replication, owners, sound_and_flawed};

/// The only owner that both coordinators reach restarts between the successor's increment and its predecessor's.
#[test]
fn a_restarted_replica_still_rejects_a_former_coordinator() {
    let repeats_a_number = |t: &mut Cluster| {
        t.bucket = LWW;
        let [former, successor, shared] = owners(t);
        let increment =
            Update::new(LWW, t.row(KEY).key().clone(), vec![Operation::Increment(1)]).or_convergent();
        let begin = |t: &mut Cluster, node| {
            t.node(node).begin(None, Stamping::default(), Verb::Update(increment.clone()))
        };
        let are_apart = move |from, to| from != shared && to != shared;
        t.node(former).converge(KEY, 3, [Operation::Increment(1)]);
        t.hold(move |from, to, body| are_apart(from, to) || (from == former && is_replication(body)));
        t.advance(1_000);
        let interrupted = begin(t, former);
        assert!(t.until(|t| t.record(former, KEY) != t.record(shared, KEY)));
        let later = begin(t, successor);
        assert_eq!(t.updated(later).unwrap().results, [Ok(Output::Integer(2))]);
        t.node(shared).stop();
        t.node(shared).start();
        t.advance(200);
        t.hold(move |from, to, _| are_apart(from, to));
        t.updated(interrupted).is_ok_and(|updated| updated.results == [Ok(Output::Integer(2))])
    };
    let results = sound_and_flawed(Setup::of(3), |flaws| flaws.forgets_epochs = true, repeats_a_number);
    assert_eq!(results, [false, true]);
}
