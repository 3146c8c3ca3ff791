//! A line of a crontab.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use due_times::SpecError;
use due_times::cron::Cron;

use crate::digest::Digest;
use crate::mode::Mode;
use crate::name::is_name;
use crate::runner::{Command, MailRule};
use crate::shell::Script;

/// Stands for a program whose name cannot be told.
pub(crate) const NO_PROGRAM: &str = "line";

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
    pub mode: Mode,
    /// From cronie's `-n`.
    pub mails_only_failures: bool,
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
            may_rerun: !self.options.forbids_rerun,
            exit_codes: self.options.exit_codes.clone(),
            inherits_all: self.options.inherits_all,
            mode: self.mode,
            mail: self.mail_rule(),
            due_times: None,
        }
    }

    /// Without `MAILTO`, only cron's own behaviour is to mail.
    pub(crate) fn mail_rule(&self) -> Option<MailRule> {
        let rule = |recipients| MailRule { recipients, only_failures: self.mails_only_failures };
        let Some((_, list)) = self.variables.iter().find(|(name, _)| name == "MAILTO") else {
            return self.mode.is_classic.then(|| rule(Vec::new()));
        };
        let entries = list.split(" #").next().unwrap_or_default().split([',', ';']);
        let addresses = entries.map(|entry| entry.split(['<', '>']).nth(1).unwrap_or(entry));
        let recipients =
            addresses.flat_map(str::split_whitespace).map(|it| it.trim_end_matches("@localhost"));
        Some(rule(recipients.map(str::to_owned).collect())).filter(|it| !it.recipients.is_empty())
    }

    pub(crate) fn command_digest(&self) -> Digest {
        Digest::of([&self.text, &self.input])
    }

    /// The file name of the first program, for the marks of its schedule. Never an argument or the value of a variable, which may be secret.
    pub(crate) fn program(&self) -> &str {
        let words = self.after_cd().split([' ', '\t', ';', '>', '<', '|', '&']);
        next_program(&mut words.take_while(|word| is_plain(word))).unwrap_or(NO_PROGRAM)
    }

    /// Its name for people: the chosen one, or that of its work.
    pub(crate) fn name(&self) -> String {
        let chosen = self.options.name.clone();
        chosen.or_else(|| Script::of(&self.text).name()).unwrap_or_else(|| NO_PROGRAM.to_owned())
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
    /// From `env=*`.
    pub inherits_all: bool,
    /// How long after its time a run may begin. `None` if there is no limit.
    pub catch_up: Option<Duration>,
    /// A command that has lost its runner fails, and does not begin again.
    pub forbids_rerun: bool,
    /// Those of a success. Without any, that is 0.
    pub exit_codes: Vec<u8>,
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
