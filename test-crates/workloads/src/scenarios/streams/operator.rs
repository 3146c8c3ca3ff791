//! Work that writes with its attempt as the epoch, and an operator who makes it run again. Each execution has another answer.

use std::collections::BTreeMap;

use proto::steadfast::api::v1::stream_refusal::Reason;
use proto::steadfast::api::v1::{
    AppendStreamRequest, ReadStreamRequest, StreamEntry, StreamMessage, StreamProducer,
};

use super::owner::{Kind, Owner};
use super::{Stream, reason_of};
use crate::scenarios::NAMESPACE;

/// Higher than any attempt.
const OWN_EPOCHS: u64 = 1_000;

/// One execution of the work.
struct Writer {
    id: String,
    epoch: u64,
    words: Vec<String>,
}

struct Scenario<'s> {
    stream: &'s Stream,
    is_local: bool,
    /// Whether a producer's id has its run and its activity.
    names_run: bool,
    /// An append has had no answer, so it may arrive at any time. No server can tell it from the next append of an execution with
    /// the same epoch, so the later executions take epochs of their own.
    has_stray_append: bool,
    answers: Vec<Vec<String>>,
    /// The last execution, if it has written all while it had its task.
    last: Option<Writer>,
}

/// Returns the entries of the stream after its end.
pub(super) async fn play(stream: &Stream, owner: &mut Owner<'_>) -> Option<Vec<StreamEntry>> {
    let (caller, is_workflow) = (&stream.caller, matches!(owner.kind, Kind::Workflow));
    stream.create().await?;
    let mut scenario = Scenario {
        stream,
        is_local: is_workflow && caller.percent(30),
        names_run: is_workflow && caller.percent(60),
        has_stray_append: false,
        answers: Vec::new(),
        last: None,
    };
    let reset_after = (is_workflow && !scenario.is_local).then(|| caller.below(4));
    // Later attempts of a workflow task come after long backoffs.
    let executions = if scenario.is_local { 2 } else { 2 + caller.below(3) };
    for number in 0..executions {
        scenario.execute(owner, number).await?;
        if reset_after == Some(number) {
            owner.reset_workflow().await?;
        }
    }
    owner.end().await?;
    let entries = stream.follow().await?;
    let (marked, standing) = texts(&entries);
    for text in marked.iter().chain(&standing) {
        let is_of_one = scenario.answers.iter().any(|answer| answer.starts_with(text));
        caller.check(is_of_one, &stream.mark, format_args!("it mixes executions: {text:?}"));
    }
    Some(entries)
}

impl Scenario<'_> {
    async fn execute(&mut self, owner: &mut Owner<'_>, number: u64) -> Option<()> {
        let Stream { caller, mark, .. } = self.stream;
        let task = owner.take(self.is_local).await?;
        let mut words = Vec::from_iter((0..2 + caller.below(3)).map(|at| format!("{number}.{at}")));
        if caller.percent(60) {
            words[0] = String::from("Well");
        }
        self.answers.push(words.clone());
        let writer = Writer {
            id: if self.names_run { format!("{}/{mark}", task.run_id) } else { "model".into() },
            epoch: if self.has_stray_append { OWN_EPOCHS + number } else { task.attempt },
            words,
        };
        let (has_written, before) = (self.write(&writer).await, self.last.take());
        if let Some(zombie) = &before
            && has_written
            && zombie.words.len() != writer.words.len()
        {
            let is_taken = self.append(zombie, zombie.words.len(), "late").await;
            caller.check(!is_taken, mark, "an execution appends after the next one");
        }
        let (_, shown) = texts(&self.entries().await?);
        if !owner.fail(task).await? {
            return Some(());
        }
        if has_written {
            let is_right = shown == std::slice::from_ref(&writer.words);
            caller.check(is_right, mark, format_args!("it shows {shown:?} for {:?}", writer.words));
            caller.count("executions that a stream shows alone");
            self.last = Some(writer);
        } else {
            let is_in_doubt = self.has_stray_append || before.is_none();
            caller.check(is_in_doubt, mark, "it refuses the current execution");
        }
        Some(())
    }

    /// Returns whether the stream has taken all.
    async fn write(&mut self, writer: &Writer) -> bool {
        let caller = &self.stream.caller;
        for (sequence, word) in writer.words.iter().enumerate() {
            for _ in 0..caller.one_of(&[1, 1, 1, 2]) {
                if !self.append(writer, sequence, word).await {
                    return false;
                }
            }
            caller.sleep(caller.one_of(&[1, 20, 200])).await;
        }
        true
    }

    async fn append(&mut self, writer: &Writer, sequence: usize, word: &str) -> bool {
        let Stream { caller, mark, .. } = self.stream;
        let (id, attempt, sequence) = (writer.id.clone(), writer.epoch, Some(sequence as u64));
        let request = AppendStreamRequest {
            messages: vec![StreamMessage { data: word.to_owned().into(), ..Default::default() }],
            producer: Some(StreamProducer { id, attempt, sequence, ..Default::default() }),
            ..self.stream.append()
        };
        caller.count("appends");
        let (answer, is_repeat) = caller.call_until_answered(mark, &request).await;
        self.has_stray_append |= is_repeat;
        // The stream is open, so only another execution can be in the way.
        if let Err(status) = &answer
            && !matches!(reason_of(status), Some(Reason::Fenced | Reason::SequenceGap))
        {
            caller.refused::<AppendStreamRequest, ()>(mark, status);
        }
        answer.is_ok()
    }

    async fn entries(&self) -> Option<Vec<StreamEntry>> {
        let Stream { caller, mark, address, .. } = self.stream;
        let (namespace, stream) = (NAMESPACE.to_owned(), Some(address.clone()));
        let request = ReadStreamRequest { namespace, stream, ..Default::default() };
        Some(caller.must(mark, &request).await?.entries)
    }
}

/// The words of each producer from one mark to the next: those that a reader has dropped, and those that it still shows.
fn texts(entries: &[StreamEntry]) -> (Vec<Vec<String>>, Vec<Vec<String>>) {
    let (mut marked, mut standing) = (Vec::new(), BTreeMap::<_, Vec<String>>::new());
    for StreamEntry { producer, message, .. } in entries {
        let id = producer.as_ref().map(|producer| &producer.id);
        match message.as_ref().map(|message| String::from_utf8_lossy(&message.data)) {
            Some(word) => standing.entry(id).or_default().push(word.into_owned()),
            None => marked.extend(standing.remove(&id)),
        }
    }
    (marked, standing.into_values().collect())
}
