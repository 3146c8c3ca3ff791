//! Keeps the server's record of the crontab true: the place of this file, its problem, and its lines
//! (docs/internals/crontabs.md#the-record).

use std::collections::BTreeSet;

use proto::steadfast::api::v1::{
    Crontab, CrontabFile, CrontabLine, CrontabLines, DeleteCrontabRequest, ListCrontabsRequest,
    ListCrontabsResponse, ReportCrontabRequest,
};
use tonic::{Code, Status};

use super::plan::{Content, Plan};
use super::schedules::unless;
use super::{place, roster};
use crate::error::Error;
use crate::line::Line;
use crate::server::Server;
use crate::source::Source;

/// Further lines have no place in the record, so that a report fits into a message.
const LINES_MAX: usize = 10_000;

/// What is wrong with the file. None has the text of a line, which may be secret.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Problem {
    /// A full disk can empty a file, and then no schedule is left that could become overdue.
    Emptied,
    CutOff {
        line: usize,
    },
    WrongLine {
        line: usize,
    },
    Unreadable,
}

impl Problem {
    pub(super) fn of(error: &Error) -> Self {
        match error {
            Error::WrongLines { numbers, .. } => {
                Self::WrongLine { line: numbers.first().copied().unwrap_or(1) }
            }
            Error::CutOff { line, .. } => Self::CutOff { line: *line },
            _ => Self::Unreadable,
        }
    }

    /// It follows "The crontab has".
    fn in_words(self, file: &CrontabFile) -> String {
        let file = format!("{} on {}", file.path, file.host);
        let outlook = "keeps its former lines, but its runner or server cannot start with it";
        match self {
            Self::Emptied => {
                format!("no lines left: {file} is an emptied crontab, and runs nothing now")
            }
            Self::CutOff { line } => format!(
                "a refused edit, because line {line} is wrong: {file} seems cut off; restore it, or end it with a line break if it is whole"
            ),
            Self::WrongLine { line } => {
                format!("a refused edit, because line {line} is wrong: {file} {outlook}")
            }
            Self::Unreadable => {
                format!("a file that is deleted or cannot be read: {file} {outlook}")
            }
        }
    }
}

pub(super) struct Reporter {
    server: Server,
    file: CrontabFile,
    is_named: bool,
    problem: Option<Problem>,
    /// The file has neither lines nor lines that are commented out.
    is_blank: bool,
    /// Whether the server has the present state of the file.
    pub is_reported: bool,
    /// This runner has not reported yet.
    is_new: bool,
    /// Each warning is logged once.
    warnings: BTreeSet<String>,
}

impl Reporter {
    pub(super) fn new(server: Server, source: &Source, is_blank: bool) -> Self {
        let (file, is_named) = (place::recorded_file(source), source.name.is_some());
        Self {
            server,
            file,
            is_named,
            problem: None,
            is_blank,
            is_reported: false,
            is_new: true,
            warnings: BTreeSet::new(),
        }
    }

    pub(super) fn accept(&mut self, is_blank: bool) {
        let had_content = !self.is_blank || self.problem.is_some();
        self.problem = (is_blank && had_content).then_some(Problem::Emptied);
        (self.is_blank, self.is_reported) = (is_blank, false);
    }

    pub(super) fn refuse(&mut self, problem: Problem) {
        (self.problem, self.is_reported) = (Some(problem), false);
    }

    /// The crontab whose only file is this one with `--classic`. The roster may have been lost.
    pub(super) async fn find_classic(&self) -> Result<Option<String>, Error> {
        let is_own = |it: &Crontab| {
            !it.is_named && it.files.iter().any(|file| file.is_classic && file.is_at(&self.file))
        };
        Ok(self
            .read("")
            .await?
            .and_then(|all| all.crontabs.into_iter().find(is_own))
            .map(|it| it.name))
    }

    pub(super) async fn is_lost(&self, name: &str) -> Result<bool, Error> {
        Ok(self.read(name).await?.is_some_and(|found| found.crontabs.is_empty()))
    }

    /// `None` if the server is too old to have records.
    async fn read(&self, name: &str) -> Result<Option<ListCrontabsResponse>, Error> {
        let request = ListCrontabsRequest {
            namespace: self.server.namespace(),
            name: name.to_owned(),
            ..Default::default()
        };
        unless(Code::Unimplemented, self.server.call(request).await)
    }

    /// Writes only what differs. Only the latest version of the file has a `plan`, which gives the lines.
    pub(super) async fn report(
        &mut self,
        name: &str,
        plan: Option<(&Content, &Plan<'_>)>,
    ) -> Result<(), Error> {
        let Some(mut found) = self.read(name).await? else {
            return self.without_record(plan.map(|(content, _)| content));
        };
        let record = found.crontabs.pop().unwrap_or_default();
        let had_failed_job =
            !self.is_reported && roster::remove_failed_job(&self.server, name).await?;
        let had_problem = had_failed_job || record.files.iter().any(|file| !file.error.is_empty());
        // The file may have been emptied before this runner started.
        if self.is_blank && (had_problem || plan.is_some_and(|(_, plan)| !plan.surplus.is_empty()))
        {
            self.problem.get_or_insert(Problem::Emptied);
        }
        self.point_out(name, &record, &found, plan.map(|(content, _)| content));
        let error = self.problem.map(|it| it.in_words(&self.file)).unwrap_or_default();
        let file = CrontabFile { error, ..self.file.clone() };
        let lines = plan
            .map(|(content, plan)| lines(content, plan, &record))
            .filter(|lines| *lines != record.lines);
        let has_file =
            record.files.iter().any(|it| CrontabFile { report_time: None, ..it.clone() } == file);
        let vacant_paths = self.vacant_paths(&record);
        if lines.is_some()
            || !vacant_paths.is_empty()
            || !has_file
            || (self.is_named && !record.is_named)
        {
            self.write(name, file, lines, vacant_paths).await?;
        }
        (self.is_reported, self.is_new) = (true, false);
        Ok(())
    }

    /// Such a server would refuse each job of a line with a limit on catching up.
    fn without_record(&mut self, content: Option<&Content>) -> Result<(), Error> {
        if content.is_some_and(|it| it.lines.iter().any(|line| line.options.catch_up.is_some())) {
            return Err(Status::unimplemented(
                "--classic and the option catch-up need a newer server; upgrade it",
            )
            .into());
        }
        self.warn("the server is older than this runner, so it neither mails output nor reports a broken file; upgrade it".to_owned());
        self.is_reported = true;
        Ok(())
    }

    /// A runner that starts removes the places from which its file has moved, with their problems.
    fn vacant_paths(&self, record: &Crontab) -> Vec<String> {
        let here = record
            .files
            .iter()
            .filter(|it| self.is_new && it.host == self.file.host && it.path != self.file.path);
        here.map(|it| it.path.clone())
            .filter(|path| place::is_vacant(path, self.file.path.as_ref()))
            .collect()
    }

    /// A refusal must not hold the lines back.
    async fn write(
        &mut self,
        name: &str,
        file: CrontabFile,
        lines: Option<Vec<CrontabLine>>,
        vacant_paths: Vec<String>,
    ) -> Result<(), Error> {
        let request = ReportCrontabRequest {
            namespace: self.server.namespace(),
            name: name.to_owned(),
            file: Some(file),
            lines: lines.map(|lines| CrontabLines { lines }),
            is_named: self.is_named,
            vacant_paths,
        };
        match self.server.call(request).await {
            Err(status)
                if matches!(status.code(), Code::InvalidArgument | Code::FailedPrecondition) =>
            {
                self.warn(format!(
                    "the server keeps no record of the crontab {name}: {}",
                    status.message()
                ));
                Ok(())
            }
            answer => Ok(answer.map(drop)?),
        }
    }

    fn point_out(
        &mut self,
        name: &str,
        record: &Crontab,
        server: &ListCrontabsResponse,
        content: Option<&Content>,
    ) {
        let mails_to_user =
            |line: &Line| line.mail_rule().is_some_and(|rule| rule.recipients.is_empty());
        if server.lacks_local_mail && content.is_some_and(|it| it.lines.iter().any(mails_to_user)) {
            self.warn("the output of lines without MAILTO only goes to their logs, because the server has no --alert-email; with MAILTO, it is mailed or raises an alert".to_owned());
        }
        if server.lacks_alert_receiver {
            self.warn("nobody will hear of a failed or missed run, because the server has no receiver for alerts; start it with --alert-email or --alert-webhook".to_owned());
        }
        let may_share = self.is_named || self.file.is_classic || record.is_named;
        let other =
            record.files.iter().map(CrontabFile::account).find(|it| *it != self.file.account());
        if let Some(other) = other.filter(|_| !may_share) {
            self.warn(format!(
                "{other} has the crontab {name} too, so each run happens on only one of the two; add --classic to run every line on both, or --name {name} to share the runs"
            ));
        }
    }

    fn warn(&mut self, message: String) {
        if !self.warnings.contains(&message) {
            tracing::warn!("{message}");
            self.warnings.insert(message);
        }
    }
}

/// A line that has left the file stays until its schedule is deleted, so that the notice of its removal has its place.
fn lines(content: &Content, plan: &Plan<'_>, record: &Crontab) -> Vec<CrontabLine> {
    let present = plan.assigned.iter().map(|it| {
        let line = &content.lines[it.line];
        CrontabLine {
            schedule_id: it.id.clone(),
            number: u32::try_from(line.number).unwrap_or(u32::MAX),
            name: line.name(),
            has_mail: line.mail_rule().is_some(),
            has_overlap_option: line.options.written.contains_key("overlap"),
        }
    });
    let surplus = BTreeSet::from_iter(plan.surplus.iter().map(|it| &it.id));
    let leaving = record.lines.iter().filter(|line| surplus.contains(&line.schedule_id));
    present.chain(leaving.cloned()).take(LINES_MAX).collect()
}

/// Returns whether there was a record.
pub(super) async fn delete(
    server: &Server,
    crontab: &str,
    keeps_removed_lines: bool,
) -> Result<bool, Error> {
    roster::remove_failed_job(server, crontab).await?;
    let request = DeleteCrontabRequest {
        namespace: server.namespace(),
        name: crontab.to_owned(),
        keeps_removed_lines,
    };
    Ok(unless(Code::Unimplemented, server.call(request).await)?.is_some_and(|it| it.has_existed))
}
