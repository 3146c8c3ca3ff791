//! A parent keeps the outcome of a child that was removed. A new child with that id is its *namesake*, and must not count twice.
//!
//! The rows of children have their numbers as keys. So those that have ended also have an index by id.

use bytes::Bytes;
use proto::steadfast::jobs::v1::{Child, ChildState};
use ring::digest::{SHA256, digest};

use crate::jobs::job::OpenJob;
use crate::jobs::transaction::{Decided, PAGE, Transaction, decode};
use crate::values::formats::queue_set::ChildNews;

/// None of these saves the parent.
impl Transaction<'_> {
    /// A parent gets a new child. An old failure goes at once, because it would keep the parent from completing for ever.
    /// As in BullMQ, any other outcome stays until the new child ends in the same way.
    pub(super) fn meet_namesakes(&mut self, parent: &mut OpenJob, news: &ChildNews) -> Decided<()> {
        for state in [ChildState::Completed, ChildState::Ignored] {
            let row = self.row_of_namesake(parent, &news.child, state)?;
            parent.stored.has_namesakes |= row.is_some();
        }
        let row = match self.row_of_namesake(parent, &news.child, ChildState::Failed)? {
            None => self.failure_without_index(parent, news)?,
            row => row,
        };
        if let Some(row) = row {
            self.remove_child_row(parent, &news.child, ChildState::Failed, row);
        }
        Ok(())
    }

    /// Gives a child its row in the state that the news has, in place of that of a namesake.
    pub(super) fn put_child_row(&mut self, parent: &mut OpenJob, news: &ChildNews) -> Decided<()> {
        let (child, state) = (&news.child, news.state());
        let row = self.child_key(parent, news, state).done();
        if state != ChildState::Pending {
            if parent.stored.has_namesakes
                && let Some(earlier) = self.row_of_namesake(parent, child, state)?
            {
                self.remove_child_row(parent, child, state, earlier);
            }
            let index = self.index_key(parent, child, state);
            self.rows.set(index, Some(row.clone()));
        }
        self.put(row, child);
        *count_of(parent, state) += 1;
        Ok(())
    }

    pub(super) fn remove_child_row(
        &mut self,
        parent: &mut OpenJob,
        child: &Child,
        state: ChildState,
        row: Bytes,
    ) {
        if state != ChildState::Pending {
            self.remove(self.index_key(parent, child, state));
        }
        self.remove(row);
        let count = count_of(parent, state);
        *count = count.saturating_sub(1);
    }

    pub(in crate::jobs) fn remove_index_of_children(&mut self, parent: &OpenJob) -> Decided<()> {
        let counts = parent.child_counts();
        if counts.completed + counts.ignored + counts.failed == 0 {
            return Ok(());
        }
        self.remove_all(self.keys(parent.queue).ended_children(parent.number).done())
    }

    /// A queue and an id together can be too long for a key.
    fn index_key(&self, parent: &OpenJob, child: &Child, state: ChildState) -> Bytes {
        let Child { queue, id, .. } = child;
        let name = digest(&SHA256, format!("{} {queue}{id}", queue.len()).as_bytes());
        let index = self.keys(parent.queue).ended_children(parent.number);
        index.bytes(&[state as u8]).bytes(&name.as_ref()[..16]).done()
    }

    fn row_of_namesake(
        &mut self,
        parent: &mut OpenJob,
        child: &Child,
        state: ChildState,
    ) -> Decided<Option<Bytes>> {
        if *count_of(parent, state) == 0 {
            return Ok(None);
        }
        let index = self.index_key(parent, child, state);
        let Some(row) = self.rows.get(&index)? else { return Ok(None) };
        // A node of an earlier release moves the row and leaves the index.
        Ok(self.rows.get(&row)?.map(|_| row))
    }

    /// The row of a namesake that has failed under an earlier release. Each new child comes here, so this only searches a page.
    fn failure_without_index(
        &mut self,
        parent: &OpenJob,
        news: &ChildNews,
    ) -> Decided<Option<Bytes>> {
        if parent.child_counts().failed == 0 {
            return Ok(None);
        }
        let failed = self.children_of_set(parent, ChildState::Failed, &news.child.queue);
        for (key, row) in self.rows.scan(failed.number(news.queue_number.into()).range(), PAGE)? {
            if decode::<Child>(row)?.id == news.child.id {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }
}

fn count_of(parent: &mut OpenJob, state: ChildState) -> &mut u64 {
    let counts = parent.children.get_or_insert_default();
    match state {
        ChildState::Pending => &mut counts.pending,
        ChildState::Completed => &mut counts.completed,
        ChildState::Ignored => &mut counts.ignored,
        ChildState::Failed => &mut counts.failed,
    }
}
