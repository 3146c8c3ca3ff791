use proto::temporal::api::common::v1::{Payload, Payloads};
use proto::temporal::api::workflowservice::v1::{
    ResetWorkflowExecutionRequest, StartActivityExecutionRequest, StartWorkflowExecutionRequest,
};

use super::*;
use crate::events::function_run::Sdk;
use crate::events::function_run::{self, StreamPart};
use crate::execution::{JournalSeen, Reset, StartInput, start};
use crate::machine::{ClientRequest, Effect, Message, MessageAnswer};
use crate::tests::world::{START, TestEnv};
use crate::values::formats::functions::{Event, News, Start, news};
use crate::workflows::activity;

/// A run with its journal.
struct Run {
    state: Execution,
    journal: Vec<Bytes>,
    effects: Vec<Effect>,
}

fn now() -> Now {
    Now { time: START, ahead: Default::default(), set_back_to: Timestamp::MIN, seed: 7, task_id: 1 }
}

fn large() -> Option<Payloads> {
    Some(Payloads { payloads: vec![Payload { data: vec![7; 2000].into(), ..Payload::default() }] })
}

impl Run {
    fn of(input: StartInput) -> Self {
        let started = start(None, input, &mut now(), TestEnv::default().env()).unwrap();
        let (state, record, effects) = started.new_run.unwrap().into_parts();
        Self { state, journal: vec![record.encode()], effects }
    }

    fn step(&mut self, input: impl Into<Input>) {
        let done = self.state.handle(input.into(), &mut now(), TestEnv::default().env()).unwrap();
        self.journal.extend(done.record.map(|record| record.encode()));
        self.effects.extend(done.effects);
    }

    fn answer_messages(&mut self) {
        while let Some(effect) = self.effects.pop() {
            if let Effect::Send(sent) = effect {
                self.step(Input::MessageAnswered(sent.seq, MessageAnswer::Taken(())));
            }
        }
    }

    fn encoded_stub(&self) -> Option<Bytes> {
        let (run, records) = (&self.state, &mut self.journal.iter().cloned());
        let (kind, id) = (run.kind().number(), Arc::clone(run.id()));
        Execution::load(kind, id, run.run_id(), None, records).unwrap().stub()
    }

    fn stub(&self) -> Execution {
        let (run, stub) = (&self.state, self.encoded_stub());
        let (kind, id) = (run.kind().number(), Arc::clone(run.id()));
        Execution::load_or_stub(kind, id, run.run_id(), stub, &mut [].into_iter()).unwrap()
    }
}

fn open_workflow() -> Run {
    let request = StartWorkflowExecutionRequest {
        workflow_id: "order".to_owned(),
        request_id: Uuid::from_u128(5).to_string(),
        input: large(),
        ..Default::default()
    };
    Run::of(StartInput::Workflow(workflow::StartInput::Start(Box::new(request))))
}

fn closed_workflow() -> Run {
    let mut run = open_workflow();
    run.step(workflow::Input::Terminate(Box::default()));
    run
}

fn closed_activity() -> Run {
    let request = StartActivityExecutionRequest {
        activity_id: "mail".to_owned(),
        request_id: Uuid::from_u128(5).to_string(),
        input: large(),
        ..Default::default()
    };
    let mut run = Run::of(StartInput::Activity(Box::new(request)));
    run.step(activity::Input::Terminate(ClientRequest::default()));
    run
}

/// It has not told the bus yet.
fn canceled_function_run() -> Run {
    let start = Start {
        run_id: "01ARZ3NDEKTSV4RRFFQ69G5FAV".to_owned(),
        events: vec![Event { json: r#"{"name":"order","data":{}}"#.into(), ..Event::default() }],
        ..Start::default()
    };
    let mut run = Run::of(StartInput::FunctionRun(Box::new(start)));
    run.step(function_run::Input::Cancel("x".repeat(2000)));
    run
}

fn closed_function_run() -> Run {
    let mut run = canceled_function_run();
    run.answer_messages();
    run
}

#[test]
fn a_usual_stub_is_small_and_shows_no_reader_a_state() {
    for run in [closed_workflow(), closed_activity(), closed_function_run()] {
        let (bytes, stub, whole) = (run.encoded_stub().unwrap(), run.stub(), &run.state);
        assert!(is_stub(&bytes) && bytes.len() < 100, "{:?}: {}", whole.kind(), bytes.len());
        assert_eq!(
            (stub.identity(), stub.seq(), stub.close_time(), stub.next_event_id()),
            (whole.identity(), whole.seq(), whole.close_time(), whole.next_event_id())
        );
        assert!(stub.workflow().is_none() && stub.activity().is_none());
        assert!(stub.function_run().is_none() && stub.snapshot().is_none());
        assert_eq!(stub.query_task(false).unwrap_err(), Rejection::NeedsJournal);
        let (kind, id) = (whole.kind().number(), Arc::clone(whole.id()));
        let mistaken = Execution::load(kind, id, whole.run_id(), Some(bytes), &mut [].into_iter());
        assert!(matches!(mistaken, Err(JournalError::Snapshot { .. })));
    }
}

#[test]
fn a_run_with_something_left_to_do_has_no_stub() {
    let mut deleted = closed_workflow();
    deleted.step(Input::Delete);
    for run in [open_workflow(), canceled_function_run(), deleted] {
        assert_eq!(run.encoded_stub(), None);
    }
}

/// Stubs are never written again, so every later version must read this one.
#[test]
fn the_format_of_a_workflow_stub_stays() {
    let parts: [&[u8]; 5] = [
        b"\xff\x0a\x10nnnnnnnnnnnnnnnn",
        b"\x10\x05\x18\x0c\x20\x02",
        b"\x29\x01\0\0\0\0\0\0\0",
        b"\x31\x02\0\0\0\0\0\0\0",
        b"\x3a\x01r",
    ];
    let (stub, none) = (Some(parts.concat().into()), &mut [].into_iter());
    let stub = Execution::load_or_stub(0, "order".into(), Uuid::nil(), stub, none).unwrap();
    assert_eq!((stub.seq(), stub.next_event_id(), stub.close_time()), (5, 12, Some(Timestamp(2))));
    assert!(stub.workflow_or_stub().unwrap().was_opened_by("r"));
}

#[test]
fn the_stub_of_a_function_run_answers_alike_or_asks_for_the_journal() {
    use function_run::Input as To;
    let (run, token) = (closed_function_run(), Uuid::from_u128(3));
    let take = |mut state: Execution, input: &Input| {
        format!("{:?}", state.handle(input.clone(), &mut now(), TestEnv::default().env()))
    };
    let grant = News { kind: Some(news::Kind::Grant(1)) };
    for input in [
        To::Claim("step".to_owned(), token, Sdk::Other).into(),
        To::Unreachable("step".to_owned(), "away".to_owned()).into(),
        To::Checkpoint(token, Vec::new()).into(),
        To::InlineCheckpoint(Vec::new()).into(),
        To::Cancel("again".to_owned()).into(),
        Input::Message(Message::ToFunctionRun(Box::new(grant))),
        Input::MessageAnswered(1, MessageAnswer::Taken(())),
        Input::Deadline,
        Input::Delete,
    ] {
        assert_eq!(take(run.state.clone(), &input), take(run.stub(), &input));
    }
    for input in [To::Annotate(Box::default()), To::Stream(StreamPart::default())] {
        assert_eq!(take(run.stub(), &input.into()), "Err(NeedsJournal)");
    }
}

#[test]
fn a_reset_takes_the_state_of_a_cold_run_from_its_records() {
    let (run, test_env) = (closed_workflow(), TestEnv::default());
    let read = |base: &Execution, count: usize| {
        let request = ResetWorkflowExecutionRequest {
            workflow_task_finish_event_id: 3,
            request_id: "reset".to_owned(),
            ..Default::default()
        };
        let mut reset = Reset::new(Box::new(request), JournalSeen::of(base));
        for record in &run.journal[..count] {
            reset.add(record.clone(), test_env.env().limits).unwrap();
        }
        reset
    };
    let [of_whole, of_stub] = [run.state.clone(), run.stub()].map(|base| {
        let reset = read(&base, run.journal.len());
        format!("{:?}", reset.carry_out(&base, Some(&base), &mut now(), test_env.env()).unwrap())
    });
    assert_eq!(of_whole, of_stub);
    assert!(!read(&run.stub(), 1).knows(&run.stub()));
}
