//! Permissions and auditing of bulk deletes.

use dynamo_testkit::Lab;

use crate::fixture::{REDIS_PY, script};

#[test]
fn mass_deletions_are_audited_and_a_token_can_lack_flushdb() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(&lab, &lab.dev(&["--nodes", "1", "--partitions", "16"]), "commands/mass_deletion");
}
