//! What a worker's reply to a probe means.

use prost::{Message as _, Name as _};
use proto::temporal::api::command::v1::{Command, command};
use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::enums::v1::{CommandType, QueryResultType, WorkflowTaskFailedCause};
use proto::temporal::api::failure::v1::Failure;
use sdk_failures::{failure, said};

use crate::probe::Form;
use crate::sentinel::REPLAY;
use crate::step::Step;
use crate::{api, sentinel};

pub(crate) enum Reply {
    Completed(Vec<Command>),
    Failed(Box<api::RespondWorkflowTaskFailedRequest>),
    Query(Box<api::RespondQueryTaskCompletedRequest>),
}

/// `None` unless the worker has answered a query.
pub(crate) fn query_result(reply: Reply) -> Option<Payload> {
    let Reply::Query(request) = reply else { return None };
    let is_answered = request.completed_type() == QueryResultType::Answered;
    request.query_result.filter(|_| is_answered)?.payloads.pop()
}

fn id_of(command: &Command) -> Option<String> {
    match command.attributes.as_ref()? {
        command::Attributes::ScheduleActivityTaskCommandAttributes(it) => {
            Some(it.activity_id.clone())
        }
        command::Attributes::StartTimerCommandAttributes(it) => Some(it.timer_id.clone()),
        _ => None,
    }
}

#[derive(Debug, Default)]
pub(crate) struct Answer {
    /// The commands that the code issues beyond the history. `None` if the reply does not tell.
    pub(crate) next: Option<Vec<Step>>,
    /// The id of the first of them, if the reply has that command, and it is an activity or a timer.
    pub(crate) next_id: Option<String>,
    pub(crate) fault: Option<Fault>,
    /// Where the code waits.
    pub(crate) trace: String,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Fault {
    pub(crate) failure: Failure,
    pub(crate) is_mismatch: bool,
    /// Otherwise only the workflow task fails, and the run stops.
    pub(crate) fails_run: bool,
}

impl Fault {
    fn new(failure: Failure, cause: WorkflowTaskFailedCause, fails_run: bool) -> Self {
        let is_mismatch = cause == WorkflowTaskFailedCause::NonDeterministicError
            || failure::chain(&failure).any(|link| said::is_mismatch(&link.message));
        Self { failure, is_mismatch, fails_run }
    }

    fn for_extra(&self, command: &str) -> Self {
        let message =
            format!("[TMPRL1100] nondeterministic workflow: extra replay command for {command}");
        let failure =
            Failure { message, source: self.failure.source.clone(), ..Failure::default() };
        Self { failure, ..*self }
    }

    pub(crate) fn says(&self, test: impl Fn(&str) -> bool) -> bool {
        failure::chain(&self.failure).any(|link| test(&link.message))
    }

    /// Whether the worker's failure converter has encrypted the message.
    pub(crate) fn is_encoded(&self) -> bool {
        self.failure.encoded_attributes.is_some()
    }

    /// A text that faults with the same reason have in common.
    pub(crate) fn group(&self) -> String {
        let group = failure::group_of_code(&self.failure);
        if self.is_mismatch { text::without_numbers(&group) } else { group }
    }
}

impl Answer {
    pub(crate) fn of(reply: Reply, form: Form) -> Self {
        let answer = match reply {
            Reply::Completed(commands) => Self::of_commands(commands),
            Reply::Failed(request) => Self::of_failure(request.cause(), request.failure),
            Reply::Query(request) => Self::of_query(*request, form),
        };
        answer.without_sentinel(form).unwrap_or(answer)
    }

    fn of_commands(commands: Vec<Command>) -> Self {
        let failure = commands.iter().find_map(|command| match &command.attributes {
            Some(command::Attributes::FailWorkflowExecutionCommandAttributes(it)) => {
                Some(it.failure.clone().unwrap_or_default())
            }
            _ => None,
        });
        Self {
            fault: failure.map(|it| Fault::new(it, WorkflowTaskFailedCause::Unspecified, true)),
            next_id: commands.first().and_then(id_of),
            next: Some(commands.into_iter().map(Step::of_command).collect()),
            ..Self::default()
        }
    }

    fn of_failure(cause: WorkflowTaskFailedCause, failure: Option<Failure>) -> Self {
        Self {
            fault: Some(Fault::new(failure.unwrap_or_default(), cause, false)),
            ..Self::default()
        }
    }

    fn of_query(request: api::RespondQueryTaskCompletedRequest, form: Form) -> Self {
        if request.completed_type() != QueryResultType::Answered {
            // A worker looks for the handler only after the history has fitted.
            let message = &request.error_message;
            if message.contains(REPLAY) || message.contains(sdk_failures::TRACE_QUERY) {
                return Self::default();
            }
            let plain = Failure { message: message.clone(), ..Failure::default() };
            let failure = request.failure.clone().filter(|it| it.encoded_attributes.is_none());
            return Self::of_failure(request.cause(), failure.or(Some(plain)));
        }
        let payload = request.query_result.unwrap_or_default().payloads.pop().unwrap_or_default();
        if form != Form::ReplayQuery {
            let trace = serde_json::from_slice(&payload.data).unwrap_or_default();
            return Self { trace, ..Self::default() };
        }
        let failed = api::RespondWorkflowTaskFailedRequest::full_name();
        if payload.metadata.get("messageType").is_some_and(|name| *name == failed) {
            let request =
                api::RespondWorkflowTaskFailedRequest::decode(payload.data).unwrap_or_default();
            return Self::of_failure(request.cause(), request.failure);
        }
        match api::RespondWorkflowTaskCompletedRequest::decode(payload.data) {
            Ok(request) => Self::of_commands(request.commands),
            Err(cause) => {
                let message = format!("the worker's reply cannot be read: {cause}");
                let failure = Failure { message, ..Failure::default() };
                Self::of_failure(WorkflowTaskFailedCause::Unspecified, Some(failure))
            }
        }
    }

    /// The answer that the worker would have given without the sentinel. `None` if it has not got that far.
    fn without_sentinel(&self, form: Form) -> Option<Self> {
        let fault = self.fault.as_ref()?;
        let link =
            failure::chain(&fault.failure).find(|link| sentinel::is_named_in(&link.message))?;
        let (step, fault) = match form {
            Form::CoreSentinel => {
                let step = sentinel::step_in_core(&link.message);
                let fails =
                    step.as_ref().is_some_and(|it| it.kind == CommandType::FailWorkflowExecution);
                (step, fails.then(|| Fault { fails_run: true, ..Fault::default() }))
            }
            // A real task of Go also fails for a command that the history lacks.
            Form::GoSentinel => sentinel::command_in_go(&link.message)
                .map(|command| (sentinel::step_in_go(command), fault.for_extra(command)))
                .unzip(),
            _ => return None,
        };
        Some(Self { next: Some(Vec::from_iter(step)), fault, ..Self::default() })
    }

    /// The first step that the history lacks.
    pub(crate) fn first_step(&self) -> Option<&Step> {
        self.next.as_ref()?.iter().find(|step| !step.is_bookkeeping())
    }
}
