//! All checks of one run, in their order. The first that breaks the run decides.

use std::cell::RefCell;
use std::sync::Arc;

use crate::activities::Activities;
use crate::error::Result;
use crate::gaps::Gaps;
use crate::history::Run;
use crate::judge::{Difference, Judge};
use crate::obstacle::{Fit, Obstacle};
use crate::signals::Signals;

/// The examiner for one task queue.
pub(crate) struct Examiner<'a> {
    pub(crate) judge: &'a Judge<'a>,
    pub(crate) signals: Signals<'a>,
    pub(crate) activities: Activities<'a>,
    pub(crate) gaps: &'a RefCell<Gaps>,
}

impl Examiner<'_> {
    pub(crate) async fn examine(&self, run: &Arc<Run>) -> Result<Option<Difference>> {
        let turn = self.signals.log_turn(run).await;
        let difference = self.judge.judge(run).await?;
        if let Some(turn) = &turn
            && let Some((name, line)) = self.signals.logged(run, turn).await?
        {
            return Ok(Some(Difference::of_obstacle(Obstacle::SignalInput(name), Some(line))));
        }
        if run.is_closed() || difference.as_ref().is_some_and(Difference::breaks) {
            return Ok(difference);
        }
        let mut fits = self.signals.check(run).await?;
        if let Some(turn) = turn {
            // What the worker has dropped since was made up.
            self.signals.logged(run, &turn).await?;
        }
        fits.extend(self.activities.check(run).await?);
        Ok(self.first_obstacle(fits).or(difference))
    }

    /// Also counts what is unknown.
    fn first_obstacle(&self, fits: Vec<(String, Fit)>) -> Option<Difference> {
        let mut obstacle = None;
        for (name, fit) in fits {
            match fit {
                Fit::Yes => {}
                Fit::No(found, message) => {
                    obstacle.get_or_insert_with(|| Difference::of_obstacle(found, message));
                }
                Fit::Unknown(gap) => self.gaps.borrow_mut().add(gap, name),
            }
        }
        obstacle
    }
}
