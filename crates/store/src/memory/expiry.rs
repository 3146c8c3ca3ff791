//! The reads of [`crate::expiry`].

use std::convert::Infallible;
use std::ops::Bound::{Excluded, Unbounded};

use super::{Listing, Tables};
use crate::expiry::{DeadlinePage, DeadlineQuery, Expired, ExpiredPage, ExpiredQuery, is_expiry};
use crate::model::{Wake, WakeCursor};
use crate::packs::ClosedCursor;

impl Tables {
    pub(super) fn expired(&self, query: &ExpiredQuery) -> ExpiredPage {
        let ClosedCursor { close_time, start_time, run_id } = query.after;
        let namespace = query.namespace;
        let after = Listing { namespace, open: false, close_time, start_time, run_id };
        let listed = self.listing.range((Excluded(after), Unbounded));
        let closed = listed.take_while(|it| it.namespace == namespace && !it.open);
        let runs = closed.filter_map(|it| self.executions.get(&it.run_id)).filter(|run| {
            run.row.division.as_deref().is_none_or(|division| query.divisions.contains(&division))
        });
        let mut found = Vec::new();
        for run in runs.take(query.limit) {
            found.extend(Expired::of(run.key.clone(), &run.row, run.wake_at));
            if run.row.close_time >= Some(query.closed_before) {
                break;
            }
        }
        query.page(found)
    }

    pub(super) fn deadlines(&self, query: &DeadlineQuery) -> DeadlinePage {
        let after = query.after.map_or(Unbounded, |it| Excluded((it.wake_at, it.run_id)));
        let due = self.wakes.range((after, Unbounded)).take_while(|(at, _)| *at < query.before);
        let Ok(page) = query.page(due.map(|&(wake_at, run_id)| {
            let run = self.executions.get(&run_id);
            let run =
                run.filter(|run| !run.row.close_time.is_some_and(|at| is_expiry(at, wake_at)));
            let wake = run.map(|run| Wake {
                key: run.key.clone(),
                wake_at,
                is_closed: run.row.close_time.is_some(),
            });
            Ok::<_, Infallible>((WakeCursor { wake_at, run_id }, wake))
        }));
        page
    }
}
