//! Takes the reply of a worker to the call that expects it, on the node that owns the run. The worker forgets a reply that the server has
//! confirmed, so the confirmation waits for the commit.

use std::collections::BTreeMap;

use base::sync::{Mutex, lock};
use tokio::sync::{mpsc, watch};
use uuid::Uuid;

use super::wire::Reply;

/// By namespace and request id.
#[derive(Default)]
pub struct Replies(Mutex<BTreeMap<(Uuid, String), Recipient>>);

#[derive(Clone)]
struct Recipient {
    reply: mpsc::Sender<Reply>,
    is_recorded: watch::Receiver<bool>,
}

/// The reply that a call expects, until this is dropped.
pub struct Expected<'r> {
    replies: &'r Replies,
    call: (Uuid, String),
    pub(super) reply: mpsc::Receiver<Reply>,
    is_recorded: watch::Sender<bool>,
}

impl Expected<'_> {
    pub(super) fn request_id(&self) -> &str {
        &self.call.1
    }

    /// Says that the run has recorded the end of the call.
    pub fn confirm(self) {
        self.is_recorded.send_replace(true);
    }
}

impl Drop for Expected<'_> {
    fn drop(&mut self) {
        lock(&self.replies.0).remove(&self.call);
    }
}

impl Replies {
    pub fn expect(&self, namespace: Uuid, request_id: String) -> Expected<'_> {
        let (call, (sender, reply)) = ((namespace, request_id), mpsc::channel(1));
        let is_recorded = watch::Sender::new(false);
        let recipient = Recipient { reply: sender, is_recorded: is_recorded.subscribe() };
        lock(&self.0).insert(call.clone(), recipient);
        Expected { replies: self, call, reply, is_recorded }
    }

    /// Waits until the end of the call is on disk. Returns false if no call on this node expects the reply, or its run has not recorded it.
    pub async fn deliver(&self, namespace: Uuid, reply: Reply) -> bool {
        let found = lock(&self.0).get(&(namespace, reply.request_id.clone())).cloned();
        let Some(mut recipient) = found else { return false };
        // A worker may send its reply twice. The call reads only the first.
        let _ = recipient.reply.try_send(reply);
        recipient.is_recorded.wait_for(|is_recorded| *is_recorded).await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt as _;

    use super::*;

    fn deliver(replies: &Replies) -> impl Future<Output = bool> {
        replies.deliver(Uuid::nil(), Reply { request_id: "1".to_owned(), ..Reply::default() })
    }

    #[test]
    fn a_reply_and_its_repetition_wait_for_the_commit() {
        let replies = Replies::default();
        let mut expected = replies.expect(Uuid::nil(), "1".to_owned());
        let (mut first, mut second) = (pin!(deliver(&replies)), pin!(deliver(&replies)));
        assert!(first.as_mut().now_or_never().is_none());
        assert!(expected.reply.try_recv().is_ok());
        assert!(second.as_mut().now_or_never().is_none());
        expected.confirm();
        assert_eq!((first.now_or_never(), second.now_or_never()), (Some(true), Some(true)));
    }

    #[test]
    fn a_delivery_fails_if_its_call_ends_without_a_commit() {
        let replies = Replies::default();
        let expected = replies.expect(Uuid::nil(), "1".to_owned());
        let mut delivery = pin!(deliver(&replies));
        assert!(delivery.as_mut().now_or_never().is_none());
        drop(expected);
        assert_eq!(delivery.now_or_never(), Some(false));
    }
}
