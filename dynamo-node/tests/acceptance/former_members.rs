//! Former members restart with their old data.

use dynamo_testkit::await_until;
use dynamo_types::error::Failure;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::status::Liveness;

use crate::admin::LONG_TIMEOUT;
use crate::fixture::Fixture;

const KEYS: usize = 60;

/// One node leaves and another is removed, and then keys are deleted. After a restart, both reject requests,
/// resurrect nothing and cannot rejoin.
#[test]
fn former_members_cannot_serve_or_rejoin() {
    let mut fixture = Fixture::of(&["--nodes", "5", "--partitions", "64"]);
    let kept = fixture.write("kept", KEYS);
    let deleted = fixture.write("deleted", KEYS);
    let leaver = 4;
    let lost = 5;

    fixture.apply_change(&["leave", &Fixture::name(leaver)]);
    fixture.await_departed(leaver);
    fixture.cluster.kill9(leaver);

    fixture.cluster.kill9(lost);
    fixture.await_node(lost, "it is down", |node| node.liveness == Some(Liveness::Down));
    let consent = format!("--confirm={}", Fixture::name(lost));
    fixture.apply_change(&["remove", &Fixture::name(lost), &consent]);

    fixture.runtime.block_on(deleted.delete(&fixture.client, &fixture.bucket));
    for n in [leaver, lost] {
        fixture.cluster.restart(n);
    }
    for n in [leaver, lost] {
        fixture.await_departed(n);
        let again = fixture.ctl(&["node", "join", &Fixture::name(n)]);
        assert!(again.code == 5 && again.stderr.contains("has left"), "{again:?}");
    }
    assert_eq!(fixture.members(), [1, 2, 3]);
    fixture.await_healthy();
    fixture.await_copies(kept.len() + deleted.len());
    for n in fixture.members() {
        fixture.read_back_at(n, &kept, 3, true);
        fixture.runtime.block_on(deleted.assert_absent_at(&fixture.node_client(n), 3));
    }
}

impl Fixture {
    /// Waits until the cluster, the node's responses and its log all show that it has left.
    pub(crate) fn await_departed(&self, n: usize) {
        self.await_node(n, "it has left", |node| node.status == Status::Left);
        let mut last = None;
        let reports_left = await_until(LONG_TIMEOUT, || {
            let response = self.runtime.block_on(self.node_client(n).get("kept-1", 1, false));
            let has_left = matches!(&response, Err(Failure::Left { node }) if *node == Self::name(n));
            last = Some(response);
            has_left
        });
        assert!(reports_left, "{} still answers {last:?}", Self::name(n));
        // The log is written asynchronously.
        let is_logged =
            await_until(LONG_TIMEOUT, || self.cluster.log(n).contains("no longer a cluster member"));
        assert!(is_logged, "{}", self.cluster.log(n));
    }
}
