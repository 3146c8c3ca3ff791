//! The streams on the page of a workflow, an activity, a job or a function run. The page lists them, and `assets/streams.js`
//! reads their entries.

mod address;
mod delta;
mod download;
mod entries;
mod message;

use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::time::Duration;

use crate::kit::account::READ;
use crate::kit::component::{icon, name};
use crate::kit::view::View;
use crate::kit::words::{counted, size, time};
use maud::{Html, html};
use proto::steadfast::api::v1::{ListStreamsRequest, StreamAddress, StreamInfo};
use tokio::time::timeout;

use crate::routes::Routes;

/// This many of the newest streams are unfolded. The script reads only those that are.
const UNFOLDED: usize = 3;
/// How long an open page waits for the list when it reads itself again. No visitor waits then.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) fn routes() -> Routes {
    Routes::new().page("/namespaces/{namespace}/streams/entries", READ, entries::get).page(
        "/namespaces/{namespace}/streams/download",
        READ,
        download::get,
    )
}

/// The streams of an owner. Its page is useful without them.
pub(crate) struct Streams {
    owner: StreamAddress,
    list: List,
}

enum List {
    /// The newest first.
    Known(Vec<StreamInfo>),
    /// A node of an older version has no such call.
    Failed,
    /// The page did not wait for it.
    Late,
}

impl Streams {
    pub(crate) async fn of(view: &View, owner: StreamAddress) -> Self {
        let (namespace, stream) = (view.namespace.clone(), Some(owner.clone()));
        let call = view.call(ListStreamsRequest { namespace, stream });
        let answer = match view.is_refresh() {
            true => timeout(REFRESH_TIMEOUT, call).await.ok(),
            false => view.in_time(call).await,
        };
        let list = match answer {
            Some(Ok(found)) => List::Known(found.streams),
            Some(Err(_)) => List::Failed,
            None => List::Late,
        };
        Self { owner, list }
    }

    /// The page came without the list, and should ask again.
    pub(crate) fn are_late(&self) -> bool {
        matches!(self.list, List::Late)
    }

    /// A short text that changes when a stream appears, ends or is deleted. It is empty if there is none.
    pub(crate) fn version(&self) -> String {
        match &self.list {
            List::Known(all) if !all.is_empty() => {
                let states = Vec::from_iter(all.iter().map(|info| (id(info), info.closed)));
                format!("-{}", digest(&states))
            }
            _ => String::new(),
        }
    }

    /// It is hidden without streams, so that the script can add one that appears later.
    pub(crate) fn section(&self, view: &View) -> Html {
        let List::Known(all) = &self.list else {
            return html! { div id="streams" data-live data-unknown hidden {} };
        };
        html! {
            div id="streams" data-live hidden[all.is_empty()] {
                @if !all.is_empty() { div.head { h2 { "Streams" } } }
                @for (index, info) in all.iter().enumerate() { (self.stream(view, info, index < UNFOLDED)) }
            }
        }
    }

    fn stream(&self, view: &View, info: &StreamInfo, is_unfolded: bool) -> Html {
        let query =
            address::query(&StreamAddress { name: name_of(info).to_owned(), ..self.owner.clone() });
        let messages = i64::try_from(info.messages).unwrap_or(i64::MAX);
        html! {
            details.stream id=(id(info)) open[is_unfolded] data-closed[info.closed]
                data-entries=(query.after(&view.link(["streams", "entries"]))) {
                summary {
                    b { @match name_of(info) { "" => "Workflow Stream", text => (name::shown(text, 200)), } }
                    " "
                    small {
                        (text::cut(&info.content_type, 100))
                        @if let Some(created) = time(info.create_time.as_ref()) { ", created " (view.when(created)) }
                        // The numbers of an open stream would lag behind what the script shows.
                        @if info.closed && messages > 0 { ", " (counted(messages, "message")) ", " (size(info.bytes)) }
                    }
                }
                div.stream-in {
                    a.btn.bare href=(query.after(&view.link(["streams", "download"]))) download { (icon("i-get")) "Download" }
                }
            }
        }
    }
}

/// It is empty for the stream that a workflow has through Temporal's Workflow Streams.
fn name_of(info: &StreamInfo) -> &str {
    info.address.as_ref().map_or("", |address| &address.name)
}

/// The id of a stream's element. A later stream with the same name has another one, so the script starts again.
fn id(info: &StreamInfo) -> String {
    format!("stream-{}", digest(&(name_of(info), time(info.create_time.as_ref()))))
}

fn digest(value: &impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use crate::kit::api::{Api, Failure, Server, Visitor};
    use axum::extract::FromRequestParts as _;
    use axum::http::Request;
    use bytes::Bytes;
    use futures_util::future::BoxFuture;

    use super::*;

    struct OlderNode;

    impl Api for OlderNode {
        fn call<'a>(
            &'a self,
            _: &'a Visitor,
            _: &'static str,
            method: &'static str,
            _: Bytes,
        ) -> BoxFuture<'a, Result<Bytes, Failure>> {
            Box::pin(async move { Err(Failure::new(Failure::UNIMPLEMENTED, method)) })
        }
    }

    #[tokio::test]
    async fn without_a_list_the_page_shows_nothing_and_does_not_ask_again() {
        let (mut head, ()) = Request::new(()).into_parts();
        let Ok(view) = View::from_request_parts(&mut head, &Server(Arc::new(OlderNode))).await;
        let streams = Streams::of(&view, StreamAddress::default()).await;
        assert_eq!((streams.version(), streams.are_late()), (String::new(), false));
        assert_eq!(
            streams.section(&view).into_string(),
            r#"<div id="streams" data-live data-unknown hidden></div>"#
        );
    }
}
