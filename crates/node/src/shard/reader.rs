//! Reading a state in two halves: the shard looks at it now, and answers the reader once what it saw is durable.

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
