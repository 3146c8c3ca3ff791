//! A sorted map of bytes in immutable pages: a copy-on-write B-tree whose inner pages buffer changes (a Bε-tree).
//!
//! A [`Snapshot`] is a root with overlays in memory. [`rewrite()`] turns changes into new pages. Nobody reads a replaced page
//! again, so no read meets a tombstone.

mod entry;
mod merged;
mod overlay;
mod page;
mod pages;
mod range;
mod rewrite;
mod scan;
mod snapshot;
#[cfg(test)]
mod tests;

pub(crate) use self::entry::Entry;
pub(crate) use self::merged::Merged;
pub(crate) use self::page::{Blob, Link, PageId, Size};
pub(crate) use self::pages::{Pages, READS_OF_QUERY, Series};
pub(crate) use self::range::{KeyRange, after, prefixed};
pub(crate) use self::rewrite::{Rewritten, rewrite};
pub(crate) use self::scan::Scan;
pub(crate) use self::snapshot::Snapshot;
