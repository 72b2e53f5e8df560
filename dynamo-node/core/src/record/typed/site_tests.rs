//! Two sites update one key without seeing each other (rule P21).

use dynamo_types::wire::update::Operation::{self, Increment};
use dynamo_types::wire::update::{Expiry, SetCondition, TtlCondition};

use super::tests::Replica;
use crate::time::Timestamp;

pub(super) fn swap(value: &'static str) -> Operation {
    Operation::Set {
        value: value.into(),
        expiry: Some(Expiry::Never),
        condition: SetCondition::Always,
        returns_old: true,
    }
}

fn add(member: &'static str) -> Operation {
    Operation::AddMembers(vec![member.into()])
}

fn ttl(ms: u64) -> Operation {
    Operation::Expire(Expiry::After(ms), TtlCondition::Always)
}

fn sites(first: Vec<Operation>) -> [Replica; 2] {
    let [mut a, mut b] = [1, 2].map(Replica::in_site);
    a.run_all(1, first);
    b.merge(&a.record);
    [a, b]
}

fn healed(a: &mut Replica, b: &mut Replica, now_ms: u64) -> String {
    a.merge(&b.record);
    b.merge(&a.record);
    assert_eq!(a.record, b.record);
    a.read(now_ms)
}

#[test]
fn a_renewed_cart_survives_its_expiry_elsewhere_without_its_removed_members() {
    for stale in [vec![add("jam")], vec![add("jam"), ttl(1_000)]] {
        let [a, b] = &mut sites(vec![add("milk"), add("eggs"), ttl(100)]);
        b.run_all(40, vec![Operation::RemoveMembers(vec!["eggs".into()])]);
        a.run_all(50, vec![add("tea"), ttl(1_000)]);
        b.run_all(200, stale);
        assert_eq!(b.read(200), "jam");
        assert_eq!(healed(a, b, 300), "jam milk tea");
        assert_eq!(a.read(1_200), "Absent");
    }
}

#[test]
fn a_cart_that_nobody_renewed_stays_expired_and_is_collected() {
    let [a, b] = &mut sites(vec![add("milk"), ttl(100)]);
    a.run_all(50, vec![add("eggs")]);
    a.run_all(150, vec![add("tea"), ttl(90_000)]);
    b.run_all(200, vec![add("jam"), ttl(90_000)]);
    assert_eq!(healed(a, b, 300), "jam tea");
    assert!(a.record.is_expiry_due(Timestamp(6_000)));
    assert_eq!(a.record.after_expiry().entries().len(), 2);
}

#[test]
fn a_replacement_survives_the_expiry_of_what_it_replaced() {
    let [a, b] = &mut sites(vec![add("milk"), ttl(100)]);
    a.run_all(50, vec![Operation::Delete, add("tea")]);
    b.run_all(200, vec![add("jam")]);
    assert_eq!(healed(a, b, 300), "jam tea");

    let [a, b] = &mut sites(vec![Increment(1), ttl(100)]);
    a.put(50, Some("20"), None, false);
    b.run_all(200, vec![Increment(3)]);
    assert_eq!(healed(a, b, 300), "23");
}

#[test]
fn rate_limit_windows_reset_and_stay_small() {
    for (are_in_sync, bytes_max) in [(true, 2_000), (false, 8_000)] {
        let [a, b] = &mut sites(vec![Increment(1), ttl(50)]);
        a.sites.iter_mut().for_each(|sites| sites.are_in_sync = are_in_sync);
        b.run_all(100, vec![Increment(1), ttl(50)]);
        for now_ms in (100..=100_000).step_by(100) {
            a.run_all(now_ms, vec![Increment(1), ttl(50)]);
            assert_eq!(a.read(now_ms), "1");
            assert!(a.bytes() < bytes_max);
        }
        assert_eq!(healed(a, b, 100_001), "1");
    }
}

#[test]
fn the_later_ttl_of_a_session_wins_and_undoes_no_logout() {
    for (value, expected) in [(Some("new"), "new"), (None, "Absent")] {
        let [a, b] = &mut sites(vec![Operation::Put("old".into(), Expiry::After(100))]);
        a.put(10, value, value.map(|_| 110), false);
        (20..23).for_each(|now_ms| _ = a.run(now_ms, ttl(100)));
        b.run_all(50, vec![ttl(1_000)]);
        assert_eq!(healed(a, b, 500), expected);
        assert_eq!(a.read(1_050), "Absent");
    }
}

#[test]
fn collecting_a_counter_removes_only_what_it_returns() {
    for (take, left, expected) in
        [(Operation::TAKE, "Absent", "4"), (swap("0"), "0", "4"), (swap("100"), "100", "104")]
    {
        let [a, b] = &mut sites(vec![Operation::Put("1".into(), Expiry::Never)]);
        b.run_all(10, vec![Increment(2)]);
        for now_ms in [20, 30, 40] {
            a.merge(&b.record);
            b.run_all(now_ms, vec![Increment(4)]);
            a.run_all(now_ms + 1, vec![take.clone()]);
            assert_eq!(a.read(now_ms + 1), left);
            assert_eq!(healed(a, b, now_ms + 2), expected);
        }
    }
}

#[test]
fn concurrent_swaps_neither_add_up_nor_subtract_twice() {
    let [a, b] = &mut sites(vec![Increment(3)]);
    a.run_all(10, vec![swap("5")]);
    b.run_all(20, vec![swap("7")]);
    assert_eq!(healed(a, b, 30), "7");
}

#[test]
fn a_put_that_a_swap_has_hidden_keeps_its_second_round() {
    let [a, b] = &mut sites(vec![Increment(3)]);
    b.put(10, Some("14"), None, false);
    let put = b.record.siblings.values().next().unwrap().request;
    a.run_all(20, vec![swap("5")]);
    assert_eq!(healed(a, b, 30), "5");
    let mut record = (*a.record).clone();
    record.reset_to(record.typed.as_ref().unwrap().latest().unwrap());
    assert!(!record.knows(put));
}
