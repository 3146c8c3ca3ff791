//! Reads a command as a shell would, to name its line and to warn of its mistakes. Nothing that runs depends on this.
//!
//! `words` splits the text into simple commands, and `launchers` looks behind programs that only start another one.

mod launchers;
#[cfg(test)]
mod tests;
mod words;

use self::words::{Operator, Simple};
use crate::name::is_name;

/// They prepare or guard the work of a line, so a line has their name only if it has nothing else.
const HELPERS: [&str; 15] = [
    ".", "[", "[[", "cd", "command", "export", "for", "set", "sleep", "source", "test", "type",
    "ulimit", "umask", "which",
];
/// Programs that test something, and the exit codes of a line whose test is false.
const TESTS: [(&str, &str); 7] = [
    ("[", "0,1"),
    ("[[", "0,1"),
    ("command", "0,1,127"),
    ("grep", "0,1"),
    ("pgrep", "0,1"),
    ("test", "0,1"),
    ("which", "0,1"),
];

/// The simple commands of a line, with those of `sh -c` in its place.
pub(crate) struct Script(Vec<Simple>);

/// A part of a command that gives an exit code other than 0 when there is nothing to do.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Guard {
    pub program: &'static str,
    /// The value for the option `exit-codes`.
    pub exit_codes: &'static str,
}

impl Script {
    pub(crate) fn of(text: &str) -> Self {
        Self(launchers::launched(text))
    }

    /// That of the first program, script or task that is neither a helper nor a launcher. Never another argument, which may be secret.
    pub(crate) fn name(&self) -> Option<String> {
        let programs = self.0.iter().filter_map(Simple::program);
        let is_minor =
            |program: &&str| HELPERS.contains(program) || launchers::is_launcher(program);
        let (minor, major): (Vec<&str>, Vec<&str>) = programs.partition(is_minor);
        let names = major.into_iter().take(1).chain(minor.into_iter().rev());
        names.map(|program| program.replace("::", "-").replace(':', "-")).find(|name| is_name(name))
    }

    pub(crate) fn guard(&self) -> Option<Guard> {
        self.0.iter().enumerate().filter(|(at, _)| self.can_end_at(*at)).find_map(|(at, simple)| {
            if simple.has_try_lock {
                return Some(Guard { program: "flock -n", exit_codes: "0,1" });
            }
            let (program, exit_codes) =
                *TESTS.iter().find(|(it, _)| Some(*it) == simple.program())?;
            let is_filter =
                at > 0 && self.0[at - 1].operator == Operator::Pipe && at + 1 == self.0.len();
            (simple.operator == Operator::And || is_filter).then_some(Guard { program, exit_codes })
        })
    }

    /// Whether the line has the exit code of this command, if that fails.
    fn can_end_at(&self, at: usize) -> bool {
        let goes_on = |it: &Simple| {
            matches!(it.operator, Operator::Or | Operator::Sequence) && it.depth <= self.0[at].depth
        };
        !self.0[at..self.0.len() - 1].iter().any(goes_on)
    }

    /// The variables that it reads without a default, and has not set itself. It ends where a profile may have set any.
    pub(crate) fn needed_variables(&self) -> Vec<&str> {
        let (mut assigned, mut needed) = (Vec::new(), Vec::new());
        for simple in &self.0 {
            assigned.extend(simple.assigned());
            for name in simple.variables.iter().map(String::as_str) {
                if !assigned.contains(&name) && !needed.contains(&name) {
                    needed.push(name);
                }
            }
            if simple.reads_profile || matches!(simple.program(), Some("." | "source" | "eval")) {
                break;
            }
        }
        needed
    }
}
