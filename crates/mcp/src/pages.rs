//! Fills one result from the pages of the API, and says where the next one begins.
//!
//! A result may end inside a page. So a cursor has the token of that page, and the rank of the first item that is still to come.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;

use crate::call::Call;
use crate::error::Error;
use crate::json::{Cut, Json, RESULT_MAX, object};

/// The bytes of a list. The rest of a result is for what names it, the cursor and the note.
pub(crate) const LIST_MAX: usize = RESULT_MAX - 4000;
const LIMIT_DEFAULT: usize = 25;
/// One call stops after this many pages, or when it has read this many bytes. A history may have gigabytes.
const PAGES_MAX: usize = 16;
const READ_MAX: usize = 8 << 20;

pub(crate) struct Pager {
    /// Of the next page. `None` after the last one.
    token: Option<Bytes>,
    from: u64,
    limit: usize,
    cut: Cut,
    items: Vec<Json>,
    is_full: bool,
    bytes: usize,
    pages: usize,
    bytes_read: usize,
}

impl Pager {
    pub(crate) fn new(call: &Call) -> Result<Self, Error> {
        let (from, token) = match call.arguments.get("cursor") {
            "" => (0, Bytes::new()),
            cursor => position(cursor).ok_or_else(|| {
                Error::own("`cursor` must be that of an earlier result. Leave it out to begin.")
            })?,
        };
        Ok(Self {
            token: Some(token),
            from,
            limit: call.arguments.count("limit").unwrap_or(LIMIT_DEFAULT),
            cut: call.cut,
            items: Vec::new(),
            is_full: false,
            bytes: 0,
            pages: 0,
            bytes_read: 0,
        })
    }

    /// The token of the page to read now, unless the result is complete.
    pub(crate) fn wants(&self) -> Option<Bytes> {
        let has_room = !self.is_full && self.items.len() < self.limit;
        let may_read = self.pages < PAGES_MAX && self.bytes_read < READ_MAX;
        self.token.clone().filter(|_| has_room && may_read)
    }

    /// A page of this size ends with the result. Then the cursor stays right while new items come in at the top.
    pub(crate) fn page_size(&self) -> i32 {
        (self.from.min(1000) as usize + self.limit - self.items.len()) as i32
    }

    /// The rank of the item with this number, in a list that is read from its beginning or from its end.
    pub(crate) fn rank(number: u64, newest_first: bool) -> u64 {
        if newest_first { u64::from(u32::MAX).saturating_sub(number) } else { number }
    }

    /// Whether the item with this rank is still to come. The others need not be converted.
    pub(crate) fn is_ahead(&self, rank: u64) -> bool {
        rank >= self.from
    }

    /// Leaves room for something else in the result.
    pub(crate) fn reserve(&mut self, bytes: usize) {
        self.bytes += bytes;
    }

    pub(crate) fn count_read(&mut self, bytes: usize) {
        self.bytes_read += bytes;
    }

    /// Takes the page that [`Self::wants`] has asked for. `next` is empty after the last one.
    pub(crate) fn add(&mut self, items: impl IntoIterator<Item = Json>, next: impl Into<Bytes>) {
        self.add_ranked((0..).zip(items), next);
    }

    /// As [`Self::add`], but a page that does not fit into the result is left to the next one, unless it is the first.
    pub(crate) fn add_whole(&mut self, items: impl ExactSizeIterator<Item = Json>, next: Bytes) {
        self.is_full = !self.items.is_empty() && self.items.len() + items.len() > self.limit;
        if !self.is_full {
            self.add(items, next);
        }
    }

    /// As [`Self::add`], for items whose ranks rise and do not depend on the page.
    pub(crate) fn add_ranked(
        &mut self,
        items: impl IntoIterator<Item = (u64, Json)>,
        next: impl Into<Bytes>,
    ) {
        let (token, from) = (self.token.clone().unwrap_or_default(), self.from);
        self.pages += 1;
        for (rank, mut item) in items.into_iter().filter(|(rank, _)| *rank >= from) {
            // With this cursor, a model can read on in the item's text.
            if item.measure(self.cut).1 {
                item = item.and(object! { "cursor": cursor(rank, &token) });
            }
            let bytes = self.bytes + item.measure(self.cut).0 + 1;
            if self.items.len() == self.limit || (bytes > LIST_MAX && !self.items.is_empty()) {
                (self.from, self.is_full) = (rank, true);
                return;
            }
            self.bytes = bytes;
            self.items.push(item);
        }
        (self.token, self.from) = (Some(next.into()).filter(|next| !next.is_empty()), 0);
    }

    /// For a list that the API returns at once.
    pub(crate) fn all(mut self, key: &'static str, items: impl IntoIterator<Item = Json>) -> Json {
        self.add(items, Bytes::new());
        self.finish(key)
    }

    pub(crate) fn finish(self, key: &'static str) -> Json {
        let next = self.token.map(|token| cursor(self.from, &token));
        let more = next.is_some().then_some("There may be more. Repeat the call with this cursor.");
        Json::Object(vec![(key.into(), Json::List(self.items))])
            .and(object! { "cursor": next, "more": more })
    }
}

fn cursor(from: u64, token: &[u8]) -> Json {
    Json::Own(format!("c{from}.{}", URL_SAFE_NO_PAD.encode(token)))
}

fn position(cursor: &str) -> Option<(u64, Bytes)> {
    let (from, token) = cursor.trim().strip_prefix('c')?.split_once('.')?;
    Some((from.parse().ok()?, URL_SAFE_NO_PAD.decode(token).ok()?.into()))
}
