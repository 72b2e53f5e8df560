//! The replication factor changes under plain and conditional load.

use dynamo_types::quorum::Quorum;

use crate::admin::CANCELLED;
use crate::conditional::LINEARIZABLE;
use crate::conditional::recording::Recording;
use crate::dataset::Dataset;
use crate::fixture::Fixture;
use crate::load::Load;

/// Clients that check their own writes, and data for the change to move.
struct Traffic {
    preloaded: Dataset,
    load: Load,
    recording: Recording,
}

impl Traffic {
    fn start(fixture: &Fixture) -> Self {
        fixture.ctl_ok(&["bucket", "set", LINEARIZABLE, "--linearizable"]);
        let preloaded = fixture.write_long("ballast", 200);
        Self {
            preloaded,
            load: Load::start_with(fixture, 3),
            recording: Recording::start_with(fixture, 2, 2),
        }
    }

    /// Commits a new replication factor with whatever else is staged, and holds the transfers back until a round of
    /// requests has run with old and new owners.
    fn begin_change(&self, fixture: &Fixture, replicas: &str) -> String {
        self.recording.phase(&format!("changing to N={replicas}"), || {
            fixture.ctl_ok(&["transfer", "limit", "--partitions", "2", "--rate-bytes", "20KiB"]);
            fixture.ctl_ok(&["cluster", "set", "--replicas", replicas]);
            fixture.commit_staged()
        })
    }

    fn change_to(&self, fixture: &Fixture, replicas: u8) {
        let operation = self.begin_change(fixture, &replicas.to_string());
        self.recording.phase(&format!("N={replicas}"), || {
            fixture.speed_up();
            fixture.await_operation(&operation);
        });
        assert_replicas(fixture, replicas);
    }

    /// No request failed or missed a write, and everything is still there without node-1.
    fn check(self, fixture: &mut Fixture) {
        let report = self.load.finish(fixture);
        self.recording.check(fixture);
        assert!(
            report.errors.is_empty() && report.wrong_reads.is_empty(),
            "{:#?}",
            (&report.errors, &report.wrong_reads)
        );
        fixture.await_healthy();
        fixture.cluster.kill9(1);
        fixture.read_back_at(2, &self.preloaded, 2, true);
        report.read_back_at(fixture, 3);
    }
}

fn assert_replicas(fixture: &Fixture, replicas: u8) {
    fixture.await_healthy();
    assert_eq!(fixture.view().unwrap().quorum, Quorum::majority(replicas).unwrap());
    for partition in fixture.ring().partitions {
        assert!(partition.owners.len() == usize::from(replicas) && partition.next.is_none(), "{partition:?}");
    }
}

#[test]
fn one_node_grows_to_three_replicas_in_one_plan() {
    let mut fixture = Fixture::with_any_quorum(&["--nodes", "1", "--partitions", "16"]);
    let traffic = Traffic::start(&fixture);
    let joiners = [(); 2].map(|()| Fixture::name(fixture.add(None)));
    let too_early = fixture.ctl(&["cluster", "set", "--replicas", "3"]).expect_code(9);
    assert!(too_early.stderr.contains("nothing was staged"), "{too_early:?}");
    fixture.ctl_ok(&["node", "join", &joiners[0], &joiners[1]]);
    traffic.change_to(&fixture, 3);
    traffic.check(&mut fixture);
}

#[test]
fn three_replicas_grow_to_five_and_shrink_to_three() {
    let mut fixture = Fixture::of(&["--nodes", "5", "--partitions", "16"]);
    let traffic = Traffic::start(&fixture);
    traffic.change_to(&fixture, 5);

    fixture.ctl_ok(&["bucket", "set", "ledger", "--create", "--w", "4"]);
    let refused = fixture.ctl(&["cluster", "set", "--replicas", "3"]).expect_code(9);
    assert!(
        refused.stderr.contains("ledger") && refused.stderr.contains("nothing was staged"),
        "{refused:?}"
    );
    fixture.ctl_ok(&["bucket", "set", "ledger", "--w", "3"]);

    traffic.change_to(&fixture, 3);
    traffic.check(&mut fixture);
}

#[test]
fn a_cancelled_change_moves_partitions_back_to_three_replicas() {
    let mut fixture = Fixture::of(&["--nodes", "5", "--partitions", "16"]);
    let traffic = Traffic::start(&fixture);
    fixture.ctl_ok(&["transfer", "limit", "--partitions", "1", "--rate-bytes", "20KiB"]);
    fixture.ctl_ok(&["cluster", "set", "--replicas", "5"]);
    let operation = fixture.commit_staged();
    fixture.await_view("a partition has five replicas", |view| {
        view.operations.iter().any(|operation| operation.settled > 0)
    });
    fixture.ctl_ok(&["op", "cancel", &operation]);
    traffic.recording.phase("cancelled", || {
        fixture.speed_up();
        fixture.await_end(&operation, CANCELLED);
    });
    assert_replicas(&fixture, 3);
    traffic.check(&mut fixture);
}
