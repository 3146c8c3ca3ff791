//! A line of a crontab.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use due_times::SpecError;
use due_times::cron::Cron;

use crate::digest::Digest;
use crate::runner::Command;

/// Stands for a program whose name cannot be told.
pub(crate) const NO_PROGRAM: &str = "line";
/// Programs that run another one: the letters of their flags without and with a value, and how many words follow the flags.
const WRAPPERS: [(&str, &str, &str, usize); 8] = [
    ("chronic", "ev", "", 0),
    ("env", "i", "uC", 0),
    ("exec", "", "", 0),
    ("flock", "nsxeoF", "wE", 1),
    ("ionice", "t", "cn", 0),
    ("nice", "", "n", 0),
    ("nohup", "", "", 0),
    ("timeout", "v", "ks", 1),
];

#[derive(Debug, Clone, Default)]
pub(crate) struct Line {
    /// Its place in the file, from 1.
    pub number: usize,
    /// Five fields, or a word such as `@daily`.
    pub times: String,
    /// From `CRON_TZ`. Without it, the machine's zone applies.
    pub zone: Option<Arc<str>>,
    /// From the user column of a system crontab.
    pub user: Option<String>,
    /// What the shell gets.
    pub text: String,
    /// The standard input: what follows the first `%`.
    pub input: String,
    /// What the file has set above this line, in the order of the names.
    pub variables: Arc<Vec<(String, String)>>,
    pub options: Arc<Options>,
}

impl Line {
    pub(crate) fn is_for_start(&self) -> bool {
        self.times == "@reboot"
    }

    pub(crate) fn cron(&self, default_zone: &str) -> Result<Cron, SpecError> {
        Cron::of_crontab(&self.times, self.zone.as_deref().unwrap_or(default_zone))
    }

    pub(crate) fn command(&self) -> Command {
        let mut variables = Arc::clone(&self.variables);
        for name in &self.options.env {
            if let Ok(value) = std::env::var(name) {
                Arc::make_mut(&mut variables).push((name.clone(), value));
            }
        }
        Command {
            text: self.text.clone(),
            input: self.input.clone(),
            variables,
            user: self.user.clone(),
            timeout: self.options.timeout,
            may_overlap: self.options.overlap == Overlap::Allow,
        }
    }

    pub(crate) fn command_digest(&self) -> Digest {
        Digest::of([&self.text, &self.input])
    }

    /// The file name of the first program. Never an argument or the value of a variable, which may be secret.
    pub(crate) fn program(&self) -> &str {
        let words = self.after_cd().split([' ', '\t', ';', '>', '<', '|', '&']);
        next_program(&mut words.take_while(|word| is_plain(word))).unwrap_or(NO_PROGRAM)
    }

    /// Its name for people: the chosen one, or that of the program behind any wrappers.
    pub(crate) fn name(&self) -> &str {
        self.options.name.as_deref().or_else(|| self.wrapped()).unwrap_or_else(|| self.program())
    }

    /// `None` at any doubt about which word is the program.
    fn wrapped(&self) -> Option<&str> {
        let first = self.after_cd().split([';', '>', '<', '|', '&']).next()?;
        let mut words = first.split_whitespace().take_while(|word| is_plain(word)).peekable();
        loop {
            let program = next_program(&mut words)?;
            let Some(&(_, bare, valued, operands)) = WRAPPERS.iter().find(|it| it.0 == program)
            else {
                return Some(program);
            };
            while let Some(flag) = words.next_if(|word| word.starts_with('-')) {
                let rest = flag[1..].trim_start_matches(|letter| bare.contains(letter));
                if !rest.is_empty() && rest.strip_prefix(|it| valued.contains(it))?.is_empty() {
                    words.next();
                }
            }
            for _ in 0..operands {
                words.next();
            }
        }
    }

    fn after_cd(&self) -> &str {
        match self.text.split_once("&&") {
            Some((first, rest)) if first.starts_with("cd ") && is_plain(first) => rest,
            _ => self.text.as_str(),
        }
    }
}

fn is_plain(text: &str) -> bool {
    !text.contains(['"', '\'', '\\', '`', '(', '{'])
}

fn next_program<'t>(words: &mut impl Iterator<Item = &'t str>) -> Option<&'t str> {
    let path = words.find(|word| !word.is_empty() && !word.contains('='))?;
    path.rsplit('/').next().filter(|name| is_name(name))
}

pub(crate) fn is_name(text: &str) -> bool {
    text.len() <= 100
        && text.starts_with(char::is_alphanumeric)
        && text.chars().all(|letter| letter.is_alphanumeric() || "-_.".contains(letter))
}

/// What the comments of the form `# steadfast: attempts=3` say.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Options {
    pub name: Option<String>,
    pub attempts: Option<u32>,
    pub backoff: Option<Duration>,
    /// For each attempt.
    pub timeout: Option<Duration>,
    pub grace: Option<Duration>,
    pub jitter: Option<Duration>,
    pub overlap: Overlap,
    /// The runner's variables that the command gets.
    pub env: Vec<String>,
    /// All of these as the file spells them.
    pub written: BTreeMap<String, String>,
}

/// What happens at a due time while the run before it is open.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Overlap {
    #[default]
    Skip,
    Wait,
    Replace,
    Allow,
}
