//! A schedule in the list: its past and upcoming runs, and its state.

use jiff::{SignedDuration, Timestamp};
use maud::{Markup, html};
use proto::temporal::api::schedule::v1::{
    Schedule, ScheduleInfo, ScheduleListEntry, ScheduleListInfo,
};
use ui_kit::component::chart::{Mark, strip};
use ui_kit::component::name;
use ui_kit::view::View;
use ui_kit::words::time;

use super::runs::{Runs, due_times, known_since, missed};
use super::{State, describe, may_start, next_run, spec, when};

/// How many runs of each schedule a strip shows.
const RUNS_MAX: usize = 200;
/// How many past or upcoming times of each schedule are looked at.
const TIMES_MAX: usize = 1000;

pub(super) struct Row {
    id: String,
    info: ScheduleListInfo,
    marks: Vec<(Timestamp, Mark)>,
    pub(super) state: State,
    /// In this range, there were more runs.
    more: Option<[Timestamp; 2]>,
}

/// Reads what a row shows. The namespace keeps closed runs as long as `kept`.
pub(super) async fn read(
    view: &View,
    entry: ScheduleListEntry,
    [begin, end]: [Timestamp; 2],
    kept: SignedDuration,
) -> Row {
    let info = entry.info.unwrap_or_default();
    let id = entry.schedule_id;
    // A row is useful without its strip, and without a part of it.
    let described = describe(view, &id).await.unwrap_or_default();
    let schedule = described.schedule.unwrap_or_default();
    let range = [begin, view.now];
    let runs = Runs::read(view, &id, &schedule, range, RUNS_MAX).await.unwrap_or_default();
    let details: ScheduleInfo = described.info.unwrap_or_default();
    let since = known_since(&schedule, &details, kept, view.now);
    let due = async |range| due_times(view, &id, range, TIMES_MAX).await.unwrap_or_default().0;
    let past = match since {
        Some(since) => due([since.max(begin), view.now]).await,
        None => Vec::new(),
    };
    let missed = missed(&past, &runs, since, view.now, details.buffer_size);
    let upcoming = upcoming(view, &id, &schedule, end).await;
    let mut marks: Vec<(Timestamp, Mark)> =
        upcoming.iter().map(|at| (*at, Mark::Upcoming)).collect();
    marks.extend(missed.iter().map(|at| (*at, Mark::Missed)));
    marks.extend(runs.all.iter().map(|run| (run.due, run.mark())));
    let state = State::of(info.paused, missed.len(), &info.recent_actions);
    let found = view.known_problems().await.filter(|_| details.create_time.is_some());
    let is_stuck =
        found.map(|found| found.problems.iter().any(|problem| problem.schedule_id == id));
    let state = state.with_outlook(is_stuck, &details.future_action_times);
    // Runs that are not listed lie between the creation, or the deletion of old runs, and the first one of the list.
    let old = view.now.checked_sub(kept).unwrap_or(Timestamp::UNIX_EPOCH);
    let first = time(details.create_time.as_ref()).map_or(old, |created| created.max(old));
    let listed = runs.complete_since().filter(|since| runs.is_cut && *since > first);
    let more = listed.map(|since| [first, since]);
    Row { id, info, marks, state, more }
}

/// The next times until `end`. If there are very many, those of a steady schedule are continued.
async fn upcoming(view: &View, id: &str, schedule: &Schedule, end: Timestamp) -> Vec<Timestamp> {
    /// More marks would not be seen.
    const MARKS: i32 = 200;
    let is_steady = schedule.spec.as_ref().is_some_and(spec::is_steady);
    let most = if is_steady { TIMES_MAX } else { 5 * TIMES_MAX };
    let found = due_times(view, id, [view.now, end], most).await;
    let (mut times, is_cut) = found.unwrap_or_default();
    if let (Some(last), true, true) = (times.last().copied(), is_cut, is_steady) {
        let step = end.duration_since(last) / MARKS;
        times.extend((1..=MARKS).filter_map(|number| last.checked_add(step * number).ok()));
    }
    times.truncate(may_start(schedule));
    times
}

impl Row {
    pub(super) fn line(&self, view: &View, times: [Timestamp; 3]) -> Markup {
        let (id, info) = (&self.id, &self.info);
        html! {
            tr {
                td { input type="checkbox" name="id" value=(id) aria-label={ "Select " (id) }; }
                td.all { a href=(view.link(["schedules", id])) { b { (name::short(id, 30)) } } }
                td.all { (when(view, &info.spec.clone().unwrap_or_default())) }
                td.span.all { (strip(&label(&self.marks), &self.marks, times, self.more)) }
                td.nw { @if self.state != State::Paused { (next_run(view, info.future_action_times.first())) } }
                td { (self.state.shown(&info.notes)) }
            }
        }
    }
}

/// What a strip shows, in words.
fn label(marks: &[(Timestamp, Mark)]) -> String {
    let counts = Mark::ALL.into_iter().filter_map(|kind| {
        let count = marks.iter().filter(|(_, mark)| *mark == kind).count();
        (count > 0).then(|| format!("{count} {}", kind.word()))
    });
    let counts = counts.collect::<Vec<_>>().join(", ");
    if counts.is_empty() { "no runs".to_owned() } else { counts }
}
