//! The commands that do what an explanation advises.

use std::path::PathBuf;

use proto::steadfast::api::v1::{Action, ActionKind};

use super::json::given;
use super::page::is_unprintable;
use crate::config::Remote;

/// What a command is for, and which of its flags are not the defaults.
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
    pub task_queue: String,
    pub event_name: String,
    /// `None` if the command uses the same ones by itself.
    pub namespace: Option<String>,
    pub address: Option<String>,
    /// The words that make it use TLS as this command does.
    pub tls: Vec<String>,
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
    /// Whether the new start needs a longer timeout.
    pub has_timed_out: bool,
    /// Each argument as JSON.
    pub input: Vec<String>,
}

/// The command for an action. Words in capitals are for the user to replace. `None` if there is no such command.
pub(super) fn command(action: &Action, target: &Target) -> Option<String> {
    let execution = action.execution.as_ref();
    let workflow_id = execution.map_or(&target.workflow_id, |other| &other.workflow_id);
    let run_id = execution.map_or(&target.run_id, |other| &other.run_id);
    let (run, name) = (("--run-id", run_id.as_str()), action.name.as_str());
    let on_workflow =
        |verb, flags: &[(&str, &str)]| own(verb, &[workflow_id], &[&[run], flags].concat(), target);
    let on_activity = |verb, flags: &[(&str, &str)]| {
        own(
            verb,
            &[name],
            &[&[("--workflow-id", workflow_id.as_str()), run], flags].concat(),
            target,
        )
    };
    match action.kind() {
        ActionKind::RetryActivity => on_activity("activity retry", &[]),
        ActionKind::UnpauseActivity => on_activity("activity resume", &[]),
        ActionKind::ChangeActivityOptions => {
            let (flag, value) = option(action);
            on_activity("activity set", &[(&flag, value)])
        }
        ActionKind::UnpauseWorkflow => on_workflow("workflow resume", &[]),
        ActionKind::TerminateWorkflow => on_workflow("workflow terminate", &[]),
        ActionKind::SignalWorkflow => {
            let name = given(name).unwrap_or("NAME");
            own("workflow signal", &[workflow_id, name], &[run, ("--input", "JSON")], target)
        }
        ActionKind::ResetWorkflow => {
            let event = target.reset_to.filter(|_| action.event_id > 0).map(|it| it.to_string());
            let verb = match action.without_signals {
                true => "workflow reset --without-signals",
                false => "workflow reset",
            };
            on_workflow(verb, &[("--event-id", event.as_deref().unwrap_or("EVENT"))])
        }
        ActionKind::ContinueWorkflow => own("workflow continue", &[workflow_id], &[], target),
        ActionKind::ChangeVersion => {
            on_workflow("workflow pin", &[("--deployment", "DEPLOYMENT"), ("--build-id", "BUILD")])
        }
        ActionKind::StartAgain if workflow_id.is_empty() => start_activity(target),
        ActionKind::StartAgain => start_workflow(
            workflow_id,
            target.start.as_ref().filter(|_| execution.is_none()),
            target,
        ),
        _ => for_other_work(action, target),
    }
}

/// The flag of `activity set`, and its value. An action that names no option moves the activity.
fn option(action: &Action) -> (String, &str) {
    let (name, blank) = match action.option.as_str() {
        "" | "task_queue" => ("task_queue", "QUEUE"),
        name @ "retry_maximum_attempts" => (name, "COUNT"),
        timeout => (timeout, "DURATION"),
    };
    (format!("--{}", name.replace('_', "-")), given(&action.value).unwrap_or(blank))
}

fn start_workflow(id: &str, start: Option<&Start>, target: &Target) -> Option<String> {
    let Some(start) = start else {
        return own(
            "workflow start",
            &["TYPE"],
            &[("--task-queue", "QUEUE"), ("--id", id)],
            target,
        );
    };
    let mut flags = vec![("--task-queue", start.task_queue.as_str()), ("--id", id)];
    flags.extend(start.input.iter().map(|input| ("--input", input.as_str())));
    flags.extend(start.has_timed_out.then_some(("--execution-timeout", "DURATION")));
    let verb = if start.replaces { "workflow start --replace" } else { "workflow start" };
    own(verb, &[&start.workflow_type], &flags, target)
}

fn start_activity(target: &Target) -> Option<String> {
    let flags = [
        ("--task-queue", "QUEUE"),
        ("--id", &target.activity_id),
        ("--start-to-close-timeout", "DURATION"),
        ("--input", "JSON"),
    ];
    own("activity start", &["TYPE"], &flags, target)
}

/// The command for an action on jobs, functions or schedules.
fn for_other_work(action: &Action, target: &Target) -> Option<String> {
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
        ActionKind::RetryFailedJobs => own(
            "job retry --exact",
            &[queue],
            &[("--error", name), ("--after", &action.value)],
            target,
        ),
        ActionKind::SetJobTimeout => own("job set", &[queue], &[("--timeout", "DURATION")], target),
        ActionKind::ExpectEvent => own("event expect", &[name], &[], target),
        ActionKind::ContinueFunctionRun => {
            own("function replay --from-failed-step", &[&run], &[], target)
        }
        ActionKind::ResumeFunction => {
            own("function resume", &[&named_or(&target.function_id)], &[], target)
        }
        ActionKind::RerunFunction => own("function replay", &[&run], &[], target),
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
    match arguments.iter().any(|argument| argument.starts_with('-')) {
        true => line.flags(flags).on(target).words(&["--"]).words(arguments).0,
        false => line.words(arguments).flags(flags).on(target).0,
    }
}

/// The TLS flags that a suggested command needs. Keys are never printed.
pub(super) fn tls_flags(remote: &Remote) -> Vec<String> {
    let security = &remote.security;
    if !remote.uses_tls() {
        // A key may switch TLS on, unless the user has said otherwise.
        let is_needed = security.tls.is_some() && security.api_key().is_some();
        return is_needed.then(|| "--tls=false".to_owned()).into_iter().collect();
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
    /// Flags with their values. Those without a value are left out.
    fn flags<'v>(self, flags: impl IntoIterator<Item = (&'v str, &'v str)>) -> Self {
        let given = flags.into_iter().filter(|(_, value)| !value.is_empty());
        given.fold(self, |line, (flag, value)| match quoted(value) {
            // After a space, the value would look like a flag.
            Some(word) if value.starts_with('-') => {
                Self(line.0.map(|line| format!("{line} {flag}={word}")))
            }
            Some(word) => Self(line.0.map(|line| format!("{line} {flag} {word}"))),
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
}

/// A word as shells read it.
pub(super) fn quoted(word: &str) -> Option<String> {
    if word.contains(is_unprintable) { None } else { platform::terminal::quoted(word) }
}

/// The command that starts a script, or else its name.
pub(super) fn invocation(script: &str) -> String {
    let command =
        platform::terminal::invocation(script).filter(|_| !script.contains(is_unprintable));
    command.unwrap_or_else(|| super::page::printable(script))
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
        let short = "steadfast activity retry 5 --workflow-id 'order 1'";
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

    #[test]
    fn the_parser_accepts_the_command_for_each_action() {
        let options = [
            "",
            "task_queue",
            "retry_maximum_attempts",
            "heartbeat_timeout",
            "start_to_close_timeout",
            "schedule_to_close_timeout",
        ];
        let kinds = Vec::from_iter((1..).map_while(|number| ActionKind::try_from(number).ok()));
        for id in ["a", "-a"] {
            let [workflow_id, schedule_id, job_queue, job_id] = [id; 4].map(str::to_owned);
            let target =
                Target { workflow_id, schedule_id, job_queue, job_id, ..Target::default() };
            for (kind, option) in kinds.iter().flat_map(|kind| options.map(|it| (*kind, it))) {
                let advised = Action { option: option.to_owned(), ..action(kind, id) };
                let line = command(&advised, &target).unwrap();
                let line =
                    line.replace("DURATION", "1h").replace("COUNT", "3").replace("EVENT", "4");
                let read = crate::config::CommandLine::read(line.split(' ').map(Into::into));
                assert!(line.starts_with("steadfast ") && read.is_ok(), "{line}: {read:?}");
            }
        }
    }

    /// With another timeout, the command would end an activity that only needs more time between its heartbeats.
    #[test]
    fn a_timeout_is_changed_by_its_own_name() {
        let target = Target { workflow_id: "order-1".to_owned(), ..Target::default() };
        let change = Action {
            option: "heartbeat_timeout".to_owned(),
            ..action(ActionKind::ChangeActivityOptions, "5")
        };
        let expected = "steadfast activity set 5 --workflow-id order-1 \
                        --heartbeat-timeout DURATION";
        assert_eq!(command(&change, &target).as_deref(), Some(expected));
    }

    #[test]
    fn jobs_and_functions_get_commands() {
        let target =
            Target { job_queue: "mail".to_owned(), job_id: "7".to_owned(), ..Target::default() };
        for (kind, name, expected) in [
            (ActionKind::RetryJob, "", "job retry mail 7"),
            (ActionKind::PromoteJob, "", "job promote mail 7"),
            (ActionKind::ResumeJobQueue, "", "job resume mail"),
            (
                ActionKind::RetryFailedJobs,
                "no user #",
                "job retry --exact mail --error 'no user #'",
            ),
            (ActionKind::RetryFailedJobs, "-ERR", "job retry --exact mail --error=-ERR"),
            (ActionKind::ResumeFunction, "--all", "function resume -- --all"),
            (ActionKind::RerunFunction, "01K", "function replay 01K"),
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
        let expected = r"steadfast workflow signal ''\''; rm x' go --input JSON";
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
        let expected = "steadfast activity retry 5 --workflow-id nightly-7";
        assert_eq!(command(&retry, &target).as_deref(), Some(expected));
        let trigger = command(&action(ActionKind::TriggerSchedule, ""), &target);
        assert_eq!(trigger.as_deref(), Some("steadfast schedule run nightly --kind schedule"));
    }
}
