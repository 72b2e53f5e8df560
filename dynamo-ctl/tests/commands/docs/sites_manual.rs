//! The examples of `dynamo-sites(7)`.

use dynamo_ctl::manual::SITES;
use dynamo_testkit::Lab;
use dynamo_testkit::transcript::steps;

use crate::docs::examples::run_in_order;

#[test]
fn the_examples_of_the_page_work_on_three_zones() {
    let lab = Lab::new();
    let mut steps = steps(SITES);
    assert!(steps.iter().any(|step| step.output == ["milk"]), "{steps:?}");
    // `examples.txt` skips what starts with `dynamo-node dev`, but these cut and heal the zone.
    steps.iter_mut().for_each(|step| step.command.insert_str(0, "env "));
    let _cluster = lab.dev(&["--zones", "3", "--latency", "40ms", "--partitions", "8"]);
    let failures = run_in_order(lab, &steps);
    assert!(failures.is_empty(), "{failures}");
}
