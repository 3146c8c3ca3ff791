//! The worker's answers to updates. It accepts and completes an update in the same workflow task.

use client::{payload, update};
use prost::Message as _;
use proto::temporal::api::command::v1::Command;
use proto::temporal::api::protocol::v1::Message;
use proto::temporal::api::update::v1::Request;

use crate::error::Error;
use crate::script::Plan;

/// The answers to the updates of one workflow task.
#[derive(Debug, Default)]
pub(crate) struct Answers {
    /// The numbers of the updates, in their order.
    pub(crate) numbers: Vec<u64>,
    pub(crate) messages: Vec<Message>,
    /// These place the messages among the other commands.
    pub(crate) commands: Vec<Command>,
}

/// The result of the update with this number.
pub(crate) fn result(plan: &Plan, number: u64) -> String {
    format!("{}/{number}", plan.echo)
}

/// Accepts and completes each update among the messages. The error describes the first invalid message.
pub(crate) fn answer(plan: &Plan, messages: &[Message]) -> Result<Answers, Error> {
    let mut answers = Answers::default();
    for message in messages {
        let body = message.body.clone().unwrap_or_default();
        let request = Request::decode(&body.value[..])
            .map_err(|source| Error::NoUpdate { id: message.id.clone(), source })?;
        let input = request.input.as_ref().and_then(|input| input.args.as_ref());
        let number = payload::to_json(input).ok_or_else(|| Error::UpdateWithoutNumber {
            id: message.protocol_instance_id.clone(),
        })?;
        answers.numbers.push(number);
        let result = payload::of_json(&result(plan, number));
        for message in
            [update::accept(message), update::complete(&message.protocol_instance_id, result)]
        {
            answers.commands.push(update::place(&message));
            answers.messages.push(message);
        }
    }
    Ok(answers)
}

#[cfg(test)]
mod tests {
    use client::update::TYPE_PREFIX;
    use proto::temporal::api::protocol::v1::message::SequencingId;
    use proto::temporal::api::update::v1::{Input, Response, outcome};

    use super::*;
    use crate::script::Script;

    fn plan() -> Plan {
        Plan { script: Script::Updates { updates: 1 }, echo: String::from("e") }
    }

    fn message(number: u64) -> Message {
        let request = Request {
            input: Some(Input { args: Some(payload::of_json(&number)), ..Default::default() }),
            ..Default::default()
        };
        Message {
            id: String::from("m"),
            protocol_instance_id: String::from("u"),
            body: Some(proto::Any {
                type_url: format!("{TYPE_PREFIX}Request"),
                value: request.encode_to_vec(),
            }),
            sequencing_id: Some(SequencingId::EventId(7)),
        }
    }

    #[test]
    fn an_update_is_accepted_and_completed_in_one_task() {
        let answers = answer(&plan(), &[message(3)]).expect("an update");
        assert_eq!(answers.numbers, [3]);
        let ids: Vec<_> = answers.messages.iter().map(|m| m.id.as_str()).collect();
        assert_eq!(ids, ["u/accept", "u/complete"]);
        assert_eq!(answers.commands.len(), 2);
        let body = answers.messages[1].body.clone().expect("a body");
        let response = Response::decode(&body.value[..]).expect("a response");
        let Some(outcome::Value::Success(value)) = response.outcome.and_then(|o| o.value) else {
            panic!("no success");
        };
        assert_eq!(payload::to_json::<String>(Some(&value)).as_deref(), Some("e/3"));
    }

    #[test]
    fn a_message_that_is_not_an_update_is_an_error() {
        let mut message = message(3);
        message.body = Some(proto::Any { type_url: String::new(), value: vec![0xff] });
        assert!(answer(&plan(), &[message]).is_err());
    }
}
