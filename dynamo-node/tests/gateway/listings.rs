//! Listings by prefix, through Redis and HTTP.

use dynamo_testkit::Lab;

use crate::fixture::{REDIS_PY, script};

#[test]
fn a_prefix_is_listed_without_paging_through_other_keys() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(&lab, &lab.dev(&["--partitions", "16"]), "commands/listings");
}
