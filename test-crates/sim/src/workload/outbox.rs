//! An application that commits work to its outbox, and the check that the server has accepted each piece once.

use std::sync::Arc;

use client::parts;
use futures_util::future::join_all;
use proto::steadfast::api::v1::{ListEventsRequest, ReadJobsRequest};
use proto::steadfast::jobs::v1::{Batch, JobState, List, Operation, operation, outcome};
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::{
    GetWorkflowExecutionHistoryRequest, RegisterNamespaceRequest,
};
use serde_json::{Value, json};
use store::outbox::Lane;

use super::sdk::Sdk;
use crate::app_database::AppDatabase;
use crate::cluster::Cluster;
use crate::scheduler::{self, Millis, sleep};
use crate::{chance, trace};

/// They are in two sets.
const QUEUES: [&str; 2] = ["plain", "{tag}tagged"];
const SIGNALS: [&str; 3] = ["first", "second", "third"];
const EVENT: &str = "order";

/// Each of its transactions has a job in each queue, an event, and a workflow with its signals.
pub(crate) struct Application {
    sdk: Sdk,
    database: Arc<AppDatabase>,
}

impl Application {
    pub(crate) const NAMESPACE: &str = "outbox";

    pub(crate) fn new(cluster: &Arc<Cluster>, database: Arc<AppDatabase>) -> Self {
        Self { sdk: Sdk::new(cluster, Self::NAMESPACE), database }
    }

    /// Commits until a time, and waits until the outbox is empty. Returns the marks of the transactions, sorted.
    pub(crate) async fn play(&self, until: Millis) -> Vec<String> {
        let request = RegisterNamespaceRequest {
            namespace: Self::NAMESPACE.to_owned(),
            workflow_execution_retention_period: parts::millis_of(24 * 3_600_000),
            ..Default::default()
        };
        super::create(&self.sdk, Self::NAMESPACE, &request).await;
        let marks = Vec::from_iter((10..50).map(|number| format!("t{number}")));
        let commit = async |mark: &String| {
            sleep(chance::within(0..until.saturating_sub(scheduler::now()).max(1))).await;
            self.database.commit(rows_of(mark)).await;
        };
        join_all(marks.iter().map(commit)).await;
        while !self.database.is_empty() {
            sleep(100).await;
        }
        marks
    }

    pub(crate) async fn verify(&self, marks: &[String]) -> Option<()> {
        for queue in QUEUES {
            compare(queue, self.jobs_of(queue).await?, marks);
        }
        compare("the events", self.events().await?, marks);
        for mark in marks {
            let signals = self.signals_of(mark).await?;
            if signals != SIGNALS {
                trace::problem(format_args!("the workflow {mark} has the signals {signals:?}"));
            }
            trace::count("transactions of an application");
        }
        Some(())
    }

    async fn jobs_of(&self, queue: &str) -> Option<Vec<String>> {
        let list = List { state: JobState::Waiting.into(), ..List::default() };
        let kind = Some(operation::Kind::List(list));
        let operations = vec![Operation { queue: queue.to_owned(), kind, ..Operation::default() }];
        let batch = Some(Batch { operations, ..Batch::default() });
        let request = ReadJobsRequest { namespace: Self::NAMESPACE.to_owned(), batch };
        match self.sdk.must(queue, &request).await?.outcomes.pop()?.kind? {
            outcome::Kind::Jobs(found) => {
                Some(found.jobs.into_iter().map(|job| job.name).collect())
            }
            _ => Some(Vec::new()),
        }
    }

    async fn events(&self) -> Option<Vec<String>> {
        let (namespace, name) = (Self::NAMESPACE.to_owned(), EVENT.to_owned());
        let request = ListEventsRequest { namespace, name, ..Default::default() };
        let mark_of = |json: &str| {
            let event: Value = serde_json::from_str(json).unwrap_or_default();
            event["data"]["mark"].as_str().unwrap_or_default().to_owned()
        };
        Some(
            self.sdk
                .must(EVENT, &request)
                .await?
                .events
                .iter()
                .map(|it| mark_of(&it.json))
                .collect(),
        )
    }

    async fn signals_of(&self, mark: &str) -> Option<Vec<String>> {
        let request = GetWorkflowExecutionHistoryRequest {
            namespace: Self::NAMESPACE.to_owned(),
            execution: Some(WorkflowExecution {
                workflow_id: mark.to_owned(),
                ..Default::default()
            }),
            ..Default::default()
        };
        let events = self.sdk.must(mark, &request).await?.history?.events.into_iter();
        let signals = events.filter_map(|event| match event.attributes? {
            Attributes::WorkflowExecutionSignaledEventAttributes(it) => Some(it.signal_name),
            _ => None,
        });
        Some(signals.collect())
    }
}

fn rows_of(mark: &str) -> Vec<(Lane, Value, Value)> {
    let start = json!({"kind": "start_workflow", "workflow_type": "T", "workflow_id": mark, "task_queue": "q"});
    let signal = |name| json!({"kind": "signal", "workflow_id": mark, "signal": name});
    let of_workflow = [start]
        .into_iter()
        .chain(SIGNALS.map(signal))
        .map(|request| (Lane::Workflows, request, json!([])));
    let job =
        |queue| (Lane::Jobs, json!({"kind": "add_job", "queue": queue, "name": mark}), json!({}));
    let event = (Lane::Events, json!({"kind": "send_event", "name": EVENT}), json!({"mark": mark}));
    of_workflow.chain(QUEUES.map(job)).chain([event]).collect()
}

fn compare(what: &str, mut found: Vec<String>, committed: &[String]) {
    found.sort();
    if found != committed {
        trace::problem(format_args!("{what}: the server has {found:?}, for {committed:?}"));
    }
}
