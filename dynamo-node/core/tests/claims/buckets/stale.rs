//! A node with stale metadata does not report a bucket as absent.

use dynamo_core::interface::message::Body;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::wire::rpc::{Answer, Request, Verb};
use dynamo_types::wire::settings::BucketConfigPatch;

use super::{name, set};
use crate::fixture::Fixture;

fn knows_carts(fixture: &mut Fixture, node: u64) -> Result<bool, Failure> {
    let mut request = Request::new(RequestId(0), 0, 4_000, Verb::Map { known_version: 0 });
    request.options.confirms_metadata = true;
    let Answer::Map(Some(map)) = fixture.send(node, request)? else { panic!("no map") };
    Ok(map.bucket_named(&name("carts")).is_some())
}

#[test]
fn a_node_that_missed_a_new_bucket_fails_until_it_can_learn_of_it() {
    let mut fixture = Fixture::of(3);
    fixture.split(1, 3);
    assert_eq!(knows_carts(&mut fixture, 3), Ok(false), "two of three suffice");
    fixture.split(2, 3);
    set(&mut fixture, 1, "carts", BucketConfigPatch::default()).unwrap();
    assert!(knows_carts(&mut fixture, 3).unwrap_err().is_worth_retrying());
    fixture.is_lost = |body| matches!(body, Body::Delta(_));
    fixture.heal();
    fixture.run_for(1_000);
    assert!(knows_carts(&mut fixture, 3).unwrap_err().is_worth_retrying());
    fixture.is_lost = |_| false;
    assert_eq!(knows_carts(&mut fixture, 3), Ok(true));
}
