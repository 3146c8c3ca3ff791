//! Says which facts are alerts, and in which words (docs/reference/alerts.md#what-the-server-reports).

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use api::{ProblemKind, storage};
use engine::explain::{plain, problem};
use engine::values::spelling::camel;
use engine::values::time::Timestamp;
use jiff::tz::TimeZone;
use net::tls::{CertificateKind, Validity};
use node::cluster::problems;
use percent_encoding::percent_decode_str;
use proto::steadfast::api::v1::{ClusterProblem, Level, Problem, Reason, Text, span};
use store::Disk;
use text::duration::rounded;
use text::{cut, size};
use ui::{Runbook, segment};

use super::alert::{Alert, FAILING, REMOVED, Severity, Source, fingerprint};

const DISK_ALMOST_FULL: &str = "DiskAlmostFull";
const SERVER_ERRORS: &str = "ServerErrors";
const CERTIFICATE_EXPIRES: &str = "CertificateExpires";

/// Calls fail too often if at least this many do, and at least this share, in percent.
const ERRORS_MIN: u64 = 10;
const ERROR_PERCENT_MIN: u64 = 5;
/// In characters. Names and errors come from users and can be long.
const TEXT_MAX: usize = 400;
/// In bytes. In place of a longer address, an alert links to its namespace.
const PAGE_MAX: usize = 2000;

/// All reasons that an alert can have.
pub fn reasons() -> Vec<String> {
    let of_queues = [
        Reason::NoWorker,
        Reason::NoWorkerOfBuild,
        Reason::ActivityWorkerGone,
        Reason::Backlog,
        Reason::WorkersDiffer,
    ];
    let of_store = ProblemKind::ALL.into_iter().flat_map(reasons_of);
    let of_server = [DISK_ALMOST_FULL, SERVER_ERRORS, CERTIFICATE_EXPIRES].map(str::to_owned);
    let fault = name(Reason::ServerRefusesWrites);
    let of_server = of_server.into_iter().chain(problems::REASONS.map(str::to_owned));
    let of_server = of_server.chain(storage::problems::REASONS.map(str::to_owned));
    let of_server = of_server.chain(node::memory::REASONS.map(str::to_owned));
    let of_server = of_server.chain(api::outbox::REASONS.map(str::to_owned));
    let mut known = BTreeSet::new();
    // No alert has this reason, but it stays listed so that `--alert-ignore` accepts it.
    let retired = name(Reason::ScheduleExhausted);
    let all = of_store.chain([retired]).chain(of_queues.map(name)).chain([fault]).chain(of_server);
    all.filter(|reason| known.insert(reason.clone())).collect()
}

/// The reasons that a search of the store can find.
pub(super) fn reasons_of(kind: ProblemKind) -> Vec<String> {
    match kind {
        ProblemKind::Stuck => problem::open_problems().collect(),
        ProblemKind::Failed => vec![name(Reason::Failed)],
        ProblemKind::TimedOut => vec![name(Reason::TimedOut)],
        ProblemKind::JobQueues => [
            Reason::NoJobWorker,
            Reason::JobWorkerGone,
            Reason::Backlog,
            Reason::JobFails,
            Reason::JobsFailed,
            Reason::DeadFlow,
            Reason::ScheduleMissedRuns,
        ]
        .map(name)
        .into(),
        ProblemKind::StuckFunctions => {
            [Reason::AppUnreachable, Reason::FunctionFails, Reason::NoEventListener]
                .map(name)
                .into()
        }
        ProblemKind::FailedFunctions => [Reason::FunctionFails, Reason::TimedOut].map(name).into(),
        ProblemKind::Schedules => [
            Reason::ScheduleMissedRuns,
            Reason::ScheduleActionFails,
            Reason::CrontabBroken,
            Reason::CrontabShared,
            Reason::OutputNotMailed,
            Reason::RecurringWorkRemoved,
        ]
        .map(name)
        .into(),
    }
}

fn name(reason: Reason) -> String {
    camel(reason.as_str_name(), "REASON_")
}

/// A problem of a namespace, as the web UI's overview shows it.
pub(super) fn of_problem(
    namespace: &str,
    problem: &Problem,
    source: Source,
    now: Timestamp,
) -> Alert {
    let Problem { query, task_queue, job_queue, function_id, recurring, .. } = problem;
    let reason = name(problem.reason());
    let page = match (recurring, task_queue.as_str()) {
        (Some(key), _) => Vec::from_iter(key.page().into_iter().map(segment)).join("/"),
        _ if !problem.crontab.is_empty() => format!("crontabs/{}", segment(&problem.crontab)),
        _ if !job_queue.is_empty() => format!("job-queues/{}", segment(job_queue)),
        _ if !function_id.is_empty() => format!("functions/{}", segment(function_id)),
        _ if !problem.event_name.is_empty() => {
            format!("events?name={}", segment(&problem.event_name))
        }
        _ if problem.reason() == Reason::FunctionFails => "functions".to_owned(),
        (None, "") => format!("workflows?query={}", segment(query)),
        (None, queue) => format!("task-queues/{}", segment(queue)),
    };
    let id = match (source, problem.error.as_str()) {
        _ if recurring.is_some() && reason != REMOVED => fingerprint(&[FAILING, namespace, &page]),
        // The failed runs of a function are one alert, whatever their errors.
        (_, "") | (Source::Store(ProblemKind::FailedFunctions), _) => {
            id_by_form(&reason, namespace, &page)
                .unwrap_or_else(|| fingerprint(&[&reason, namespace, &page]))
        }
        (_, error) => fingerprint(&[&reason, namespace, &page, error]),
    };
    Alert {
        id,
        reason,
        severity: if problem.level() == Level::Error { Severity::Error } else { Severity::Warning },
        namespace: Some(namespace.to_owned()),
        workflow_type: String::new(),
        summary: line(problem.sentence.as_ref()),
        detail: line(problem.detail.as_ref()),
        detail_has_time: problem.detail.as_ref().is_some_and(has_time),
        count: problem.count.unsigned_abs(),
        since: problem.since.as_ref().map_or(now, Timestamp::from_proto),
        page: match page.len() <= PAGE_MAX {
            true => format!("/namespaces/{}/{page}", segment(namespace)),
            false => format!("/namespaces/{}", segment(namespace)),
        },
        runbook: Runbook::for_listed(problem).map(|it| it.name().to_owned()),
        source,
        is_inherited: false,
    }
}

/// Derives an alert's id from the workflow filter in `page`, with the filter's error normalized to
/// its current form (ids replaced by `#`). So the id does not depend on which stored variants of
/// the error exist. `None` if `page` has no such filter.
fn id_by_form(reason: &str, namespace: &str, page: &str) -> Option<String> {
    let query = percent_decode_str(page.split_once("workflows?query=")?.1).decode_utf8().ok()?;
    let page = format!("workflows?query={}", segment(&problem::query_with_form(&query)?));
    Some(fingerprint(&[reason, namespace, &page]))
}

/// The id that the cause of a stored alert has today, if an earlier version gave it another one.
pub(super) fn later_id(alert: &Alert) -> Option<String> {
    let namespace = alert.namespace.as_ref()?;
    let id = match alert.is_recurring() {
        true => {
            let (_, page) = alert.page.strip_prefix("/namespaces/")?.split_once('/')?;
            fingerprint(&[FAILING, namespace, page])
        }
        false => id_by_form(&alert.reason, namespace, &alert.page)?,
    };
    (id != alert.id).then_some(id)
}

/// The id of the summary alert ("80 more problems ...") for the causes of one namespace and reason
/// that exceed the flood limit.
pub(super) fn id_of_more(namespace: &str, reason: &str) -> String {
    fingerprint(&[reason, namespace, "more"])
}

/// One alert for several of the same namespace and reason. `are_all` says whether the search has found all of them.
pub(super) fn more(alerts: &[Alert], are_all: bool) -> Option<Alert> {
    let first = alerts.first()?;
    let (namespace, reason) = (first.namespace.as_ref()?, first.lasting_reason());
    let (count, at_least) = (alerts.len(), if are_all { "" } else { "At least " });
    let rest = match (first.is_recurring(), count) {
        (true, 1) => "schedule is failing or overdue".to_owned(),
        (true, _) => "schedules are failing or overdue".to_owned(),
        (false, 1) => format!("problem has the reason {reason}"),
        (false, _) => format!("problems have the reason {reason}"),
    };
    Some(Alert {
        id: id_of_more(namespace, reason),
        summary: format!("{at_least}{count} more {rest}."),
        detail: shortened(&format!("For example: {}", first.summary)),
        detail_has_time: false,
        count: alerts.iter().map(|alert| alert.count).sum(),
        since: alerts.iter().map(|alert| alert.since).min()?,
        page: format!("/namespaces/{}", segment(namespace)),
        ..first.clone()
    })
}

fn has_time(text: &Text) -> bool {
    text.spans.iter().any(|it| matches!(it.value, Some(span::Value::Time(_))))
}

fn line(text: Option<&Text>) -> String {
    shortened(text.map_or_else(String::new, |text| plain(text, &TimeZone::UTC)).trim_start())
}

/// Cuts `text` to `TEXT_MAX` characters and replaces control characters with spaces, so that users'
/// text cannot add lines to a message.
pub(super) fn shortened(text: &str) -> String {
    cut(text, TEXT_MAX).replace(char::is_control, " ")
}

/// A task queue whose workers do not keep up. `age` is that of the oldest task.
pub(super) fn backlog(
    namespace: &str,
    queue: &str,
    (count, age): (usize, Duration),
    now: Timestamp,
) -> Alert {
    let task_queue = queue.to_owned();
    let problem = Problem { reason: Reason::Backlog.into(), task_queue, ..Problem::default() };
    let (tasks, age_text) = (if count == 1 { "task waits" } else { "tasks wait" }, rounded(age));
    Alert {
        summary: shortened(&format!("{count} {tasks} in {queue}, the oldest for {age_text}.")),
        detail: "Its workers do not keep up, or a rate limit holds the tasks back.".to_owned(),
        count: count as u64,
        since: now.before(age),
        ..of_problem(namespace, &problem, Source::Queues, now)
    }
}

fn of_server(reason: &str, runbook: Option<Runbook>, since: Timestamp) -> Alert {
    Alert {
        id: fingerprint(&[reason]),
        reason: reason.to_owned(),
        count: 1,
        since,
        page: "/server".to_owned(),
        runbook: runbook.map(|it| it.name().to_owned()),
        ..Alert::default()
    }
}

/// The server is not ready, for this reason.
pub(super) fn fault(fault: &str, since: Timestamp, is_node: bool) -> Alert {
    let problem = problem::server(fault);
    let runbook =
        if is_node { Some(Runbook::FailingNode) } else { Runbook::for_reason(problem.reason()) };
    Alert {
        severity: Severity::Critical,
        summary: line(problem.sentence.as_ref()),
        detail: line(problem.detail.as_ref()),
        ..of_server(&name(problem.reason()), runbook, since)
    }
}

/// A problem of the cluster, as the page of the nodes shows it.
pub(super) fn of_cluster(problem: &ClusterProblem, now: Timestamp) -> Alert {
    let since = problem.since.as_ref().map_or(now, Timestamp::from_proto);
    Alert {
        id: fingerprint(&[&problem.reason, &problem.subject]),
        severity: if problem.is_critical { Severity::Critical } else { Severity::Warning },
        summary: shortened(&problem.summary),
        detail: problem.advice.clone(),
        page: "/nodes".to_owned(),
        ..of_server(&problem.reason, Some(Runbook::for_cluster(problem)), since)
    }
}

/// A problem of the database's size or of the cold store, as the page of the storage shows it.
pub(super) fn of_storage(problem: &ClusterProblem, now: Timestamp) -> Alert {
    Alert {
        // Never `Critical`, because the server still accepts work.
        severity: if problem.is_critical { Severity::Error } else { Severity::Warning },
        detail: problem.advice.replace(char::is_control, " "),
        page: "/storage".to_owned(),
        runbook: Some(Runbook::for_storage(problem).name().to_owned()),
        ..of_cluster(problem, now)
    }
}

pub(super) fn disk(disk: &Disk, free_percent_min: u8, now: Timestamp) -> Option<Alert> {
    let free_min = u128::from(disk.total) * u128::from(free_percent_min) / 100;
    (u128::from(disk.free) < free_min).then(|| Alert {
        summary: format!("Only {} of {} are free on the disk.", size(disk.free), size(disk.total)),
        detail: "When it is full, the server accepts no changes until there is room.".to_owned(),
        source: Source::Disk,
        ..of_server(DISK_ALMOST_FULL, Some(Runbook::FullDisk), now)
    })
}

pub(super) fn certificate(
    kind: CertificateKind,
    validity: Validity,
    now: Timestamp,
) -> Option<Alert> {
    let time = jiff::Timestamp::from_nanosecond(now.0.into()).ok()?;
    let left = Duration::try_from(validity.until.duration_since(time));
    let (what, detail) = match kind {
        CertificateKind::Server => (
            "The server's TLS certificate",
            "Clients refuse an expired one. Replace the file; the server needs no restart.",
        ),
        CertificateKind::ClientCa => (
            "A client CA",
            "The server refuses the clients of an expired CA. Add a new CA to the file, renew the clients, and remove the old CA.",
        ),
    };
    validity.ends_soon(time).then(|| Alert {
        id: fingerprint(&[CERTIFICATE_EXPIRES, kind.label()]),
        severity: Severity::Error,
        summary: match left {
            Ok(left) => format!("{what} expires in {}.", rounded(left)),
            Err(_) => format!("{what} has expired."),
        },
        detail: detail.to_owned(),
        ..of_server(CERTIFICATE_EXPIRES, Some(Runbook::SlowOrFailingServer), now)
    })
}

/// What `steadfast alerts test` sends.
pub(super) fn test(now: Timestamp) -> Alert {
    Alert {
        summary: "This is a test of Steadfast's alerts.".to_owned(),
        detail: "Nothing is wrong. Real alerts come the same way.".to_owned(),
        ..of_server("Test", None, now)
    }
}

/// Samples of the server's cumulative counters, the oldest first: the time, the calls that had
/// ended, and the calls that had failed.
#[derive(Debug, Default)]
pub(super) struct RecentCalls(VecDeque<(Timestamp, u64, u64)>);

impl RecentCalls {
    /// Takes the counts since the server's start. Returns an alert if too many calls have failed within `window`.
    pub(super) fn observe(
        &mut self,
        (calls, errors): (u64, u64),
        window: Duration,
        now: Timestamp,
    ) -> Option<Alert> {
        self.0.retain(|(at, ..)| now.since(*at) <= window);
        self.0.push_back((now, calls, errors));
        let (_, calls_before, errors_before) = self.0.front()?;
        let calls = calls.saturating_sub(*calls_before);
        let errors = errors.saturating_sub(*errors_before);
        let percent = (errors * 100).checked_div(calls)?;
        (errors >= ERRORS_MIN && percent >= ERROR_PERCENT_MIN).then(|| Alert {
            severity: Severity::Critical,
            summary: format!("The server fails {percent} % of its calls."),
            detail: format!("{errors} of {calls} in the last {}.", rounded(window)),
            count: errors,
            ..of_server(SERVER_ERRORS, Some(Runbook::SlowOrFailingServer), now)
        })
    }
}

#[cfg(test)]
mod tests {
    use engine::explain::problem::Group;

    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 3600);
    const ZERO: Timestamp = Timestamp(0);

    #[test]
    fn a_cause_is_the_same_however_many_workflows_have_it() {
        let alert = |namespace, error: &str, count| {
            let (problem, error) = ("ActivityFails".to_owned(), error.to_owned());
            let group = Group { problem, error, count, ..Group::default() };
            of_problem(
                namespace,
                &problem::stuck(&group, None),
                Source::Store(ProblemKind::Stuck),
                ZERO,
            )
        };
        let one = alert("a", "refused", 1);
        assert_eq!(one.id, alert("a", "refused", 900).id);
        assert_ne!(one.id, alert("b", "refused", 1).id);
        assert_ne!(one.id, alert("a", "timed out", 1).id);
        assert!(reasons().contains(&one.reason));
        assert_eq!(alert("a", &"\\".repeat(PAGE_MAX), 1).page, "/namespaces/a");
        let hostile = shortened(&"\x1b\n".repeat(1000));
        assert!(hostile.chars().count() == TEXT_MAX + 1 && !hostile.contains(char::is_control));
    }

    #[test]
    fn an_error_without_an_address_has_the_id_that_earlier_versions_gave_it() {
        let group = Group {
            problem: "ActivityFails".to_owned(),
            error: "it's \\ AND gone".to_owned(),
            ..Group::default()
        };
        let alert =
            of_problem("a", &problem::stuck(&group, None), Source::Store(ProblemKind::Stuck), ZERO);
        let page = format!("workflows?query={}", segment(&group.query()));
        assert_eq!(alert.id, fingerprint(&["ActivityFails", "a", &page]));
        assert_eq!(later_id(&alert), None);
    }

    #[test]
    fn each_error_of_a_job_queue_has_an_alert_and_earlier_versions_can_read_its_source() {
        let id = |error: &str| {
            let (job_queue, error) = ("mail".to_owned(), error.to_owned());
            let problem = Problem {
                reason: Reason::JobsFailed.into(),
                job_queue,
                error,
                ..Problem::default()
            };
            of_problem("a", &problem, Source::Store(ProblemKind::JobQueues), ZERO).id
        };
        assert_ne!(id("refused"), id("timed out"));
        let stored = serde_json::to_string(&Source::Store(ProblemKind::StuckFunctions)).unwrap();
        assert_eq!(stored, r#"{"Store":"UnreachableApps"}"#);
    }

    #[test]
    fn errors_must_be_many_and_recent() {
        let after = |calls: u64, errors: u64| {
            let mut recent = RecentCalls::default();
            assert_eq!(recent.observe((5000, 4000), DAY, ZERO), None, "these are older");
            let counts = (5000 + calls, 4000 + errors);
            let alert = recent.observe(counts, DAY, ZERO.after(DAY));
            assert_eq!(recent.observe(counts, DAY, ZERO.after(DAY * 2)), None);
            alert.map(|alert| alert.summary)
        };
        assert_eq!(after(200, 10).as_deref(), Some("The server fails 5 % of its calls."));
        assert_eq!((after(9, 9), after(1000, 49)), (None, None));
    }
}
