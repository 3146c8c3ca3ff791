//! What the arguments `id`, `kind`, `queue`, `run_id` and `activity_id` name.

use proto::steadfast::api::v1::{FindWorkRequest, FoundWork, WorkKind};
use proto::temporal::api::common::v1::WorkflowExecution;

use crate::call::Call;
use crate::error::Error;
use crate::json::{Json, name, object, word};

/// How many are listed if an id names several things, or none.
const LISTED_MAX: usize = 10;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Target {
    pub kind: WorkKind,
    pub id: String,
    /// Of a job or a scheduler.
    pub queue: String,
    /// Empty means the latest run.
    pub run_id: String,
    /// An activity of the workflow.
    pub activity_id: String,
}

/// The kind that the tools call, for example, `function_run`.
pub(crate) fn kind_of(word: &str) -> WorkKind {
    WorkKind::from_str_name(&format!("WORK_KIND_{}", word.to_uppercase())).unwrap_or_default()
}

impl Target {
    pub(crate) fn new(kind: WorkKind, id: &str) -> Self {
        Self { kind, id: id.to_owned(), ..Self::default() }
    }

    /// The one thing of these kinds that the arguments name. It never guesses between several.
    pub(crate) async fn of(call: &Call, kinds: &[&str]) -> Result<Self, Error> {
        let mut target = Self {
            kind: kind_of(call.arguments.get("kind")),
            id: call.text("id"),
            queue: call.text("queue"),
            run_id: call.text("run_id"),
            activity_id: call.text("activity_id"),
        };
        if target.kind == WorkKind::Unspecified {
            if !target.activity_id.is_empty() {
                target.kind = WorkKind::Workflow;
            } else if !target.queue.is_empty() && kinds.contains(&"job") {
                target.kind = WorkKind::Job;
            }
        }
        let target = match target.kind {
            WorkKind::Unspecified => target.find(call, kinds).await?,
            WorkKind::Job if target.queue.is_empty() => target.find(call, &["job"]).await?,
            WorkKind::JobScheduler if target.queue.is_empty() => {
                target.find(call, &["job_scheduler"]).await?
            }
            _ => target,
        };
        if target.kind != WorkKind::Workflow {
            call.arguments.refuse(&["activity_id"], "anything but a workflow")?;
        }
        Ok(target)
    }

    async fn find(self, call: &Call, kinds: &[&str]) -> Result<Self, Error> {
        let request = FindWorkRequest {
            namespace: call.namespace(),
            text: self.id.clone(),
            is_exact: true,
            kinds: kinds.iter().map(|kind| kind_of(kind).into()).collect(),
            ..Default::default()
        };
        let mut found = call.ask(request.clone()).await?.found;
        // A task queue often has the name of what runs on it.
        if found.iter().any(|it| it.kind() != WorkKind::TaskQueue) {
            found.retain(|it| it.kind() != WorkKind::TaskQueue);
        }
        // So does a job queue.
        if found.iter().any(|it| it.kind() == WorkKind::JobQueue) {
            found.retain(|it| it.kind() != WorkKind::JobScheduler || it.id != it.job_queue);
        }
        let listed = |found: &[FoundWork]| Json::from_iter(found.iter().take(LISTED_MAX).map(row));
        match found.as_slice() {
            [only] => {
                let is_run = only.run_id.eq_ignore_ascii_case(self.id.trim());
                let run_id = if is_run { only.run_id.clone() } else { self.run_id };
                Ok(Self {
                    run_id,
                    queue: only.job_queue.clone(),
                    ..Self::new(only.kind(), &only.id)
                })
            }
            [] => {
                let request = FindWorkRequest { is_exact: false, kinds: Vec::new(), ..request };
                let similar = call.ask(request).await?.found;
                let begin = Json::Own(format!(
                    "Nothing that this tool takes ({}) has the id ",
                    kinds.join(", ")
                ));
                let end = " in this namespace. The tool search finds ids by a part.".into();
                Err(Error::said([begin, name(self.id), end])
                    .and(object! { "similar": listed(&similar) }))
            }
            several => {
                Err(Error::own("Several things have this id. Add `kind`, and `queue` for a job.")
                    .and(object! { "choices": listed(several) }))
            }
        }
    }

    pub(crate) fn execution(&self) -> Option<WorkflowExecution> {
        client::parts::execution(&self.id, &self.run_id)
    }

    /// The workflow and the id of the activity. A standalone activity has no workflow.
    pub(crate) fn activity(&self) -> Option<(String, String)> {
        match self.kind {
            WorkKind::Activity => Some((String::new(), self.id.clone())),
            _ if self.activity_id.is_empty() => None,
            _ => Some((self.id.clone(), self.activity_id.clone())),
        }
    }

    /// The arguments that name it.
    pub(crate) fn json(&self) -> Json {
        let queue = (self.kind != WorkKind::JobQueue).then(|| name(&self.queue));
        object! {
            "kind": word(self.kind.as_str_name(), "WORK_KIND_"), "id": name(&self.id), "queue": queue,
            "run_id": name(&self.run_id), "activity_id": name(&self.activity_id),
        }
    }
}

pub(crate) fn row(found: &FoundWork) -> Json {
    let (queue, run_id) = (found.job_queue.clone(), found.run_id.clone());
    Target { queue, run_id, ..Target::new(found.kind(), &found.id) }.json().and(object! {
        "name": name(&found.name), "state": name(found.state.replace([' ', '-'], "_")),
        "own_id": name(&found.own_id), "created": found.create_time,
    })
}
