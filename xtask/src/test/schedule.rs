//! Runs suites side by side, in the order of the table. Tests are reliable only with enough CPU time, so there are few slots.

use std::path::Path;
use std::time::Duration;

use super::environment::{Environment, cores};
use super::process::{self, LOGS, Process};
use super::report::Outcome;
use super::suite::{Kind, Suite};

const TEST_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// All suites run, so that one run shows all that fail. A single suite prints its output as it goes.
pub(super) fn run(
    suites: &[&Suite],
    environment: &Environment<'_>,
) -> Result<Vec<Outcome>, String> {
    let slots = (cores() / 2).clamp(2, 4);
    let mut waiting = suites.to_vec();
    let mut running: Vec<(Kind, Process)> = Vec::new();
    let mut outcomes = Vec::new();
    while outcomes.len() < suites.len() {
        let kinds = Vec::from_iter(running.iter().map(|(kind, _)| *kind));
        if let Some(next) = waiting.iter().position(|suite| may_start(suite.kind, &kinds, slots)) {
            let suite = waiting.remove(next);
            println!("== {}: started", suite.name);
            let process = Process::start(suite.name, environment.command(suite), Path::new(LOGS))?;
            running.push((suite.kind, process));
            continue;
        }
        process::pause();
        running.retain_mut(|(kind, process)| {
            let outcome = process.poll(timeout(*kind));
            if suites.len() == 1 {
                process.print_new_output();
            }
            let Some(outcome) = outcome else { return true };
            println!("== {}", outcome.headline());
            outcomes.push(outcome);
            false
        });
    }
    Ok(outcomes)
}

fn may_start(kind: Kind, running: &[Kind], slots: usize) -> bool {
    if running.contains(&Kind::Exclusive) {
        return false;
    }
    let has_slot = running.iter().filter(|kind| **kind != Kind::Lint).count() < slots;
    let is_cargo_free = running.iter().all(|kind| *kind == Kind::Test);
    match kind {
        Kind::Test => has_slot,
        Kind::CargoTest => has_slot && is_cargo_free,
        Kind::Lint => is_cargo_free,
        Kind::Exclusive => running.is_empty(),
    }
}

/// Ends a suite that hangs, so that the others still run and the report is printed.
fn timeout(kind: Kind) -> Duration {
    match kind {
        Kind::Test | Kind::CargoTest => TEST_TIMEOUT,
        Kind::Lint | Kind::Exclusive => Duration::MAX,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Kind::{CargoTest, Exclusive, Lint, Test};

    #[test]
    fn suites_share_the_slots_and_cargos_lock() {
        let admitted = |running: &[Kind]| {
            let all = [Test, CargoTest, Lint, Exclusive].into_iter();
            Vec::from_iter(all.filter(|kind| may_start(*kind, running, 2)))
        };
        assert_eq!(admitted(&[]), [Test, CargoTest, Lint, Exclusive]);
        assert_eq!(admitted(&[Test]), [Test, CargoTest, Lint]);
        assert_eq!(admitted(&[CargoTest]), [Test]);
        assert_eq!(admitted(&[Test, Lint]), [Test]);
        assert_eq!(admitted(&[Test, Test]), [Lint]);
        assert_eq!(admitted(&[Exclusive]), []);
    }
}
