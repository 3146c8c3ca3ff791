//! Reading a state in two halves: the shard looks at it now, and answers the reader once what it saw is durable.

use engine::execution::Execution;
use store::ExecutionKey;
use tokio::sync::oneshot;

use super::CallError;
use super::answer::{Answer, AnswerTo};
use super::cell::{Cell, Look};

/// A [`Look`] made of a function.
pub(super) struct Reader<T, F> {
    look: Option<F>,
    seen: Option<T>,
    answer: AnswerTo<T>,
}

impl<T, F> Reader<T, F>
where
    T: Send + 'static,
    F: FnOnce(&Cell) -> T + Send + 'static,
{
    /// The request, and where its answer arrives.
    pub(super) fn of(look: F) -> (Box<dyn Look>, oneshot::Receiver<Result<T, CallError>>) {
        let (answer, receiver) = oneshot::channel();
        (Box::new(Self { look: Some(look), seen: None, answer }), receiver)
    }
}

impl<T: Send, F: FnOnce(&Cell) -> T + Send> Look for Reader<T, F> {
    fn look(&mut self, cell: &Cell) {
        if let Some(look) = self.look.take() {
            self.seen = Some(look(cell));
        }
    }

    fn is_abandoned(&self) -> bool {
        self.answer.is_closed()
    }
}

impl<T: Send, F: Send> Answer for Reader<T, F> {
    fn send(self: Box<Self>, outcome: Result<(), CallError>) {
        let seen = self.seen;
        let answer = outcome.and_then(|()| {
            seen.ok_or_else(|| CallError::Unavailable("the execution was not read".to_owned()))
        });
        // The caller may have disconnected.
        let _ = self.answer.send(answer);
    }
}

/// What has come of a look at a cell.
pub(super) enum Seen<T, F> {
    Whole(T),
    /// The look is still to be taken, at the fold of this journal.
    Stub(Journal, F),
}

/// A journal up to a record.
pub(super) struct Journal {
    pub(super) key: ExecutionKey,
    pub(super) last: u64,
}

impl Journal {
    pub(super) fn of(cell: &Cell) -> Self {
        Self { key: cell.key.clone(), last: cell.state.seq() }
    }
}

/// Keeps a look away from stubs. The caller takes it then (`cold.rs`).
pub(super) fn unless_stub<T, F>(look: F) -> impl FnOnce(&Cell) -> Seen<T, F>
where
    F: FnOnce(&Execution) -> T,
{
    move |cell| match cell.state.is_stub() {
        true => Seen::Stub(Journal::of(cell), look),
        false => Seen::Whole(look(&cell.state)),
    }
}
