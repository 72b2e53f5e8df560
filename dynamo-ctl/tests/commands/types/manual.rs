//! The examples of `dynamo-types(7)`.

use dynamo_ctl::manual::TYPES;
use dynamo_testkit::Lab;
use dynamo_testkit::transcript::steps;

use crate::docs::examples::run_in_order;

#[test]
fn the_examples_of_the_page_print_what_it_shows() {
    let lab = Lab::new();
    let steps = steps(TYPES);
    assert!(steps.iter().any(|step| step.output == ["bread", "milk"]), "{steps:?}");
    let _cluster = lab.dev(&["--partitions", "8"]);
    let failures = run_in_order(lab, &steps);
    assert!(failures.is_empty(), "{failures}");
}
