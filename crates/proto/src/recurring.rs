//! How recurring work is named in sentences, in flags and in the addresses of the web UI.

use std::ops::RangeInclusive;
use std::time::{Duration, SystemTime};

use crate::steadfast::api::v1::{
    CrontabFile, CrontabPlace, RecurringKey, RecurringKind, RecurringRun, RecurringState,
    RunOutcome,
};
use crate::steadfast::jobs::v1::Clients;
use crate::temporal::api::schedule::v1::schedule_action::Action;
use crate::temporal::api::workflowservice::v1::DescribeScheduleResponse;

/// The grace periods that a person can choose.
pub const GRACE_PERIODS: RangeInclusive<Duration> =
    Duration::from_secs(1)..=Duration::from_secs(366 * 24 * 3600);
/// [`GRACE_PERIODS`], for the text of an error.
pub const GRACE_PERIODS_IN_WORDS: &str = "between 1 second and 366 days";
/// The line `CRONTAB.NAME` adds its jobs to the queue `cron-CRONTAB`.
pub const CRONTAB_QUEUE_PREFIX: &str = "cron-";
/// The progress, as JSON, of a line's job that a runner has taken, but whose command has not begun.
pub const COMMAND_WAITS: &str = "\"waits\"";
/// The error of a scheduled job that has timed out before it began. Its schedule counts the run as missed.
pub const NOT_BEGUN: &str = "it could not begin in time";

impl RecurringKind {
    pub const ALL: [Self; 4] =
        [Self::Schedule, Self::CronWorkflow, Self::JobScheduler, Self::CronFunction];

    /// For a sentence.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Unspecified | Self::Schedule => "schedule",
            Self::CronWorkflow => "cron workflow",
            Self::JobScheduler => "job scheduler",
            Self::CronFunction => "cron function",
        }
    }

    /// For a flag, a form or a script.
    pub fn name(self) -> &'static str {
        match self {
            Self::Unspecified | Self::Schedule => "schedule",
            Self::CronWorkflow => "cron-workflow",
            Self::JobScheduler => "job-scheduler",
            Self::CronFunction => "cron-function",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

impl RecurringKey {
    pub fn new(kind: RecurringKind, id: &str) -> Self {
        Self { kind: kind.into(), id: id.to_owned(), job_queue: String::new() }
    }

    /// The path of its page below the namespace, in parts that are not escaped.
    pub fn page(&self) -> Vec<&str> {
        let (id, queue) = (self.id.as_str(), self.job_queue.as_str());
        match self.kind() {
            RecurringKind::Unspecified | RecurringKind::Schedule => vec!["schedules", id],
            RecurringKind::CronWorkflow => vec!["cron-workflows", id],
            RecurringKind::JobScheduler => vec!["job-queues", queue, "schedulers", id],
            RecurringKind::CronFunction => vec!["cron-functions", id],
        }
    }

    /// "cron function", or "job scheduler of mail".
    pub fn kind_in_words(&self) -> String {
        match self.job_queue.as_str() {
            "" => self.kind().noun().to_owned(),
            queue => format!("{} of {queue}", self.kind().noun()),
        }
    }
}

impl RecurringState {
    pub fn word(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::Ok => "OK",
            Self::Failing => "failing",
            Self::Overdue => "overdue",
            Self::Paused => "paused",
            Self::Removed => "removed",
        }
    }

    pub fn is_problem(self) -> bool {
        matches!(self, Self::Failing | Self::Overdue)
    }
}

impl RunOutcome {
    pub fn word(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::Open => "open",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::TimedOut => "timed out",
            Self::Canceled => "canceled",
            Self::Skipped => "skipped",
            Self::Missed => "missed",
        }
    }

    pub fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::TimedOut)
    }
}

impl RecurringRun {
    /// `None` unless it has begun and ended.
    pub fn duration(&self) -> Option<Duration> {
        let start = SystemTime::try_from(self.start_time?).ok()?;
        SystemTime::try_from(self.end_time?).ok()?.duration_since(start).ok()
    }

    pub fn is_job(&self) -> bool {
        !self.id.is_empty() && !self.job_queue.is_empty()
    }
}

impl CrontabFile {
    /// Whether both have the same host, user and path.
    pub fn is_at(&self, other: &Self) -> bool {
        (&self.host, &self.user, &self.path) == (&other.host, &other.user, &other.path)
    }

    /// "app@web1"
    pub fn account(&self) -> String {
        format!("{}@{}", self.user, self.host)
    }
}

impl CrontabPlace {
    /// "line 3 of /etc/cron.d/backup on web1"
    pub fn in_words(&self) -> String {
        let number = self.line.as_ref().map_or(0, |line| line.number);
        let (path, host) = self.file.as_ref().map_or(("", ""), |it| (&*it.path, &*it.host));
        format!("line {number} of {path} on {host}")
    }
}

impl Clients {
    /// How many workers or runners a queue has. Those without a name count as one, and only while they wait for a job.
    pub fn worker_count(&self) -> usize {
        let named = self.clients.iter().filter(|client| client.is_worker).count();
        named.max((self.waiting_takes > 0).into())
    }
}

impl DescribeScheduleResponse {
    /// The name of the crontab of which the schedule is a line. `steadfast cron` marks the actions that it writes.
    pub fn crontab(&self) -> Option<String> {
        let Action::StartWorkflow(job) =
            self.schedule.as_ref()?.action.as_ref()?.action.as_ref()?;
        let crontab =
            crate::job_queue(&job.task_queue.as_ref()?.name)?.strip_prefix(CRONTAB_QUEUE_PREFIX)?;
        job.memo.as_ref()?.fields.contains_key("crontab").then(|| crontab.to_owned())
    }
}
