//! Adds to recurring work what its own machine cannot know: its line in a crontab, its history before a removal, and a late run.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::Namespace;
use engine::values::recurring::repeated_skips;
use engine::values::{crontab, removed_work};
use futures_util::{StreamExt as _, stream};
use proto::steadfast::api::v1::{RecurringKind, RecurringState, RecurringWork};

use super::{late, time_of};
use crate::Frontend;

const AT_A_TIME: usize = 16;

/// `runs_max` is how many runs the caller wants.
pub(super) async fn judge(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    all: &mut [RecurringWork],
    runs_max: usize,
) {
    add_places(frontend, namespace, all);
    let mut checks = Vec::new();
    for work in all {
        note_skips(work);
        inherit(frontend, namespace, work, runs_max);
        if late::may_have_late_run(frontend, work) {
            checks.push(late::note_late_run(frontend, namespace, work));
        }
    }
    stream::iter(checks).buffer_unordered(AT_A_TIME).count().await;
}

/// The id of a crontab's line is `CRONTAB.NAME`.
pub(super) fn add_places(frontend: &Frontend, namespace: &Namespace, all: &mut [RecurringWork]) {
    let mut by_crontab = BTreeMap::<String, BTreeMap<String, &mut RecurringWork>>::new();
    for work in all {
        let Some(key) = work.key.as_ref().filter(|key| key.kind() == RecurringKind::Schedule)
        else {
            continue;
        };
        let Some((name, _)) = key.id.split_once('.') else { continue };
        by_crontab.entry(name.to_owned()).or_default().insert(key.id.clone(), work);
    }
    for (name, mut by_id) in by_crontab {
        let Some(record) = frontend.node.crontabs.get(namespace.id, &name) else { continue };
        for line in &record.lines {
            if let Some(work) = by_id.remove(&line.schedule_id) {
                work.place = Some(crontab::place_of(&record, line));
                let unmailed = record.unmailed.iter().find(|it| it.schedule_id == line.schedule_id);
                if let Some(it) =
                    unmailed.filter(|it| frontend.node.clock.now() < crontab::unmailed_until(it))
                {
                    work.warnings.push(format!(
                        "The output of the run {} was not mailed, because {}.",
                        it.run_id, it.error
                    ));
                }
            }
        }
    }
}

fn note_skips(work: &mut RecurringWork) {
    let line = work.place.as_ref().and_then(|place| place.line.as_ref());
    if work.state() == RecurringState::Ok && line.is_some_and(|line| !line.has_overlap_option) {
        work.unwanted_skip_count = repeated_skips(&work.runs);
    }
    if work.unwanted_skip_count > 0 {
        work.set_state(RecurringState::Overdue);
    }
}

pub(super) fn inherit(
    frontend: &Frontend,
    namespace: &Namespace,
    work: &mut RecurringWork,
    runs_max: usize,
) {
    let key = work.key.clone().unwrap_or_default();
    let Some(removed) =
        frontend.node.removed_work.get(namespace.id, &key, frontend.node.clock.now())
    else {
        return;
    };
    removed_work::inherit_history(work, &removed, runs_max);
    if key.kind() == RecurringKind::JobScheduler {
        removed_work::inherit_problem(work, &removed, time_of(frontend, key.kind()));
    }
}
