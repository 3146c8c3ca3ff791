//! A stream in a world, and the words of its stories.

mod fuzz;
mod reruns;
mod script;
mod stories;

use bytes::Bytes;
use proto::steadfast::api::v1 as own;
use uuid::Uuid;

use super::{Address, Create, Input, Owner, Page, Start, State, View, Work, create};
use crate::machine::Reply;
use crate::tests::world::{Tested, World};
use crate::values::limits::Limits;
use crate::values::rejection::Rejection;

impl Tested for State {
    fn deadline() -> Input {
        Input::Deadline
    }

    fn check(&self, _: &World<Self>, loaded: &Self) {
        assert!(loaded.outline.read_time >= self.outline.read_time, "a restart shortens its life");
    }
}

fn address(wire: own::StreamAddress) -> Address {
    let wire = own::StreamAddress { name: "s".to_owned(), ..wire };
    Address::checked(Some(&wire), &Limits::default()).unwrap()
}

fn named(request: own::CreateStreamRequest) -> Create {
    Create { address: address(own::StreamAddress::default()), owner: None, request }
}

fn id(number: u128) -> Bytes {
    Bytes::copy_from_slice(Uuid::from_u128(number).as_bytes())
}

fn of_workflow() -> Create {
    let address = address(own::StreamAddress { workflow_id: "w".into(), ..Default::default() });
    let owner = Owner { incarnation: id(1), run_id: id(1), ..Owner::default() };
    Create { address, owner: Some(owner), request: own::CreateStreamRequest::default() }
}

fn of_job(number: u128, removes_itself: bool) -> Create {
    let wire =
        own::StreamAddress { job_queue: "q".into(), job_id: "j".into(), ..Default::default() };
    let owner = Owner { incarnation: id(number), removes_itself, ..Owner::default() };
    Create { address: address(wire), owner: Some(owner), request: Default::default() }
}

fn messages(words: &str) -> Vec<own::StreamMessage> {
    let message =
        |word: &str| own::StreamMessage { data: word.to_owned().into(), ..Default::default() };
    words.split_whitespace().map(message).collect()
}

fn plain(words: &str) -> own::AppendStreamRequest {
    own::AppendStreamRequest { messages: messages(words), ..Default::default() }
}

fn by((id, attempt, sequence): (&str, u64, u64), words: &str) -> own::AppendStreamRequest {
    let (id, sequence) = (id.to_owned(), Some(sequence));
    let producer = own::StreamProducer { id, attempt, sequence, ..Default::default() };
    own::AppendStreamRequest { producer: Some(producer), ..plain(words) }
}

fn reason(rejection: &Rejection) -> String {
    match rejection {
        Rejection::Stream { refusal, .. } => format!("{:?}", refusal.reason()),
        _ => "Invalid".to_owned(),
    }
}

/// A message as its text, and a mark as `!` with its producer and attempt.
fn word(entry: &own::StreamEntry) -> String {
    match (&entry.message, &entry.producer) {
        (Some(message), _) => String::from_utf8_lossy(&message.data).into_owned(),
        (None, Some(producer)) => format!("!{}{}", producer.id, producer.attempt),
        (None, None) => panic!("a mark without a producer"),
    }
}

impl World<State> {
    fn with(first: Create) -> Self {
        let mut world = Self::default();
        assert_eq!(world.create(first), "created");
        world
    }

    fn create(&mut self, request: Create) -> String {
        match self.start(create, request) {
            (Some(run), _) => if run.started { "created" } else { "exists" }.to_owned(),
            (None, outcome) => reason(&outcome.reply.unwrap().unwrap_err()),
        }
    }

    fn answer(
        &mut self,
        request: own::AppendStreamRequest,
    ) -> Result<own::AppendStreamResponse, String> {
        self.answer_during(Work::default(), request)
    }

    fn answer_during(
        &mut self,
        work: Work,
        request: own::AppendStreamRequest,
    ) -> Result<own::AppendStreamResponse, String> {
        match self.step(Input::Append(Box::new(request), Box::new(work))).reply.unwrap() {
            Ok(Reply::Appended(answer)) => Ok(*answer),
            Ok(other) => panic!("{other:?}"),
            Err(rejection) => Err(reason(&rejection)),
        }
    }

    fn append(&mut self, request: own::AppendStreamRequest) -> String {
        self.append_during(Work::default(), request)
    }

    fn append_during(&mut self, work: Work, request: own::AppendStreamRequest) -> String {
        let word =
            |it: own::AppendStreamResponse| if it.repeated { "repeat" } else { "ok" }.to_owned();
        self.answer_during(work, request).map_or_else(|reason| reason, word)
    }

    fn view(&self) -> Option<View> {
        self.state.as_ref()?.view(u64::MAX)
    }

    /// Reads a page from the journal alone, and from the tail if that reaches. Both must be the same.
    fn page(&self, offset: &str, entries_max: u32) -> Result<own::ReadStreamResponse, Rejection> {
        let start = Start::parse(offset)?;
        let view = self.state.as_ref().unwrap().view(start.seq()).unwrap();
        let from = view.position(start)?;
        let request = own::ReadStreamRequest { entries_max, ..Default::default() };
        let read = |view| {
            let mut page = Page::new(view, from, &request)?;
            while let Some((seqs, ..)) = page.wanted() {
                let records =
                    seqs.take(3).map(|seq| (seq, self.journal()[seq as usize - 1].clone()));
                page.add(records.collect())?;
            }
            Ok::<_, Rejection>(page.finish())
        };
        let stored = read(View { tail: None, ..view.clone() });
        assert_eq!(read(view), stored);
        stored
    }

    fn text(&self) -> String {
        Vec::from_iter(self.page("-1", 0).unwrap().entries.iter().map(word)).join(" ")
    }

    /// Tells the stream what the server has seen of its owner.
    fn sees(&mut self, owner: Option<Owner>) {
        if let Some(news) = self.view().unwrap().news(owner) {
            self.step(news);
        }
    }

    fn ended(&self) -> Owner {
        Owner { end_time: Some(self.now.time.0), ..self.view().unwrap().owner().unwrap().clone() }
    }
}
