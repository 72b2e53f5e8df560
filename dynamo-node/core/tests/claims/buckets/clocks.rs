//! Last-writer-wins by a hybrid logical clock with bounded skew (rule P5).

use dynamo_types::map::ConflictPolicy;

use super::use_bucket;
use crate::fixture::{Fixture, RequestOptions};

const YEAR_MS: i64 = 365 * 86_400_000;

pub(super) fn lww_cluster(nodes: u64) -> Fixture {
    let mut fixture = Fixture::of(nodes);
    let lww = patch!(conflict_policy: Some(ConflictPolicy::Lww));
    use_bucket(&mut fixture, "clicks", lww);
    fixture
}

fn wall_ms(fixture: &mut Fixture, key: &str) -> u64 {
    fixture.get_with(1, key, &RequestOptions::default()).unwrap().siblings[0].wall_ms
}

#[test]
fn client_time_is_clamped_to_the_maximum_skew() {
    let mut fixture = lww_cluster(3);
    let skew_max_ms = fixture.config.skew_max_ms;
    let cases = [(0, 0), (1_500, 1_500), (-1_500, -1_500)];
    let far = [(YEAR_MS, skew_max_ms.cast_signed()), (-YEAR_MS, -skew_max_ms.cast_signed())];
    for (at, (skew_ms, taken_ms)) in cases.into_iter().chain(far).enumerate() {
        let key = format!("page-{at}");
        fixture.now_ms += 2 * YEAR_MS.cast_unsigned();
        fixture.client_skew_ms = skew_ms;
        fixture.put(1, &key, "x");
        let written_ms = fixture.now_ms;
        assert_eq!(wall_ms(&mut fixture, &key), written_ms.saturating_add_signed(taken_ms), "{skew_ms}");
    }
}

/// The request leaves its stamp to the coordinator, which then runs the second round.
#[test]
fn a_later_unstamped_write_beats_one_from_a_clock_ahead() {
    let mut fixture = lww_cluster(3);
    fixture.client_skew_ms = YEAR_MS;
    fixture.put(1, "page", "ahead");
    fixture.client_skew_ms = 0;
    fixture.put(2, "page", "later");
    assert_eq!(fixture.get(3, "page"), ["later"]);
    fixture.client_skew_ms = -300;
    fixture.put(3, "page", "may be a late duplicate");
    assert_eq!(fixture.get(3, "page"), ["later"]);
}

#[test]
fn one_wrong_clock_neither_hides_values_nor_keeps_them_alive() {
    for skew_ms in [YEAR_MS, -YEAR_MS] {
        let mut fixture = lww_cluster(3);
        fixture.skews_ms.extend([(1, YEAR_MS), (2, YEAR_MS + skew_ms), (3, YEAR_MS)]);
        fixture.run_for(2_000);
        fixture.client_skew_ms = YEAR_MS;
        fixture
            .put_with(
                1,
                "page",
                Some("x"),
                &RequestOptions { time_to_live_ms: Some(5_000), ..RequestOptions::default() },
            )
            .unwrap();
        fixture.client_skew_ms = 2 * YEAR_MS;
        assert_eq!(fixture.get(2, "page"), ["x"]);
        fixture.run_for(6_000);
        assert_eq!(fixture.get(2, "page"), [""; 0]);
    }
}

/// A write that saw another replaces it, whatever the clocks say.
#[test]
fn a_causal_successor_beats_a_future_timestamp() {
    let mut fixture = lww_cluster(3);
    // One clock alone would be outvoted.
    fixture.skews_ms.extend([(1, YEAR_MS), (2, YEAR_MS)]);
    fixture.run_for(2_000);
    fixture.put(1, "page", "from the future");
    fixture.skews_ms.clear();
    fixture.run_for(2_000);
    let future_ms = wall_ms(&mut fixture, "page");
    assert!(future_ms > fixture.now_ms + YEAR_MS.cast_unsigned() / 2);
    for node in [2, 3, 2] {
        let value = format!("seen through {node}");
        fixture.update(node, "page", &value);
        assert_eq!(fixture.get(3, "page"), [value], "a successor wins");
        let stamped_ms = wall_ms(&mut fixture, "page");
        assert_eq!(stamped_ms, future_ms, "by the count beside the time, which runs no further ahead");
    }
    let deleted = fixture.delete(2, "page");
    assert_eq!(deleted.siblings, 1);
    assert_eq!(fixture.get(3, "page"), ["-"], "and so does a deletion that saw it");
}

#[test]
fn replicas_agree_on_the_winner_whatever_order_writes_come_in() {
    let mut fixture = lww_cluster(3);
    fixture.split(1, 2);
    fixture.split(1, 3);
    let blind = RequestOptions { w: Some(1), ..RequestOptions::default() };
    fixture.put_with(1, "page", Some("on this side"), &blind).unwrap();
    fixture.put_with(2, "page", Some("on the other"), &blind).unwrap();
    fixture.heal();
    fixture.run_for(10_000);
    let records: Vec<_> = (1..=3).map(|node| fixture.object(node, "page").unwrap()).collect();
    let reads: Vec<_> = (1..=3).map(|node| fixture.get(node, "page")).collect();
    assert!(reads.iter().all(|read| *read == reads[0] && read.len() == 1), "{reads:?}");
    fixture.run_for(2_000);
    let records_after: Vec<_> = (1..=3).map(|node| fixture.object(node, "page").unwrap().hash()).collect();
    assert!(records_after.iter().all(|hash| *hash == records_after[0]), "{records:?}");
}
