//! A job queue, as far as a workflow hears of it.

use std::collections::BTreeMap;

use super::requests;
use super::script::{Played, Script};
use super::world::World;
use crate::machine::{JobNews, JobNewsKind, JobRequest, Message, MessageAnswer};
use crate::tests::words::Words;
use crate::workflows::workflow::input::Input;

/// By id.
pub(super) type Jobs = BTreeMap<String, Job>;

#[derive(Debug, Default)]
pub(super) struct Job {
    /// The run and the scheduled event. `None` if it was withdrawn before it came.
    requester: Option<(usize, i64)>,
    is_withdrawn: bool,
    has_ended: bool,
    /// Jobs that came later have larger ones.
    number: usize,
}

impl World {
    /// The queue `bad` refuses all jobs.
    pub(super) fn request_job(&mut self, request: &JobRequest) -> MessageAnswer {
        if request.job.queue == "bad" && !request.withdraws {
            return MessageAnswer::JobRefused("bad".to_owned());
        }
        let run = request.requester.run_id.parse().ok().and_then(|id| self.by_run_id(id));
        let requester =
            run.map(|run| (run, request.requester.number)).filter(|_| !request.withdraws);
        let new = Job { requester, number: self.jobs.len(), ..Job::default() };
        self.jobs.entry(request.job.id.clone()).or_insert(new).is_withdrawn |= request.withdraws;
        MessageAnswer::Started(String::new())
    }

    /// When all messages have arrived, the jobs that may run are those that activities wait for.
    pub(super) fn check_jobs(&self) -> Result<(), String> {
        let awaited = self.runs.iter().flat_map(|run| {
            run.state
                .jobs
                .iter()
                .filter(|(_, job)| !job.is_withdrawn)
                .map(|(_, job)| run.state.job_key(job).id)
        });
        let mut awaited = Vec::from_iter(awaited);
        awaited.sort();
        let alive = self.jobs.iter().filter(|(_, job)| !job.is_withdrawn && !job.has_ended);
        let alive = Vec::from_iter(alive.map(|(id, _)| id.clone()));
        if alive == awaited {
            Ok(())
        } else {
            Err(format!("jobs {alive:?}, but awaited are {awaited:?}"))
        }
    }
}

impl Script {
    /// `job starts scheduled=5`: news about the last job of that activity, or with `first` about its first one.
    pub(super) fn job(&mut self, words: &mut Words) -> Played {
        let what = words.verb()?;
        let requester = (self.target(words)?, words.number("scheduled").unwrap_or(5));
        let mut jobs = Vec::from_iter(
            self.world.jobs.iter_mut().filter(|(_, job)| job.requester == Some(requester)),
        );
        jobs.sort_by_key(|(_, job)| job.number);
        let (id, job) = if words.flag("first") { jobs.into_iter().next() } else { jobs.pop() }
            .ok_or("no such job")?;
        let value = requests::payloads(&words.text_or("value", "1"));
        let kind = match what.as_str() {
            "starts" => JobNewsKind::Started(()),
            "progresses" => JobNewsKind::Progress(value),
            "completes" => JobNewsKind::Completed(value),
            "fails" => JobNewsKind::Failed(requests::failure(words)),
            "goes" => JobNewsKind::Removed(()),
            _ => return Err(format!("no verb job {what}").into()),
        };
        job.has_ended |= !matches!(kind, JobNewsKind::Started(()) | JobNewsKind::Progress(_));
        let news = JobNews {
            scheduled_event_id: requester.1,
            job_id: id.clone(),
            worker: String::new(),
            kind: Some(kind),
        };
        self.step(requester.0, Input::Message(Message::JobNews(Box::new(news))))
    }
}
