//! Runs that are a schedule's actions, in stories: `start-scheduled`, `stop-action`. There is no schedule: the messages
//! to it are accepted.

use bytes::Bytes;

use super::requests;
use super::script::{Fault, Played, Script};
use crate::machine::{Message, StartScheduled, StopAction, Watcher};
use crate::tests::words::Words;
use crate::workflows::workflow::StartInput;
use crate::workflows::workflow::input::Input;

impl Script {
    /// As `start`, for the action `number=`.
    pub(super) fn start_scheduled(&mut self, words: &mut Words) -> Played {
        let number = words.number("number").unwrap_or(1).unsigned_abs();
        let request = requests::start(words);
        let id = request.workflow_id.clone();
        let action = StartScheduled {
            watcher: Watcher {
                id: "schedule".to_owned(),
                run_id: Bytes::from_static(&[7; 16]),
                number,
                is_backfill: false,
                cancel: None,
                canceled_runs: 0,
            },
            request,
        };
        let input = StartInput::Scheduled(Box::new(action));
        let reply = self.world.start(&id, input).map_err(Fault::Broken)?;
        Ok(self.started(reply))
    }

    /// The schedule wants the chain to end, or with `other`, a chain that no longer exists.
    pub(super) fn stop_action(&mut self, words: &mut Words) -> Played {
        let run = self.target(words)?;
        let chain = self.world.runs[run].state.first_execution_run_id().to_owned();
        let other = words.flag("other");
        let wish = StopAction {
            first_execution_run_id: if other { String::new() } else { chain },
            reason: "overlap".to_owned(),
            identity: "schedule".to_owned(),
            request_id: words.text_or("request", "stop"),
            terminate: words.flag("terminate"),
        };
        self.step(run, Input::Message(Message::StopAction(Box::new(wish))))
    }
}
