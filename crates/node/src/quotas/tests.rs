//! The rules of quotas, with a time that the tests set.

use std::time::Duration;

use proto::steadfast::api::v1::Quota;
use uuid::Uuid;

use super::ledger::{CALLERS_MAX, Charge, Holder, Ledger};
use super::meter::{Cost, Count, Limit};

const SHOP: Uuid = Uuid::from_u128(1);
const BANK: Uuid = Uuid::from_u128(2);
const READ: Cost = Cost { request: true, needs_place: true, start: false, opens: false };
const SIGNAL: Cost = Cost { needs_place: false, ..READ };
const START: Cost = Cost { start: true, opens: true, ..READ };

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn rate(requests_per_second: f64) -> Quota {
    Quota { requests_per_second, ..Quota::default() }
}

fn ledger<const N: usize>(quotas: [(Holder, Quota); N]) -> Ledger {
    let mut ledger = Ledger::default();
    ledger.set_quotas(quotas);
    ledger
}

fn charge(namespace: Uuid, caller: &str, cost: Cost) -> Charge {
    Charge { namespace: Some((namespace, cost)), caller: Some((caller.into(), cost)) }
}

/// Makes a thousand calls at one time, each of which ends at once. Returns how many pass.
fn flood(ledger: &mut Ledger, charge: &Charge, now: Duration) -> usize {
    (0..1000).filter(|_| ledger.begin(charge, now).map(|it| ledger.end(&it)).is_ok()).count()
}

#[test]
fn a_rate_allows_the_calls_of_one_second_at_once_and_then_keeps_its_pace() {
    let (mut ledger, call) =
        (ledger([(Holder::EachNamespace, rate(10.0))]), charge(SHOP, "a", READ));
    assert_eq!(flood(&mut ledger, &call, ms(0)), 10);
    let refusal = ledger.begin(&call, ms(0)).unwrap_err();
    assert_eq!((refusal.limit, refusal.retry_after), (Limit::RequestsPerSecond, ms(100)));
    assert_eq!(flood(&mut ledger, &charge(BANK, "a", READ), ms(0)), 10);
    let passed: usize = (1..=500).map(|step| flood(&mut ledger, &call, ms(step * 20))).sum();
    assert_eq!(passed, 100);
    let usage = |ledger: &Ledger, at| ledger.namespaces.meters[&SHOP].usage(at).requests_per_second;
    assert_eq!((usage(&ledger, ms(10_100)), usage(&ledger, ms(15_000))), (10.0, 0.0));
    assert_eq!(flood(&mut ledger, &call, ms(3_600_000)), 10, "a pause saves up nothing");
}

#[test]
fn a_rate_may_be_below_one() {
    let (mut ledger, call) =
        (ledger([(Holder::EachNamespace, rate(0.1))]), charge(SHOP, "a", READ));
    assert_eq!([0, 9_999, 10_000].map(|at| flood(&mut ledger, &call, ms(at))), [1, 0, 1]);
}

#[test]
fn a_new_quota_applies_at_once_and_leaves_no_debt() {
    let call = charge(SHOP, "a", READ);
    let mut ledger = ledger([(Holder::EachNamespace, rate(1000.0))]);
    assert_eq!(flood(&mut ledger, &call, ms(0)), 1000);
    ledger.set_quotas([(Holder::EachNamespace, rate(2.0))]);
    assert_eq!([0, 1000].map(|at| flood(&mut ledger, &call, ms(at))), [0, 1]);
    ledger.set_quotas([(Holder::EachNamespace, rate(2.0)), (Holder::Namespace(SHOP), rate(0.0))]);
    assert_eq!(flood(&mut ledger, &call, ms(1000)), 1000);
}

#[test]
fn a_refusal_takes_nothing_from_any_limit() {
    let shop = Quota { starts_per_second: 2.0, ..rate(10.0) };
    let mut ledger = ledger([(Holder::Namespace(SHOP), shop), (Holder::EachCaller, rate(6.0))]);
    assert_eq!(flood(&mut ledger, &charge(SHOP, "a", START), ms(0)), 2);
    assert_eq!(flood(&mut ledger, &charge(SHOP, "a", READ), ms(0)), 4);
    assert_eq!(flood(&mut ledger, &charge(SHOP, "b", READ), ms(0)), 4);
    assert_eq!(flood(&mut ledger, &charge(BANK, "b", READ), ms(0)), 2);
}

#[test]
fn calls_that_wait_do_not_keep_out_the_signal_that_ends_them() {
    let quota = Quota { concurrent_requests: 1, ..Quota::default() };
    let (mut ledger, read) = (ledger([(Holder::EachNamespace, quota)]), charge(SHOP, "a", READ));
    let waiting = ledger.begin(&read, ms(0)).unwrap();
    assert_eq!(ledger.begin(&read, ms(0)).unwrap_err().limit, Limit::ConcurrentRequests);
    assert_eq!(flood(&mut ledger, &charge(SHOP, "a", SIGNAL), ms(0)), 1000);
    ledger.end(&waiting);
    assert_eq!(flood(&mut ledger, &read, ms(0)), 1000);
}

#[test]
fn starts_that_a_count_may_have_missed_count_as_open() {
    let quota = Quota { open_executions: 5, ..Quota::default() };
    let (mut ledger, start) = (ledger([(Holder::EachNamespace, quota)]), charge(SHOP, "a", START));
    let count = |ledger: &mut Ledger, open| {
        let (_, meter) = ledger.namespaces.metered(&SHOP).unwrap();
        meter.count = Some(Count { open, openings_ended: meter.openings_ended, good_until: ms(0) });
    };
    assert_eq!(flood(&mut ledger, &start, ms(0)), 0, "nothing is counted yet");
    count(&mut ledger, 2);
    let _in_flight = ledger.begin(&start, ms(0)).unwrap();
    assert_eq!(flood(&mut ledger, &start, ms(0)), 2);
    count(&mut ledger, 1);
    assert_eq!(flood(&mut ledger, &start, ms(0)), 3);
}

#[test]
fn a_batch_operation_and_a_flood_share_the_rate() {
    let (mut ledger, call) =
        (ledger([(Holder::EachNamespace, rate(10.0))]), charge(SHOP, "a", READ));
    let (mut of_clients, mut of_batch) = (0, 0);
    for now in (0..200).map(|step| ms(step * 50)) {
        of_clients += flood(&mut ledger, &call, now);
        let (quota, meter) = ledger.namespaces.metered(&SHOP).unwrap();
        of_batch += usize::from(meter.batch_call(&quota, now).is_ok());
    }
    assert!(
        (50..=55).contains(&of_batch) && (50..=62).contains(&of_clients),
        "{of_batch} {of_clients}"
    );
}

#[test]
fn the_meters_of_callers_have_a_bound() {
    let mut ledger = ledger([(Holder::EachCaller, rate(1.0))]);
    let mut call = |name: usize, now| {
        let counted = ledger.begin(&charge(SHOP, &name.to_string(), READ), now);
        counted.map(|counted| ledger.end(&counted)).is_ok()
    };
    let passed = (0..2 * CALLERS_MAX).filter(|name| call(*name, ms(0))).count();
    assert_eq!(passed, CALLERS_MAX + 1);
    assert!(call(3 * CALLERS_MAX, ms(1000)));
    assert_eq!(ledger.callers.meters.len(), 1);
}

/// The nodes of a cluster, each with the same quota for each namespace.
fn cluster(quota: Quota) -> [Ledger; 3] {
    [(); 3].map(|()| {
        let mut ledger = Ledger::shared();
        ledger.set_quotas([(Holder::EachNamespace, quota)]);
        ledger
    })
}

fn exchange(nodes: &mut [Ledger; 3], now: Duration) {
    for from in 0..3 {
        let message = (Uuid::from_u128(from as u128), now.as_millis() as u64);
        for (holder, used) in nodes[from].take_news() {
            for to in (0..3).filter(|to| *to != from) {
                nodes[to].hear(&holder, message, used, now);
            }
        }
    }
}

#[test]
fn a_cluster_allows_the_rate_once_wherever_the_calls_arrive() {
    for flooded in 1..=3 {
        let (mut nodes, call) = (cluster(rate(10.0)), charge(SHOP, "a", READ));
        let mut passed = 0;
        for now in (0..=500).map(|step| ms(step * 20)) {
            passed += nodes[..flooded].iter_mut().map(|it| flood(it, &call, now)).sum::<usize>();
            exchange(&mut nodes, now);
        }
        assert!((110..110 + flooded).contains(&passed), "{passed} with {flooded} nodes");
    }
}

#[test]
fn calls_on_another_node_keep_their_places_until_they_end_or_the_node_is_gone() {
    let mut nodes = cluster(Quota { concurrent_requests: 1, ..Quota::default() });
    let call = charge(SHOP, "a", READ);
    let counted = nodes[0].begin(&call, ms(0)).unwrap();
    let (holder, begun) = nodes[0].take_news().remove(0);
    for node in &mut nodes[1..] {
        node.hear(&holder, (Uuid::nil(), 0), begun, ms(0));
        assert_eq!(flood(node, &call, ms(0)), 0);
    }
    nodes[2].forget(Uuid::nil());
    assert_eq!(flood(&mut nodes[2], &call, ms(0)), 1000);
    nodes[0].end(&counted);
    exchange(&mut nodes, ms(1));
    // An old message arrives late.
    nodes[1].hear(&holder, (Uuid::nil(), 0), begun, ms(1));
    assert_eq!(flood(&mut nodes[1], &call, ms(1)), 1000);
}
