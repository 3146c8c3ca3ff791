//! Plays the stories of a stream (`testdata/streams/*.txt`).
//!
//! | input | meaning |
//! |---|---|
//! | `create a b type=text/plain ttl=1m request=r closed` | Creates the stream, here with the messages `a` and `b`. |
//! | `… workflow`, `… job=1 removes_itself` | Its owner. Jobs with different numbers have the same id. |
//! | `append a b type=text/plain stream_seq=x close` | Appends messages. |
//! | `… by=p epoch=1 seq=0 request=r` | Their producer. |
//! | `read from=2.1 max=5` | Reads a page. With `earlier`, the offset is one of the story's first stream. |
//! | `owner dispatches attempt=1` | The owner gives its work to a worker, or does so again. |
//! | `owner ends`, `owner reopens`, `owner gone` | What the server sees of the owner. |
//! | `limits appends=2 size=100 append_size=50 producers=2` | Changes the settings. |
//! | `clock +5s` | Time passes, and then the server checks whether the stream has expired. |
//! | `crash`, `delete` | The stream is loaded again, or is deleted. |
//!
//! An offset is written `RECORD.ENTRY`, without the stream's tag. A read shows each entry with the offset behind it.

use proto::steadfast::api::v1 as own;
use uuid::Uuid;

use super::{named, of_job, of_workflow, reason, word};
use crate::machine::Reply;
use crate::streams::{
    Create, Dispatch, Input, Owner, Position, Start, State, View, check_append, check_create,
    check_messages, create,
};
use crate::tests::story;
use crate::tests::words::{Words, span};
use crate::tests::world::World;
use crate::values::rejection::Rejection;

#[test]
fn stories() {
    story::run_all("streams", || {
        let mut script = Script::default();
        move |line: &str| script.play(line)
    });
}

#[derive(Default)]
struct Script {
    world: World<State>,
    dispatch: Option<Dispatch>,
    first_run_id: Option<Uuid>,
}

impl Script {
    fn play(&mut self, line: &str) -> Result<String, String> {
        let mut words = Words::parse(line)?;
        let before = self.status();
        let answer = match words.verb()?.as_str() {
            "create" => self.create(creation(&mut words)),
            "append" => self.append(append_request(&mut words)),
            "read" => self.read(&mut words),
            verb => {
                self.change_world(verb, &mut words)?;
                Ok(String::new())
            }
        };
        words.end()?;
        let mut text = answer.unwrap_or_else(|it| format!("rejected {}: {it}\n", reason(&it)));
        if before.is_some() && self.status() != before {
            text += &format!("the stream is {}\n", self.status().unwrap_or("deleted"));
        }
        Ok(text)
    }

    fn status(&self) -> Option<&'static str> {
        self.world.view().map(|view| if view.is_closed() { "closed" } else { "open" })
    }

    fn view(&self) -> View {
        self.world.view().expect("there is no stream")
    }

    fn create(&mut self, creation: Create) -> Result<String, Rejection> {
        check_create(&creation.request, self.world.limits())?;
        let (run, outcome) = self.world.start(create, creation);
        let run = run.ok_or_else(|| outcome.reply.unwrap().unwrap_err())?;
        self.first_run_id.get_or_insert(run.run_id);
        Ok(if run.started { "created\n" } else { "exists\n" }.to_owned())
    }

    fn append(&mut self, request: own::AppendStreamRequest) -> Result<String, Rejection> {
        check_append(&request, self.world.limits())?;
        check_messages(self.view().content_type(), &request.messages)?;
        let input = Input::Append(Box::new(request), Box::new(self.dispatch.into()));
        let reply = self.world.step(input).reply.unwrap()?;
        let Reply::Appended(answer) = reply else { panic!("{reply:?}") };
        let verdict = if answer.repeated { "repeat" } else { "appended" };
        Ok(format!("{verdict} end={}\n", show_offset(&answer.end_offset)))
    }

    fn read(&mut self, words: &mut Words) -> Result<String, Rejection> {
        let earlier = self.first_run_id.filter(|_| words.flag("earlier"));
        let mut from = words.text_or("from", "-1");
        if let Some((seq, index)) = from.split_once('.') {
            let position = Position { seq: seq.parse().unwrap(), index: index.parse().unwrap() };
            from = position.offset(earlier.unwrap_or(self.view().run_id));
        }
        let page = self.world.page(&from, words.number("max").unwrap_or(0) as u32)?;
        self.world.step(Input::Read);
        let entries: String = page.entries.iter().map(show_entry).collect();
        let up_to_date = if page.up_to_date { " up_to_date" } else { "" };
        let closed = if page.closed { " closed" } else { "" };
        Ok(format!("{entries}next={}{up_to_date}{closed}\n", show_offset(&page.next_offset)))
    }

    /// The inputs that have no answer.
    fn change_world(&mut self, verb: &str, words: &mut Words) -> Result<(), String> {
        match verb {
            "owner" => self.change_owner(words)?,
            "limits" => self.set_limits(words),
            "clock" => {
                self.world.until(self.world.now.time.after(span(&words.verb()?)));
                if self.status().is_some() {
                    self.world.step(Input::Expire);
                }
            }
            "crash" => drop(self.world.crash()),
            "delete" => drop(self.world.step(Input::Delete)),
            _ => return Err(format!("unknown input {verb}")),
        }
        Ok(())
    }

    fn change_owner(&mut self, words: &mut Words) -> Result<(), String> {
        match words.verb()?.as_str() {
            "dispatches" => {
                let token = self.dispatch.map_or(1, |last| last.token + 1);
                let attempt = words.number("attempt").unwrap_or(1) as u32;
                self.dispatch = Some(Dispatch { work: 0, token, attempt });
            }
            "ends" => self.world.sees(Some(self.world.ended())),
            "reopens" => self.world.sees(Some(Owner { end_time: None, ..self.world.ended() })),
            "gone" => self.world.sees(None),
            other => return Err(format!("unknown word {other}")),
        }
        Ok(())
    }

    fn set_limits(&mut self, words: &mut Words) {
        let limits = self.world.limits();
        for (key, limit) in [
            ("appends", &mut limits.stream_appends_max),
            ("size", &mut limits.stream_size_max),
            ("append_size", &mut limits.stream_append_size_max),
            ("producers", &mut limits.stream_producers_max),
        ] {
            *limit = words.number(key).map_or(*limit, |number| number as usize);
        }
    }
}

fn creation(words: &mut Words) -> Create {
    let owned = match words.number("job") {
        Some(number) => of_job(number as u128, words.flag("removes_itself")),
        None if words.flag("workflow") => of_workflow(),
        None => named(own::CreateStreamRequest::default()),
    };
    let request = own::CreateStreamRequest {
        content_type: words.text_or("type", ""),
        ttl: words.wire_span("ttl"),
        request_id: words.text_or("request", ""),
        closed: words.flag("closed"),
        messages: messages(words),
        ..Default::default()
    };
    Create { request, ..owned }
}

fn append_request(words: &mut Words) -> own::AppendStreamRequest {
    let producer = words.text("by").map(|id| own::StreamProducer {
        id,
        attempt: words.number("epoch").map_or(1, i64::unsigned_abs),
        sequence: words.number("seq").map(i64::unsigned_abs),
        request_id: words.text_or("request", ""),
        ..Default::default()
    });
    own::AppendStreamRequest {
        producer,
        content_type: words.text_or("type", ""),
        writer_sequence: words.text("stream_seq"),
        close: words.flag("close"),
        messages: messages(words),
        ..Default::default()
    }
}

/// Takes all bare words that are left, so the caller reads its flags first.
fn messages(words: &mut Words) -> Vec<own::StreamMessage> {
    let texts = std::iter::from_fn(|| words.verb().ok());
    texts.map(|text| own::StreamMessage { data: text.into(), ..Default::default() }).collect()
}

fn show_entry(entry: &own::StreamEntry) -> String {
    let content =
        if entry.message.is_some() { format!("{:?}", word(entry)) } else { "retry".into() };
    let producer =
        entry.producer.as_ref().map(|it| format!(" by={} attempt={}", it.id, it.attempt));
    format!("{} {content}{}\n", show_offset(&entry.offset), producer.unwrap_or_default())
}

fn show_offset(offset: &str) -> String {
    let Ok(Start::At { position, .. }) = Start::parse(offset) else { panic!("{offset:?}") };
    format!("{}.{}", position.seq, position.index)
}
