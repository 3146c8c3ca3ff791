//! Runs suites side by side, in the order of the table. Tests are reliable only with enough CPU time, so there are few slots.

use std::path::Path;
use std::time::Duration;

use super::environment::{Environment, cores};
use super::process::{self, LOGS, Process};
use super::report::Outcome;
use super::suite::{Kind, Suite};

/// A suite in the background has the lowest priority, so a long row of tests could starve it until its timeout. When it has
/// run for this long, no further suite starts, and it gets the cores as the running ones end.
const STARVED_AFTER: Duration = Duration::from_secs(20 * 60);

/// All suites run, so that one run shows all that fail. A single suite prints its output as it goes.
/// `on_end` gets the outcome of each suite that has run, as soon as it has ended.
pub(super) fn run(
    suites: &[&Suite],
    environment: &Environment<'_>,
    on_end: &mut dyn FnMut(&Outcome),
) -> Result<Vec<Outcome>, String> {
    let mut waiting = with_builds(suites);
    let mut running: Vec<(&Suite, Process)> = Vec::new();
    let mut outcomes = Vec::new();
    while !waiting.is_empty() || !running.is_empty() {
        let times = Vec::from_iter(running.iter().map(|(suite, it)| (suite.kind, it.elapsed())));
        if let Some(next) = next(&waiting, &times, &outcomes) {
            let suite = waiting.remove(next);
            if let Some(build) = build_of(suite, &outcomes).filter(|it| it.failure.is_some()) {
                outcomes.push(Outcome::lacks_build(suite.name, build.name));
                continue;
            }
            println!("== {}: started", suite.name);
            let process = Process::start(suite.name, environment.command(suite), Path::new(LOGS))?;
            running.push((suite, process));
            continue;
        }
        process::pause();
        running.retain_mut(|(suite, process)| {
            let outcome = process.poll(suite.timeout());
            if suites.len() == 1 {
                process.print_new_output();
            }
            let Some(outcome) = outcome else { return true };
            println!("== {}", outcome.headline());
            on_end(&outcome);
            outcomes.push(outcome);
            false
        });
    }
    Ok(outcomes)
}

/// Puts each build before the first suite that needs it.
fn with_builds<'s>(suites: &[&'s Suite]) -> Vec<&'s Suite> {
    let mut all: Vec<&Suite> = Vec::new();
    for suite in suites {
        let build = suite.build.filter(|build| all.iter().all(|it| it.name != build.name));
        all.extend(build);
        all.push(suite);
    }
    all
}

/// The position of the first waiting suite that may start. `running` says how long each running suite has run.
fn next(waiting: &[&Suite], running: &[(Kind, Duration)], outcomes: &[Outcome]) -> Option<usize> {
    if running.iter().any(|(kind, time)| *kind == Kind::Background && *time > STARVED_AFTER) {
        return None;
    }
    let slots = (cores() / 2).clamp(2, 4);
    let kinds = Vec::from_iter(running.iter().map(|(kind, _)| *kind));
    waiting.iter().position(|suite| {
        let awaits_build = suite.build.is_some() && build_of(suite, outcomes).is_none();
        !awaits_build && may_start(suite.kind, &kinds, slots)
    })
}

/// The outcome of the suite's build, if it has one and that has ended.
fn build_of<'o>(suite: &Suite, outcomes: &'o [Outcome]) -> Option<&'o Outcome> {
    let build = suite.build?;
    outcomes.iter().find(|outcome| outcome.name == build.name)
}

fn may_start(kind: Kind, running: &[Kind], slots: usize) -> bool {
    if running.contains(&Kind::Exclusive) {
        return false;
    }
    let has_slot = running.iter().filter(|kind| **kind != Kind::Background).count() < slots;
    let is_cargo_free = running.iter().all(|kind| *kind == Kind::Test);
    match kind {
        Kind::Test => has_slot,
        Kind::CargoTest => has_slot && is_cargo_free,
        Kind::Background => is_cargo_free,
        Kind::Exclusive => running.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::suite::{Tier, suite};
    use Kind::{Background, CargoTest, Exclusive, Test};

    const BUILD: Suite = suite("build", Tier::Nightly, Exclusive, &[], "");
    const PLAIN: Suite = suite("plain", Tier::Nightly, Test, &[], "");
    const BUILT: Suite = suite("built", Tier::Nightly, Test, &[], "").after(&BUILD);

    #[test]
    fn a_build_runs_once_before_its_first_suite() {
        let order = with_builds(&[&PLAIN, &BUILT, &BUILT]);
        let names = Vec::from_iter(order.iter().map(|suite| suite.name));
        assert_eq!(names, ["plain", "build", "built", "built"]);
    }

    #[test]
    fn a_suite_does_not_overtake_its_build() {
        assert_eq!(next(&[&BUILD, &BUILT, &PLAIN], &[(Test, Duration::ZERO)], &[]), Some(2));
    }

    #[test]
    fn a_starved_suite_holds_the_others_back() {
        let minutes = |count: u64| Duration::from_secs(count * 60);
        assert_eq!(next(&[&PLAIN], &[(Background, minutes(19))], &[]), Some(0));
        assert_eq!(next(&[&PLAIN], &[(Background, minutes(21))], &[]), None);
        assert_eq!(next(&[&PLAIN], &[(Test, minutes(21))], &[]), Some(0));
    }

    #[test]
    fn suites_share_the_slots_and_cargos_lock() {
        let admitted = |running: &[Kind]| {
            let all = [Test, CargoTest, Background, Exclusive].into_iter();
            Vec::from_iter(all.filter(|kind| may_start(*kind, running, 2)))
        };
        assert_eq!(admitted(&[]), [Test, CargoTest, Background, Exclusive]);
        assert_eq!(admitted(&[Test]), [Test, CargoTest, Background]);
        assert_eq!(admitted(&[CargoTest]), [Test]);
        assert_eq!(admitted(&[Test, Background]), [Test]);
        assert_eq!(admitted(&[Test, Test]), [Background]);
        assert_eq!(admitted(&[Exclusive]), []);
    }
}
