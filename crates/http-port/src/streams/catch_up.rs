//! Catch-up reads of several pages. With `live: false`, the protocol's JavaScript client takes the first answer for the whole stream.
//!
//! Few such answers are made at a time, each with one decoded page in memory. Readers that wait for a turn hold nothing, and those that
//! want the same share it.

use std::sync::{Arc, Weak};

use base::sync::{Mutex, lock};
use proto::steadfast::api::v1::{ReadStreamRequest, ReadStreamResponse, StreamAddress};
use rpc::connections::Held;
use rpc::error::WireError;
use tokio::sync::{OnceCell, OwnedSemaphorePermit, Semaphore};
use uuid::Uuid;

use super::client::{Client, check_namespace};
use super::feed::Page;
use super::position::Position;
use super::query::Query;
use super::view::{Content, Encoded, View};

/// From how many bytes on an answer gets no further page.
const BYTES_MAX: usize = 4 << 20;
const TURNS: usize = 4;

/// All that an answer depends on, with the id of its namespace.
type Key = (Position, StreamAddress, View, Uuid);
type Shared = OnceCell<Joined>;

pub(super) struct CatchUps {
    turns: Arc<Semaphore>,
    /// The answers that wait for a turn. One that has begun may lack an append that a later reader knows of.
    waiting: Mutex<Vec<(Key, Weak<Shared>)>>,
}

struct Joined {
    /// The last page, without its entries.
    end: ReadStreamResponse,
    body: Encoded,
    /// It lasts until each reader has room for the body.
    _turn: OwnedSemaphorePermit,
}

impl Default for CatchUps {
    fn default() -> Self {
        Self { turns: Arc::new(Semaphore::new(TURNS)), waiting: Mutex::default() }
    }
}

impl CatchUps {
    /// The end and the body of an answer. `client` has read the first page with its own roles, in this namespace.
    pub(super) async fn read_on(
        &self,
        client: &Client,
        namespace: Uuid,
        query: &Query,
        first: Arc<Page>,
    ) -> Result<(ReadStreamResponse, Encoded, Held), WireError> {
        if let Ok(turn) = Arc::clone(&self.turns).try_acquire_owned() {
            return join(client, query, first, turn).await.with_room(client).await;
        }
        drop(first);
        let key = (query.from.clone(), client.stream.clone(), query.view.clone(), namespace);
        let shared = self.line_up(key);
        let make = || async {
            let turn =
                Arc::clone(&self.turns).acquire_owned().await.map_err(WireError::internal)?;
            let own = Arc::downgrade(&shared);
            lock(&self.waiting).retain(|(_, other)| !other.ptr_eq(&own));
            let first = read(client, &query.from.offset).await?;
            Ok::<_, WireError>(join(client, query, first, turn).await)
        };
        let joined = shared.get_or_try_init(make).await?;
        check_namespace(&client.frontend, &client.namespace, namespace)?;
        joined.with_room(client).await
    }

    fn line_up(&self, key: Key) -> Arc<Shared> {
        let mut waiting = lock(&self.waiting);
        waiting.retain(|(_, shared)| shared.strong_count() > 0);
        let same = waiting.iter().find(|(other, _)| *other == key);
        same.and_then(|(_, shared)| shared.upgrade()).unwrap_or_else(|| {
            let shared = Arc::default();
            waiting.push((key, Arc::downgrade(&shared)));
            shared
        })
    }
}

impl Joined {
    async fn with_room(
        &self,
        client: &Client,
    ) -> Result<(ReadStreamResponse, Encoded, Held), WireError> {
        let room = client.connection.answer(self.body.bytes.len()).await?;
        Ok((self.end.clone(), self.body.clone(), room))
    }
}

async fn join(
    client: &Client,
    query: &Query,
    mut page: Arc<Page>,
    turn: OwnedSemaphorePermit,
) -> Joined {
    let content = Content::of(query.view.content_type(&page.reply.content_type));
    let (mut bytes, mut size, mut next) = (Vec::new(), 0, query.from.clone());
    let end = loop {
        let (part, end) = (page.body(&query.view, &next.rest).await, page.end());
        extend(&mut bytes, &part.bytes, content);
        (size, next) = (size + page.size, part.next);
        drop(page);
        if end.up_to_date || end.closed || size >= BYTES_MAX {
            break end;
        }
        match read(client, &end.next_offset).await {
            Ok(more) if more.reply.next_offset != end.next_offset => page = more,
            // After an error, the client has the pages so far, and gets the error when it asks for more.
            _ => break end,
        }
    };
    bytes.shrink_to_fit();
    Joined { end, body: Encoded { bytes: bytes.into(), next }, _turn: turn }
}

async fn read(client: &Client, offset: &str) -> Result<Arc<Page>, WireError> {
    let offset = offset.to_owned();
    let request =
        |namespace, stream| ReadStreamRequest { namespace, stream, offset, ..Default::default() };
    client.call(request).await.map(Page::new)
}

/// Adds the body of a page. JSON arrays become one array.
fn extend(all: &mut Vec<u8>, part: &[u8], content: Content) {
    match (content, &mut all[..], part) {
        (Content::Json, [_, ..], b"[]") => {}
        (Content::Json, [b'[', b']'], _) => *all = part.to_vec(),
        (Content::Json, [.., bracket], [_, values @ ..]) => {
            *bracket = b',';
            all.extend(values);
        }
        _ => all.extend(part),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_that_show_nothing_leave_no_trace_in_an_array() {
        for (content, expected) in [(Content::Json, "[1,[]]"), (Content::Text, "[][1][][[]]")] {
            let mut all = Vec::new();
            for part in ["[]", "[1]", "[]", "[[]]"] {
                extend(&mut all, part.as_bytes(), content);
            }
            assert_eq!(all, expected.as_bytes());
        }
    }
}
