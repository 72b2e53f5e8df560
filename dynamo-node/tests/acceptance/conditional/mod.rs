//! Rule P17 on real processes: concurrent clients record a history under faults, and it is linearizable.

#[path = "../../../sim/src/check/linearizable.rs"]
#[expect(unreachable_pub, reason = "the simulator exports it")]
mod linearizable;
pub(crate) mod recording;
mod session;

use self::recording::Recording;
use crate::fixture::{Fixture, NODES};

pub(crate) const LINEARIZABLE: &str = "linearizable";

#[test]
fn histories_are_linearizable_under_kills_a_pause_and_a_join() {
    let mut fixture = Fixture::of(&["--partitions", "16"]);
    fixture.ctl_ok(&["bucket", "set", LINEARIZABLE, "--linearizable"]);
    fixture.write_long("ballast", 200);
    fixture.await_healthy();
    let recording = Recording::start(&fixture);
    recording.phase("no fault", || {});

    // Every key loses its proposer once, and each majority needs the node that has just restarted.
    for n in NODES {
        recording.phase(&format!("node-{n} killed"), || fixture.cluster.kill9(n));
        recording.phase(&format!("node-{n} restarted"), || {
            fixture.cluster.restart(n);
            fixture.await_up(n);
        });
    }
    recording.phase("node-1 paused", || fixture.cluster.freeze(1));
    recording.phase("node-1 resumed", || {
        fixture.cluster.thaw(1);
        fixture.await_up(1);
    });
    recording.phase("all killed and restarted", || {
        NODES.into_iter().for_each(|n| fixture.cluster.kill9(n));
        NODES.into_iter().for_each(|n| fixture.cluster.restart(n));
        fixture.await_healthy();
    });

    let join = recording.phase("node-4 joining", || {
        let joiner = Fixture::name(fixture.add(None));
        fixture.ctl_ok(&["transfer", "limit", "--partitions", "16", "--rate-bytes", "1KiB"]);
        let join = fixture.commit(&["join", &joiner]);
        await_moving_partitions(&fixture);
        join
    });
    await_moving_partitions(&fixture);
    recording.phase("node-4 joined", || {
        fixture.speed_up();
        fixture.await_operation(&join);
    });
    recording.phase("node-2 killed, node-4 votes", || fixture.cluster.kill9(2));
    recording.check(&fixture);
}

fn await_moving_partitions(fixture: &Fixture) {
    fixture.await_view("partitions are moving", |view| view.operations.iter().any(|join| join.joint > 0));
}
