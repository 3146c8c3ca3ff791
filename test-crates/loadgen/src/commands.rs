//! Converts the steps of a script to commands of the API.

use client::{parts, payload};
use proto::temporal::api::command::v1::{Command, RecordMarkerCommandAttributes};

use crate::decide::Step;

/// How long an attempt may run. The worker answers at once, so this only matters if the server records an attempt as
/// started but gives it to no worker. The workflow then has a slow result instead of none.
pub(crate) const ACTIVITY_TIMEOUT_MILLIS: u64 = 20_000;

/// The command for one step. `queue` is the task queue of the activities.
pub(crate) fn command(step: &Step, queue: &str, is_eager: bool) -> Command {
    match step {
        Step::Schedule(number) => {
            let (id, input) = (number.to_string(), payload::of_json(number));
            let mut activity = parts::activity(&id, queue, Some(input), ACTIVITY_TIMEOUT_MILLIS);
            activity.request_eager_execution = is_eager;
            parts::command(activity)
        }
        Step::StartTimer { millis } => parts::start_timer("timer", *millis),
        Step::Complete(result) => parts::complete(Some(payload::of_json(result))),
    }
}

/// A command that only makes the history longer.
pub(crate) fn marker() -> Command {
    let marker_name = String::from("filler");
    parts::command(RecordMarkerCommandAttributes { marker_name, ..Default::default() })
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::command::v1::command::Attributes;
    use proto::temporal::api::enums::v1::CommandType;

    use super::*;

    #[test]
    fn an_activity_carries_its_number_as_id_and_input() {
        let command = command(&Step::Schedule(7), "q", false);
        let Some(Attributes::ScheduleActivityTaskCommandAttributes(a)) = command.attributes else {
            panic!("not an activity: {command:?}");
        };
        assert_eq!(a.activity_id, "7");
        assert_eq!(payload::to_json::<u64>(a.input.as_ref()), Some(7));
        assert_eq!(command.command_type, CommandType::ScheduleActivityTask as i32);
    }
}
