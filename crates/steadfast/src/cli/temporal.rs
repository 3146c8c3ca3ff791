//! The commands that do what an explanation advises: those of Temporal's command line, and for jobs, functions and schedules our own.

use std::path::PathBuf;

use api::RETRIER;
use proto::steadfast::api::v1::{Action, ActionKind};

use super::page::is_unprintable;
use crate::config::Remote;

/// What a command is for, and which of its flags are not the defaults of Temporal's command line.
#[derive(Debug, Clone, Default)]
pub(super) struct Target {
    pub workflow_id: String,
    pub run_id: String,
    pub activity_id: String,
    pub schedule_id: String,
    pub job_queue: String,
    pub job_id: String,
    /// A scheduler of the queue.
    pub scheduler_id: String,
    pub function_run_id: String,
    pub function_id: String,
    /// `None` if Temporal's command line uses the same ones by itself.
    pub namespace: Option<String>,
    pub address: Option<String>,
    /// The words that make it use TLS as this command does.
    pub tls: Vec<String>,
    /// Whether this program needs none of them. Unlike Temporal's, it sends a key to this machine in plain text.
    pub is_plain_by_default: bool,
    /// What to start again.
    pub start: Option<Start>,
    /// The end of the workflow task to which a reset leads.
    pub reset_to: Option<i64>,
}

/// How a workflow was started.
#[derive(Debug, Clone, Default)]
pub(super) struct Start {
    pub workflow_type: String,
    pub task_queue: String,
    /// Whether it still runs, and must end first.
    pub replaces: bool,
    /// Each argument as JSON.
    pub input: Vec<String>,
}

/// The command for an action. Words in capitals are for the user to replace. `None` if there is no such command.
pub(super) fn command(action: &Action, target: &Target) -> Option<String> {
    let execution = action.execution.as_ref();
    let workflow_id = execution.map_or(&target.workflow_id, |other| &other.workflow_id);
    let run_id = execution.map_or(&target.run_id, |other| &other.run_id);
    let is_own = execution.is_none();
    let workflow = [("--workflow-id", workflow_id.as_str()), ("--run-id", run_id)];
    let activity = [("--activity-id", action.name.as_str()), workflow[0], workflow[1]];
    let line = match action.kind() {
        // The next attempt may begin before the user acts. With this identity, the server does not interrupt it.
        ActionKind::RetryActivity => {
            Line::new("activity reset").flags([("--identity", RETRIER)]).flags(activity)
        }
        ActionKind::ChangeActivityOptions => Line::new("activity update-options")
            .flags(activity)
            .option(&format!("--{}", action.option.replace('_', "-")), &action.value, "DURATION"),
        ActionKind::UnpauseActivity => Line::new("activity unpause").flags(activity),
        ActionKind::UnpauseWorkflow => Line::new("workflow unpause").flags(workflow),
        ActionKind::SignalWorkflow => {
            let line = Line::new("workflow signal").flags(workflow);
            line.flags([("--name", &*action.name)]).blank("--input", "JSON")
        }
        ActionKind::TerminateWorkflow => Line::new("workflow terminate").flags(workflow),
        ActionKind::ResetWorkflow => {
            let line = Line::new("workflow reset").flags(workflow);
            let line = match target.reset_to.filter(|_| action.event_id > 0) {
                Some(event) => line.flags([("--event-id", &*event.to_string())]),
                None => line.blank("--event-id", "EVENT"),
            };
            let excluded = if action.without_signals { "Signal" } else { "" };
            line.flags([("--reapply-exclude", excluded)]).blank("--reason", "REASON")
        }
        ActionKind::StartAgain if workflow_id.is_empty() => Line::new("activity start")
            .flags([("--activity-id", &*target.activity_id)])
            .blank("--type", "TYPE")
            .blank("--task-queue", "QUEUE")
            .blank("--start-to-close-timeout", "DURATION")
            .blank("--input", "JSON"),
        ActionKind::StartAgain => {
            let line = Line::new("workflow start").flags([workflow[0]]);
            match target.start.as_ref().filter(|_| is_own) {
                Some(start) => {
                    let policy = if start.replaces { "TerminateExisting" } else { "" };
                    let flags = [
                        ("--type", start.workflow_type.as_str()),
                        ("--task-queue", &start.task_queue),
                        ("--id-conflict-policy", policy),
                    ];
                    let input = start.input.iter().map(|input| ("--input", input.as_str()));
                    line.flags(flags.into_iter().chain(input))
                }
                None => line.blank("--type", "TYPE").blank("--task-queue", "QUEUE"),
            }
        }
        ActionKind::ChangeVersion => Line::new("workflow update-options")
            .flags(workflow)
            .flags([("--versioning-override-behavior", "pinned")])
            .blank("--versioning-override-deployment-name", "DEPLOYMENT")
            .blank("--versioning-override-build-id", "BUILD"),
        _ => return own_command(action, target),
    };
    line.on(target).0
}

/// The command for an action on jobs, functions or schedules.
fn own_command(action: &Action, target: &Target) -> Option<String> {
    let job = action.job.as_ref();
    let (queue, id) = job.map_or((&target.job_queue, &target.job_id), |job| (&job.queue, &job.id));
    let name = action.name.as_str();
    let named_or = |own: &'_ str| if name.is_empty() { own.to_owned() } else { name.to_owned() };
    let run = named_or(&target.function_run_id);
    let (schedule, kind) = ([target.schedule_id.as_str()], [("--kind", "schedule")]);
    match action.kind() {
        ActionKind::UnpauseSchedule => own("schedule resume", &schedule, &kind, target),
        ActionKind::TriggerSchedule => own("schedule run", &schedule, &kind, target),
        ActionKind::RetryJob => own("job retry", &[queue, id], &[], target),
        ActionKind::PromoteJob => own("job promote", &[queue, id], &[], target),
        ActionKind::ResumeJobQueue => own("job resume", &[queue], &[], target),
        ActionKind::RetryFailedJobs => own("job retry", &[queue], &[("--error", name)], target),
        ActionKind::ResumeFunction => {
            own("function resume", &[&named_or(&target.function_id)], &[], target)
        }
        ActionKind::RerunFunction => own("function rerun", &[&run], &[], target),
        ActionKind::CancelFunctionRun => own("function cancel", &[&run], &[], target),
        _ => None,
    }
}

/// A command of this program. Flags without a value are left out.
pub(super) fn own(
    name: &str,
    arguments: &[&str],
    flags: &[(&str, &str)],
    target: &Target,
) -> Option<String> {
    let line = Line(Some(format!("steadfast {name}")));
    let flags = flags.iter().copied();
    let tls = if target.is_plain_by_default { Vec::new() } else { target.tls.clone() };
    let target = &Target { tls, ..target.clone() };
    match arguments.iter().any(|argument| argument.starts_with('-')) {
        true => line.flags(flags).on(target).words(&["--"]).words(arguments).0,
        false => line.words(arguments).flags(flags).on(target).0,
    }
}

pub(super) fn describe_task_queue(name: &str, target: &Target) -> Option<String> {
    Line::new("task-queue describe").flags([("--task-queue", name)]).on(target).0
}

/// The command that lists workflows, activities or schedules.
pub(super) fn list(what: &str, target: &Target) -> Option<String> {
    Line::new(&format!("{what} list")).on(target).0
}

/// The TLS flags for Temporal's command line. Keys are never printed.
pub(super) fn tls_flags(remote: &Remote) -> Vec<String> {
    let security = &remote.security;
    if !remote.uses_tls() {
        // With a key, it would switch TLS on.
        return security.api_key().map(|_| "--tls=false".to_owned()).into_iter().collect();
    }
    let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
    let flags = [
        ("--tls-ca-path", path(&security.tls_ca_path)),
        ("--tls-cert-path", path(&security.tls_cert_path)),
        ("--tls-key-path", path(&security.tls_key_path)),
        ("--tls-server-name", security.tls_server_name.clone()),
    ];
    let given = flags.into_iter().filter_map(|(flag, value)| Some([flag.to_owned(), value?]));
    let mut words: Vec<String> = given.flatten().collect();
    if security.tls_disable_host_verification {
        words.push("--tls-disable-host-verification".to_owned());
    }
    if words.is_empty() {
        words.push("--tls".to_owned());
    }
    words
}

/// A command. `None` if it would contain a character that a terminal does not show.
struct Line(Option<String>);

impl Line {
    fn new(command: &str) -> Self {
        Self(Some(format!("temporal {command}")))
    }

    /// Flags with their values. Those without a value are left out.
    fn flags<'v>(self, flags: impl IntoIterator<Item = (&'v str, &'v str)>) -> Self {
        let given = flags.into_iter().filter(|(_, value)| !value.is_empty());
        given.fold(self, |line, (flag, value)| match quoted(value) {
            // After a space, the value would look like a flag.
            Some(word) if value.starts_with('-') => {
                Self(line.0.map(|line| format!("{line} {flag}={word}")))
            }
            Some(word) => line.blank(flag, &word),
            None => Self(None),
        })
    }

    /// Says where it must go.
    fn on(self, target: &Target) -> Self {
        let line = self.flags([
            ("--namespace", target.namespace.as_deref().unwrap_or_default()),
            ("--address", target.address.as_deref().unwrap_or_default()),
        ]);
        line.words(&Vec::from_iter(target.tls.iter().map(String::as_str)))
    }

    fn words(self, words: &[&str]) -> Self {
        let add = |line: String, word: &&str| Some(format!("{line} {}", quoted(word)?));
        Self(self.0.and_then(|line| words.iter().try_fold(line, add)))
    }

    /// A flag with its value, or with a word for the user to replace.
    fn option(self, flag: &str, value: &str, word: &str) -> Self {
        if value.is_empty() { self.blank(flag, word) } else { self.flags([(flag, value)]) }
    }

    /// A flag with a value that stays as it is.
    fn blank(self, flag: &str, value: &str) -> Self {
        Self(self.0.map(|line| format!("{line} {flag} {value}")))
    }
}

/// A word as shells read it.
pub(super) fn quoted(word: &str) -> Option<String> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./:@%+,=".contains(letter);
    match word {
        _ if word.contains(is_unprintable) => None,
        _ if word.chars().all(is_plain) => Some(word.to_owned()),
        _ => Some(format!("'{}'", word.replace('\'', r"'\''"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn action(kind: ActionKind, name: &str) -> Action {
        Action { kind: kind.into(), name: name.to_owned(), ..Action::default() }
    }

    #[test]
    fn only_what_is_not_the_default_is_said() {
        let target = Target { workflow_id: "order 1".to_owned(), ..Target::default() };
        let retry = action(ActionKind::RetryActivity, "5");
        let short = "temporal activity reset --identity steadfast-retry --activity-id 5 --workflow-id 'order 1'";
        assert_eq!(command(&retry, &target).as_deref(), Some(short));
        let target = Target {
            run_id: "r".to_owned(),
            namespace: Some("billing".to_owned()),
            address: Some("10.0.0.1:7233".to_owned()),
            ..target
        };
        let long = format!("{short} --run-id r --namespace billing --address 10.0.0.1:7233");
        assert_eq!(command(&retry, &target), Some(long));
    }

    /// With another timeout, the command would end an activity that only needs more time between its heartbeats.
    #[test]
    fn a_timeout_is_changed_by_its_own_name() {
        let target = Target { workflow_id: "order-1".to_owned(), ..Target::default() };
        let change = Action {
            option: "heartbeat_timeout".to_owned(),
            ..action(ActionKind::ChangeActivityOptions, "5")
        };
        let expected = "temporal activity update-options --activity-id 5 --workflow-id order-1 \
                        --heartbeat-timeout DURATION";
        assert_eq!(command(&change, &target).as_deref(), Some(expected));
    }

    #[test]
    fn jobs_and_functions_get_our_own_commands() {
        let target =
            Target { job_queue: "mail".to_owned(), job_id: "7".to_owned(), ..Target::default() };
        for (kind, name, expected) in [
            (ActionKind::RetryJob, "", "job retry mail 7"),
            (ActionKind::PromoteJob, "", "job promote mail 7"),
            (ActionKind::ResumeJobQueue, "", "job resume mail"),
            (ActionKind::RetryFailedJobs, "no user #", "job retry mail --error 'no user #'"),
            (ActionKind::RetryFailedJobs, "-ERR", "job retry mail --error=-ERR"),
            (ActionKind::ResumeFunction, "--all", "function resume -- --all"),
            (ActionKind::RerunFunction, "01K", "function rerun 01K"),
            (ActionKind::CancelFunctionRun, "01K", "function cancel 01K"),
        ] {
            assert_eq!(
                command(&action(kind, name), &target),
                Some(format!("steadfast {expected}"))
            );
        }
    }

    #[test]
    fn a_name_never_ends_its_quotes() {
        let signal = |id: &str| {
            let target = Target { workflow_id: id.to_owned(), ..Target::default() };
            command(&action(ActionKind::SignalWorkflow, "go"), &target)
        };
        let expected =
            r"temporal workflow signal --workflow-id ''\''; rm x' --name go --input JSON";
        assert_eq!(signal("'; rm x").as_deref(), Some(expected));
        assert_eq!(signal("a\nb"), None);
        assert_eq!(signal("a\u{202e}b"), None);
    }

    #[test]
    fn a_schedule_can_advise_about_the_workflow_that_it_started() {
        let target = Target { schedule_id: "nightly".to_owned(), ..Target::default() };
        let execution = proto::temporal::api::common::v1::WorkflowExecution {
            workflow_id: "nightly-7".to_owned(),
            run_id: String::new(),
        };
        let retry = Action { execution: Some(execution), ..action(ActionKind::RetryActivity, "5") };
        let expected = "temporal activity reset --identity steadfast-retry --activity-id 5 --workflow-id nightly-7";
        assert_eq!(command(&retry, &target).as_deref(), Some(expected));
        let trigger = command(&action(ActionKind::TriggerSchedule, ""), &target);
        assert_eq!(trigger.as_deref(), Some("steadfast schedule run nightly --kind schedule"));
    }
}
