use api::ProblemKind;
use proto::steadfast::api::v1::{Level, Problem, Reason, RecurringKey, RecurringKind};

use super::*;
use crate::alerts::alert::Source;

const MINUTE: Duration = Duration::from_secs(60);
const TIMING: Timing =
    Timing { after: Duration::from_secs(120), repeat: Duration::from_secs(12 * 3600) };

/// A tracker with one receiver, and a clock.
struct World {
    tracker: Tracker,
    now: Timestamp,
    receiver_is_away: bool,
    server_can_look: bool,
}

impl World {
    fn new() -> Self {
        let mut tracker = Tracker::default();
        tracker.set_receivers(&["r"]);
        let now = Timestamp(1_700_000_000_000_000_000);
        Self { tracker, now, receiver_is_away: false, server_can_look: true }
    }

    /// Lets minutes pass in which these causes exist. Returns the messages.
    fn pass(&mut self, minutes: u32, causes: &[Alert]) -> Vec<News> {
        let (end, mut messages) = (self.now.after(MINUTE * minutes), Vec::new());
        while self.now < end {
            self.now = self.now.after(TIMING.interval());
            self.tracker.observe(causes.to_vec(), |_| self.server_can_look, self.now, TIMING);
            if let Some(news) = self.tracker.news("r", self.now, TIMING)
                && !self.receiver_is_away
            {
                self.tracker.delivered("r", &news, self.now, TIMING);
                messages.push(news);
            }
        }
        messages
    }

    fn restart(&mut self) {
        self.tracker = serde_json::from_slice(&serde_json::to_vec(&self.tracker).unwrap()).unwrap();
        self.tracker.set_receivers(&["r"]);
        self.now = self.now.after(MINUTE * 10);
    }
}

fn cause(id: impl ToString) -> Alert {
    Alert { id: id.to_string(), namespace: Some("default".to_owned()), ..Alert::default() }
}

fn failure(id: impl ToString) -> Alert {
    Alert { source: Source::Store(ProblemKind::Failed), ..cause(id) }
}

fn critical() -> Alert {
    Alert { id: "store".to_owned(), severity: Severity::Critical, ..Alert::default() }
}

/// For each message: how many alerts have fired, are repeated, and are resolved.
fn counts(messages: Vec<News>) -> Vec<[usize; 3]> {
    messages.iter().map(|it| [it.fired.len(), it.repeated.len(), it.resolved.len()]).collect()
}

const NONE: [[usize; 3]; 0] = [];

#[test]
fn an_alert_fires_when_its_cause_has_lasted_is_repeated_rarely_and_is_resolved() {
    let mut world = World::new();
    assert_eq!(counts(world.pass(2, &[cause("a")])), NONE);
    assert_eq!(counts(world.pass(1, &[cause("a")])), [[1, 0, 0]]);
    assert_eq!(counts(world.pass(11 * 60, &[Alert { count: 500, ..cause("a") }])), NONE);
    assert_eq!(counts(world.pass(14 * 60, &[cause("a")])), [[0, 1, 0], [0, 1, 0]]);
    assert_eq!(counts(world.pass(1, &[])), NONE);
    assert_eq!(counts(world.pass(25 * 60, &[])), [[0, 0, 1]]);
    assert!(world.tracker.causes.is_empty());
}

fn schedules(count: usize, reason: Reason) -> Vec<Alert> {
    let level = if reason == Reason::ScheduleActionFails { Level::Error } else { Level::Warning };
    let alert = |number: usize| {
        let recurring = Some(RecurringKey::new(RecurringKind::Schedule, &number.to_string()));
        let problem = Problem {
            level: level.into(),
            reason: reason.into(),
            count: 1,
            recurring,
            ..Problem::default()
        };
        conditions::of_problem(
            "default",
            &problem,
            Source::Store(ProblemKind::Schedules),
            Timestamp(0),
        )
    };
    (0..count).map(alert).collect()
}

#[test]
fn recurring_work_that_gets_worse_fires_again_and_resolves_nothing() {
    let mut world = World::new();
    assert_eq!(counts(world.pass(9, &schedules(30, Reason::ScheduleMissedRuns))), [[21, 0, 0]]);
    assert_eq!(counts(world.pass(9, &schedules(30, Reason::ScheduleActionFails))), [[21, 0, 0]]);
    assert_eq!(counts(world.pass(9, &schedules(31, Reason::ScheduleActionFails))), [[1, 0, 0]]);
    world.server_can_look = false;
    assert_eq!(counts(world.pass(25 * 60, &[])), [[0, 21, 0], [0, 21, 0]]);
    world.server_can_look = true;
    assert_eq!(counts(world.pass(9, &[])), [[0, 0, 21]]);
    assert_eq!(counts(world.pass(1, &schedules(1, Reason::ScheduleActionFails))), [[1, 0, 0]]);
}

#[test]
fn an_upgrade_resolves_no_alert_about_recurring_work() {
    let (mut world, today) = (World::new(), schedules(1, Reason::ScheduleMissedRuns));
    let earlier = [Alert { id: "earlier".to_owned(), ..today[0].clone() }, failure("of its run")];
    assert_eq!(counts(world.pass(9, &earlier)), [[2, 0, 0]]);
    let note =
        serde_json::to_string(&world.tracker).unwrap().replace(r#","is_inherited":false"#, "");
    world.tracker = serde_json::from_str(&note).unwrap();
    assert_eq!(counts(world.pass(60, &today)), NONE);
    assert_eq!(counts(world.pass(9, &[])), [[0, 0, 2]]);
}

#[test]
fn the_time_of_an_alert_agrees_with_its_text() {
    for (detail_has_time, expected) in [(true, 2), (false, 1)] {
        let mut world = World::new();
        let since = |time| [Alert { since: Timestamp(time), detail_has_time, ..cause("a") }];
        world.pass(1, &since(1));
        assert_eq!(world.pass(2, &since(2))[0].fired[0].since, Timestamp(expected));
    }
}

#[test]
fn a_short_cause_is_not_reported() {
    let mut world = World::new();
    for _ in 0..20 {
        assert_eq!(counts(world.pass(1, &[cause("a")])), NONE);
        assert_eq!(counts(world.pass(2, &[])), NONE);
    }
}

#[test]
fn short_gaps_do_not_hide_a_cause() {
    let mut world = World::new();
    let rounds = (0..20).flat_map(|_| [world.pass(2, &[cause("a")]), world.pass(1, &[])].concat());
    assert_eq!(counts(rounds.collect()), [[1, 0, 0]]);
}

#[test]
fn a_cause_that_flaps_gives_few_messages() {
    let mut world = World::new();
    let rounds = (0..50).flat_map(|_| [world.pass(3, &[cause("a")]), world.pass(9, &[])].concat());
    let (fired, resolved) = ([1, 0, 0], [0, 0, 1]);
    assert_eq!(counts(rounds.collect()), [fired, resolved, fired, resolved, fired]);
    assert_eq!(counts(world.pass(30, &[])), [resolved]);
}

#[test]
fn a_storm_gives_few_messages_and_delays_nothing_critical() {
    let mut world = World::new();
    let mut storm: Vec<_> =
        (0..1500).map(|n| Alert { reason: (n / 15).to_string(), ..cause(n) }).collect();
    let mut messages: Vec<_> = (1..=10).flat_map(|n| world.pass(1, &storm[..n * 150])).collect();
    storm.push(critical());
    let urgent = world.pass(1, &storm);
    assert_eq!(urgent[0].fired[0], critical());
    messages.extend(urgent);
    assert!(messages.len() <= 5, "{}", messages.len());
    messages.extend(world.pass(10, &storm));
    // Beyond the limit, each reason has one alert of its own and one for the rest.
    assert!((CAUSES_MAX..CAUSES_MAX + 100).contains(&world.tracker.causes.len()));
    let reasons = messages.iter().flat_map(|news| &news.fired).map(|alert| &alert.reason);
    assert_eq!(reasons.collect::<BTreeSet<_>>().len(), 101);
}

#[test]
fn causes_beyond_the_limit_are_one_alert_until_there_is_room() {
    let mut world = World::new();
    let flood: Vec<_> = (0..30).map(|n| Alert { reason: "R".to_owned(), ..cause(n) }).collect();
    let fired = world.pass(3, &flood).remove(0).fired;
    assert_eq!(fired.len(), OPEN_MAX + 1);
    assert!(fired.iter().any(|alert| alert.summary == "10 more problems have the reason R."));
    let later = counts(world.pass(30, &flood[OPEN_MAX..]));
    assert_eq!(later.iter().map(|counts| counts[0]).sum::<usize>(), 10);
    assert_eq!(later.iter().map(|counts| counts[2]).sum::<usize>(), OPEN_MAX + 1);
}

#[test]
fn a_flood_of_one_workflow_type_hides_no_other_type() {
    let mut world = World::new();
    let of_type = |name: String, n| Alert { workflow_type: name, ..failure(n) };
    let mut flood: Vec<_> = (0..30).map(|n| of_type("Order".to_owned(), n)).collect();
    assert_eq!(counts(world.pass(10, &flood)), [[OPEN_MAX + 1, 0, 0]]);
    flood.push(of_type("Payroll".to_owned(), 30));
    assert_eq!(world.pass(3, &flood)[0].fired, flood[30..]);
    flood.extend((100..200).map(|n| of_type(n.to_string(), n)));
    world.pass(10, &flood);
    assert_eq!(counts(world.pass(10, &[])), [[0, 0, OPEN_MAX_FOR_NEW_TYPE + 1]]);
}

#[test]
fn a_flood_that_keeps_changing_blocks_no_other_namespace_or_reason() {
    let mut world = World::new();
    world.server_can_look = false;
    let mut flood = Vec::new();
    for round in 0..15 {
        flood = (0..100).map(|n| failure(round * 100 + n)).collect();
        world.pass(3, &flood);
    }
    assert_eq!(world.tracker.causes.len(), OPEN_MAX + 1);
    flood.push(Alert { namespace: Some("other".to_owned()), ..failure("a") });
    flood.push(Alert { reason: "Other".to_owned(), ..cause("b") });
    assert_eq!(counts(world.pass(3, &flood)), [[2, 0, 0]]);
    // Failures end after a day, although no search says that they are gone.
    world.pass(25 * 60, &[]);
    assert_eq!(world.tracker.causes.values().filter(|cause| cause.is_open()).count(), 1);
}

#[test]
fn a_message_begins_with_one_alert_of_each_namespace() {
    let mut causes = Vec::from_iter((0..15).map(|id| Alert { count: 100, ..cause(id) }));
    causes.push(Alert { namespace: Some("other".to_owned()), count: 1, ..cause("small") });
    assert_eq!(World::new().pass(10, &causes)[0].fired[1].id, "small");
}

#[test]
fn a_failure_is_new_for_a_day_even_if_the_store_forgets_it() {
    let mut world = World::new();
    let nightly = [failure("nightly")];
    assert_eq!(counts(world.pass(23 * 60, &nightly)), [[1, 0, 0], [0, 1, 0]]);
    assert_eq!(counts(world.pass(2 * 60, &nightly)).last(), Some(&[0, 0, 1]));
    world.restart();
    assert_eq!(counts(world.pass(3 * 24 * 60, &nightly)), NONE);
    assert_eq!(counts(world.pass(3 * 24 * 60, &[])), NONE);
    assert_eq!(counts(world.pass(60, &nightly)), NONE);
    world.now = world.now.after(MINUTE * 60 * 24 * 40);
    world.pass(1, &[]);
    assert_eq!(counts(world.pass(3, &nightly)), [[1, 0, 0]]);
}

#[test]
fn a_restart_neither_repeats_nor_forgets_an_alert() {
    let mut world = World::new();
    assert_eq!(counts(world.pass(3, &[cause("a"), cause("b")])), [[2, 0, 0]]);
    world.restart();
    world.server_can_look = false;
    assert_eq!(counts(world.pass(10, &[])), NONE);
    world.server_can_look = true;
    assert_eq!(counts(world.pass(10, &[cause("a")])), [[0, 0, 1]]);
}

#[test]
fn a_server_that_restarts_each_minute_reports_once() {
    let mut world = World::new();
    let rounds = (0..20).flat_map(|_| {
        world.restart();
        world.pass(1, &[cause("a")])
    });
    assert_eq!(counts(rounds.collect()), [[1, 0, 0]]);
}

#[test]
fn a_receiver_that_was_away_gets_one_message_with_all_that_it_has_missed() {
    let mut world = World::new();
    world.receiver_is_away = true;
    world.pass(10, &[cause("a"), cause("b")]);
    world.pass(10, &[cause("a")]);
    world.restart();
    world.receiver_is_away = false;
    assert_eq!(counts(world.pass(10, &[cause("a")])), [[1, 0, 1]]);
}

#[test]
fn a_new_receiver_hears_only_of_what_fires() {
    let mut world = World::new();
    world.pass(10, &[cause("a"), cause("b")]);
    world.pass(10, &[cause("a")]);
    world.tracker.set_receivers(&["r", "new"]);
    let news = ["r", "new"].iter().filter_map(|key| world.tracker.news(key, world.now, TIMING));
    assert_eq!(counts(news.collect()), [[1, 0, 0]]);
}

#[test]
fn an_alert_keeps_its_id_when_its_error_gets_another_form() {
    use engine::explain::problem::{Group, stuck};

    let alert = |error: &str, stored: &[&str]| {
        let (problem, error) = ("ActivityFails".to_owned(), error.to_owned());
        let stored_errors = stored.iter().map(|it| (*it).to_owned()).collect();
        let problem = stuck(&Group { problem, error, stored_errors, ..Group::default() }, None);
        conditions::of_problem("default", &problem, Source::Store(ProblemKind::Stuck), Timestamp(0))
    };
    let stored = "connect ECONNREFUSED 10.0.0.5:#";
    let mut world = World::new();
    assert_eq!(
        counts(world.pass(3, &[Alert { id: "old".to_owned(), ..alert(stored, &[]) }])),
        [[1, 0, 0]]
    );
    world.restart();
    assert_eq!(counts(world.pass(10, &[alert("connect ECONNREFUSED #", &[stored])])), NONE);
    assert_eq!(counts(world.pass(10, &[alert("connect ECONNREFUSED #", &[])])), NONE);
    assert_eq!(world.pass(3, &[])[0].resolved[0].id, "old");
}

#[test]
fn jobs_that_fail_each_day_with_the_same_error_are_reported_once() {
    let failed = Alert { reason: "JobsFailed".to_owned(), ..cause("a") };
    let messages = counts(World::new().pass(72 * 60, &[failed]));
    assert_eq!(messages, [[1, 0, 0], [0, 1, 0], [0, 0, 1]]);
}
