//! What an operator should know about the outbox (docs/operate/runbooks/outbox.md).

use std::time::Duration;

use base::sync::{Mutex, lock};
use proto::steadfast::api::v1::ClusterProblem;
use store::outbox::{OutboxError, Survey};

const UNREACHABLE: &str = "OutboxUnreachable";
const SHARED: &str = "OutboxShared";
const BACKLOG: &str = "OutboxBacklog";
const ROWS_REFUSED: &str = "OutboxRowsRefused";

pub const REASONS: [&str; 4] = [UNREACHABLE, SHARED, BACKLOG, ROWS_REFUSED];

/// What the relay of this node has last found.
#[derive(Default)]
pub struct Problems(Mutex<Vec<ClusterProblem>>);

impl Problems {
    pub fn all(&self) -> Vec<ClusterProblem> {
        lock(&self.0).clone()
    }

    pub(super) fn replace(&self, found: Vec<ClusterProblem>) {
        let mut known = lock(&self.0);
        for new in found.iter().filter(|new| known.iter().all(|old| old.reason != new.reason)) {
            tracing::warn!("{} {}", new.summary, new.advice);
        }
        *known = found;
    }
}

fn critical(reason: &str, summary: String, advice: &str) -> ClusterProblem {
    ClusterProblem { is_critical: true, ..ClusterProblem::new(reason, summary, advice) }
}

pub fn of_error(place: &str, error: &OutboxError) -> ClusterProblem {
    let advice = match error {
        OutboxError::Missing(_) => {
            "Apply the migration that `steadfast outbox sql` prints to that database. If the URL has ?schema=, the command needs the same --schema."
        }
        OutboxError::Other(_) => {
            "Its rows wait, and none is lost. Check the database and --outbox."
        }
    };
    critical(UNREACHABLE, format!("The outbox in {place} cannot be drained: {error}."), advice)
}

pub(super) fn of_missing_namespace(name: &str) -> ClusterProblem {
    let summary =
        format!("The outbox cannot be drained, because the namespace {name} does not exist.");
    critical(
        UNREACHABLE,
        summary,
        "Its rows wait. Create the namespace, or correct --outbox-namespace.",
    )
}

pub(super) fn of_sharing(place: &str) -> ClusterProblem {
    let summary = format!(
        "A server with another store, or with a copy of this one, has the same outbox in {place}."
    );
    critical(
        SHARED,
        summary,
        "Each row goes to only one of the two. Remove --outbox from the wrong one, or give it --trial.",
    )
}

/// `obstacle` is why the last rows were not delivered.
pub(super) fn of_survey(
    survey: &Survey,
    age_max: Duration,
    obstacle: Option<&str>,
) -> Vec<ClusterProblem> {
    let backlog = survey.oldest_age.filter(|age| *age >= age_max).map(|age| {
        let age = text::duration::precise(Duration::from_secs(age.as_secs()));
        let advice = match obstacle {
            Some(why) => format!("No row is lost. The server cannot accept them now: {why}."),
            None => "No row is lost. They come faster than the server accepts them, it has been away, or a transaction has locked a row.".to_owned(),
        };
        ClusterProblem::new(BACKLOG, format!("The oldest row of the outbox has waited for {age}."), advice)
    });
    let refused = survey.first_refused.as_ref().map(|(id, error)| {
        let (count, error) = (survey.refused, text::cut(error, 300).replace(char::is_control, " "));
        let rows = if count == 1 { "1 row".to_owned() } else { format!("{count} rows") };
        let summary = format!("The server has refused {rows} of the outbox. Row {id}: {error}.");
        let advice = "Read the column `error` of each row, and then retry or delete it. `steadfast runbook outbox` says how.";
        ClusterProblem::new(ROWS_REFUSED, summary, advice)
    });
    backlog.into_iter().chain(refused).collect()
}
