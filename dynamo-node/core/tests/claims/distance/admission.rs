//! Writes are admitted by their size, before any link reports a backlog.

use super::*;

fn submit_large(fixture: &mut Fixture, count: usize) -> Vec<CallId> {
    let value = "x".repeat(50_000);
    (0..count)
        .map(|number| fixture.begin(5_000, 1, None, put(fixture, &number.to_string(), &value, 2)))
        .collect()
}

#[test]
fn writes_that_the_replicas_do_not_take_are_refused_unwritten_with_the_cause() {
    let mut fixture = Fixture::spread(16, 3, 3, RTT_MS);
    fixture.set_delay(1_000);
    let last = submit_large(&mut fixture, 20).pop().unwrap();
    let small = put(&fixture, KEY, "milk", 1);
    assert_eq!(timed(&mut fixture, 1, small).1, 0);
    let (result, took_ms) = finish(&mut fixture, last);
    assert!(result.unwrap_err().to_string().contains("replicas cannot keep up") && took_ms < 1_000);
    fixture.run_for(5_000);
    assert_eq!([fixture.object(1, "0").is_some(), fixture.object(1, "19").is_some()], [true, false]);
}

#[test]
fn a_link_that_has_carried_a_batch_takes_the_next_in_one_round_trip() {
    let mut fixture = Fixture::spread(16, 3, 3, RTT_MS);
    let took_ms = [(); 2].map(|()| {
        fixture.run_for(3_000);
        let last = submit_large(&mut fixture, 40).pop().unwrap();
        let (result, took_ms) = finish(&mut fixture, last);
        result.map(|_| took_ms)
    });
    assert!(matches!(took_ms, [Ok(_), Ok(RTT_MS)]), "{took_ms:?}");
}

#[test]
fn a_write_that_waited_through_a_long_pause_is_not_started() {
    let mut fixture = Fixture::spread(16, 3, 3, RTT_MS);
    submit_large(&mut fixture, 2);
    let request =
        Request::new(RequestId(99), fixture.now_ms, 5_000, put(&fixture, KEY, &"x".repeat(50_000), 2));
    fixture
        .enqueue(1, Input::Request(CallId(9_999), request, dynamo_core::interface::input::Intake::Pipelined));
    fixture.settle_after(2_000);
    assert!(matches!(finish(&mut fixture, CallId(9_999)).0, Err(Failure::Busy { .. })));
    assert!(fixture.object(1, KEY).is_none());
}

#[test]
fn a_node_admits_less_after_a_pause_of_600_ms_at_any_point_between_its_timers() {
    for offset_ms in [1, 80, 160, 240] {
        let mut fixture = Fixture::spread(16, 3, 3, RTT_MS);
        fixture.run_for_precisely(offset_ms);
        fixture.now_ms += 600;
        fixture.set_delay(2_000);
        let second = submit_large(&mut fixture, 2).pop().unwrap();
        assert!(matches!(finish(&mut fixture, second).0, Err(Failure::Busy { .. })), "{offset_ms}");
    }
}
