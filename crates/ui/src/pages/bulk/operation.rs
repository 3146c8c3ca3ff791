//! What actions do with many executions: in words, and as batch operations of the API.

use crate::kit::component::form::Typed;
use proto::temporal::api::batch::v1 as batch;
use proto::temporal::api::common::v1::{Payloads, ResetOptions, reset_options};
use proto::temporal::api::enums::v1::ResetReapplyType;
use proto::temporal::api::workflowservice::v1::start_batch_operation_request::Operation;

use super::selection::{ACTIVITIES, Selection, WORKFLOWS};
use crate::pages::action::Action;

/// Whether it exists for workflows or for standalone activities.
pub(super) fn is_for(action: Action, about: &str) -> bool {
    match action {
        Action::StartAgain => false,
        Action::Cancel | Action::Terminate | Action::Delete => true,
        _ => about == WORKFLOWS,
    }
}

/// Closed executions cannot be changed this way.
pub(super) fn is_for_open(action: Action) -> bool {
    !matches!(action, Action::Reset | Action::Delete)
}

/// What happens, with the part that matters most first.
pub(super) fn effect(action: Action, about: &str) -> (&'static str, &'static str) {
    match action {
        Action::Retry => (
            "",
            "Activities that wait for their next attempt are retried immediately, and their attempts count from 1 \
             again. Nothing else changes.",
        ),
        Action::Signal => {
            ("", "Each workflow gets the same signal. What it does then is up to its code.")
        }
        Action::Pause => (
            "",
            "Their code does not continue until they are resumed. Activities that run now are not stopped, and \
             timeouts continue.",
        ),
        Action::Unpause => (
            "",
            "Their code continues where it was. Workflows that are not paused stay as they are.",
        ),
        Action::Cancel if about == ACTIVITIES => (
            "",
            "An activity that waits ends at once. One that runs learns of it with its next heartbeat.",
        ),
        Action::StartAgain => ("", ""),
        Action::Cancel => ("", "Their code is asked to stop, and can clean up before it does."),
        Action::Reset => (
            "What came after is repeated.",
            " Each workflow gets a new run that begins with a copy of its history. The current run ends. What \
             activities have done outside is not undone.",
        ),
        Action::Terminate if about == ACTIVITIES => (
            "They stop immediately.",
            " A worker that is busy with one is not told. This cannot be undone.",
        ),
        Action::Terminate => {
            ("They stop immediately and cannot clean up.", " This cannot be undone.")
        }
        Action::Delete => (
            "Their history is deleted, too.",
            " Those that still run are terminated first. This cannot be undone.",
        ),
    }
}

/// The part of a batch operation that says what to do. `None` if the API has none for this action.
pub(super) fn operation(
    action: Action,
    selection: &Selection,
    typed: &mut Typed,
    input: Option<Payloads>,
    identity: String,
) -> Option<Operation> {
    let reason = typed.get("reason").to_owned();
    let about_activities = selection.about == ACTIVITIES;
    Some(match action {
        Action::Pause | Action::Unpause | Action::StartAgain => return None,
        Action::Retry => {
            use batch::batch_operation_reset_activities::Activity;
            let activity = match typed.get("activity") {
                "" => Activity::MatchAll(true),
                kind => Activity::Type(kind.to_owned()),
            };
            Operation::ResetActivitiesOperation(batch::BatchOperationResetActivities {
                identity,
                activity: Some(activity),
                reset_attempts: true,
                keep_paused: true,
                ..Default::default()
            })
        }
        Action::Signal => {
            let signal = typed.needed("signal", "A signal needs a name.");
            Operation::SignalOperation(batch::BatchOperationSignal {
                signal,
                input,
                identity,
                header: None,
            })
        }
        Action::Cancel if about_activities => {
            Operation::CancelActivitiesOperation(batch::BatchOperationCancelActivities {
                identity,
                reason,
            })
        }
        Action::Cancel => {
            Operation::CancellationOperation(batch::BatchOperationCancellation { identity })
        }
        Action::Reset => {
            let target = match typed.get("target") {
                "first" => reset_options::Target::FirstWorkflowTask(()),
                _ => reset_options::Target::LastWorkflowTask(()),
            };
            let options = ResetOptions {
                target: Some(target),
                reset_reapply_type: ResetReapplyType::AllEligible.into(),
                ..Default::default()
            };
            Operation::ResetOperation(batch::BatchOperationReset {
                identity,
                options: Some(options),
                ..Default::default()
            })
        }
        Action::Terminate if about_activities => {
            Operation::TerminateActivitiesOperation(batch::BatchOperationTerminateActivities {
                identity,
                reason,
            })
        }
        Action::Terminate => Operation::TerminationOperation(batch::BatchOperationTermination {
            identity,
            details: None,
        }),
        Action::Delete if about_activities => {
            Operation::DeleteActivitiesOperation(batch::BatchOperationDeleteActivities {})
        }
        Action::Delete => Operation::DeletionOperation(batch::BatchOperationDeletion { identity }),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kit::component::payload;

    #[test]
    fn what_was_typed_is_sent_as_it_is() {
        let mut typed = Typed::new([("signal", "pay".to_owned())]);
        let input = Payloads { payloads: vec![payload::json("{\"id\": 9007199254740993}")] };
        let sent = operation(
            Action::Signal,
            &Selection::read(&typed),
            &mut typed,
            Some(input),
            String::new(),
        );
        let Some(Operation::SignalOperation(signal)) = sent else { panic!("{sent:?}") };
        let payloads = signal.input.map(|input| input.payloads).unwrap_or_default();
        assert_eq!(payloads[0].data, "{\"id\": 9007199254740993}");
        assert!(typed.is_fine());
    }

    #[test]
    fn a_wrong_field_is_named() {
        let mut typed = Typed::default();
        operation(Action::Signal, &Selection::read(&typed), &mut typed, None, String::new());
        assert!(typed.text("signal", "", "").into_string().contains("signal-error"));
    }

    #[test]
    fn jobs_have_fewer_actions() {
        let count = |about| Action::ALL.iter().filter(|action| is_for(**action, about)).count();
        assert_eq!((count(WORKFLOWS), count(ACTIVITIES)), (8, 3));
    }
}
