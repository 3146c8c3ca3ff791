//! Scenarios with limit rules for workflows and activities. [`worker`] runs them.

mod worker;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use client::{parts, payload};
use futures_util::future::join;
use proto::steadfast::api::v1::limit_rule::Subject;
use proto::steadfast::api::v1::{LimitRule, ListLimitRulesRequest, SetLimitRuleRequest};
use proto::temporal::api::common::v1::{ActivityType, WorkflowType};
use proto::temporal::api::enums::v1::{WorkflowExecutionStatus as Status, WorkflowIdReusePolicy};
use proto::temporal::api::workflowservice::v1::*;
use tonic::Code;

use self::worker::{End, LIMITED, PACED, Plan, QUEUE, TASK_TIME, Worker, retry_policy};
use super::permits::excesses;
use crate::api;
use crate::scenarios::NAMESPACE;
use crate::world::{Caller, Millis, lock};

/// The limits for each key.
const WORKFLOWS_MAX: usize = 2;
const ACTIVITIES_MAX: usize = 1;
const PACE: Millis = 500;
/// After about so long, a node answers although another one has not read a new rule. It does not wait for a silent node at all.
/// Such a node applies the rule a little later (docs/guides/limits-per-key.md).
const UNCONFIRMED_AFTER: Millis = 2900;
const MISSED_RULE_APPLIES: Millis = 4000;
const KEYS: [&str; 2] = ["key-a", "key-b"];
/// The type of the workflows that no rule covers.
const FREE: &str = "Free";

pub(super) struct Limits {
    caller: Caller,
    worker: Worker,
    /// The type and the plan of each workflow, by id.
    started: Mutex<BTreeMap<String, (&'static str, Plan)>>,
    /// From this time on, every node has the rules.
    rules_apply_at: Mutex<Millis>,
}

impl Limits {
    pub(super) fn new(caller: Caller) -> Arc<Self> {
        let worker = Worker { caller: caller.clone(), ledger: Arc::default() };
        Arc::new(Self {
            caller,
            worker,
            started: Mutex::default(),
            rules_apply_at: Mutex::default(),
        })
    }

    pub(super) async fn prepare(&self) -> Option<()> {
        let rule = |name: &str, subject: Subject, kind: &str| LimitRule {
            name: name.to_owned(),
            subject: subject.into(),
            r#type: kind.to_owned(),
            key: String::from("task.input[0].key"),
            ..LimitRule::default()
        };
        let rules = [
            LimitRule {
                concurrency: WORKFLOWS_MAX as u32,
                ..rule("workflows", Subject::Workflows, LIMITED)
            },
            LimitRule {
                concurrency: ACTIVITIES_MAX as u32,
                ..rule("activities", Subject::Activities, LIMITED)
            },
            LimitRule {
                rate: 1,
                rate_period: parts::millis_of(PACE),
                ..rule("pace", Subject::Activities, PACED)
            },
        ];
        let began = self.caller.now();
        for rule in rules {
            let request = SetLimitRuleRequest { namespace: NAMESPACE.to_owned(), rule: Some(rule) };
            self.caller.must("a limit rule", &request).await?;
        }
        let now = self.caller.now();
        if now - began >= UNCONFIRMED_AFTER || self.caller.may_have_had_silent_node() {
            *lock(&self.rules_apply_at) = now + MISSED_RULE_APPLIES;
        }
        Some(())
    }

    pub(super) async fn work(&self) {
        join(self.worker.poll_workflow_tasks(), self.worker.poll_activities()).await;
    }

    pub(super) async fn play(&self, mark: &str) -> Option<()> {
        let caller = &self.caller;
        let until_rules_apply = lock(&self.rules_apply_at).saturating_sub(caller.now());
        if until_rules_apply > 0 {
            caller.sleep(until_rules_apply).await;
        }
        let plan = Plan {
            key: caller.one_of(&KEYS).to_owned(),
            activities: vec![LIMITED.to_owned(); caller.below(3) as usize],
            fails_once: caller.percent(20),
            end: caller.one_of(&[End::Complete, End::Complete, End::ContinueAsNew]),
        };
        match caller.below(10) {
            0..2 => self.crowd(mark, plan).await,
            2..4 => self.terminated(mark, plan).await,
            4..6 => self.standalone_activity(mark, &plan).await,
            6 => self.paced(mark).await,
            _ => self.run(mark, caller.one_of(&[LIMITED, FREE]), plan).await,
        }
    }

    /// Takes all permits of each key at once.
    pub(super) async fn finish(&self, mark: &str) -> Option<()> {
        for key in KEYS {
            let plan = Plan { key: key.to_owned(), end: End::Never, ..Plan::default() };
            let ids =
                Vec::from_iter((0..WORKFLOWS_MAX).map(|number| format!("{mark}.{key}.{number}")));
            for id in &ids {
                self.start(id, LIMITED, plan.clone()).await?;
                let mut backoff = self.caller.backoff();
                while !lock(&self.worker.ledger).begun.contains_key(id) {
                    backoff.wait().await;
                }
            }
            for id in &ids {
                self.terminate(id).await?;
            }
            self.standalone_activity(&format!("{mark}.{key}"), &plan).await?;
        }
        Some(())
    }

    pub(super) async fn verify(&self) -> Option<()> {
        let started = lock(&self.started).clone();
        for (id, (_, plan)) in &started {
            let planned =
                if plan.end == End::Never { Status::Terminated } else { Status::Completed };
            let status = self.status(id).await?;
            self.caller.check(
                status == planned,
                id,
                format_args!("it is {status:?}, and not {planned:?}"),
            );
        }
        let request = ListLimitRulesRequest { namespace: NAMESPACE.to_owned() };
        for LimitRule { name, waiting, .. } in self.caller.must("all rules", &request).await?.rules
        {
            self.caller.check(
                waiting == 0,
                &name,
                format_args!("{waiting} still wait for this rule"),
            );
        }
        let mut ledger = lock(&self.worker.ledger);
        let limited = started.iter().filter(|(_, (kind, _))| *kind == LIMITED);
        let workflows = excesses(
            limited.filter_map(|(id, (_, plan))| ledger.permit_of(id, &plan.key)),
            WORKFLOWS_MAX,
        );
        let activities =
            excesses(ledger.attempts.remove(LIMITED).unwrap_or_default(), ACTIVITIES_MAX);
        workflows.into_iter().chain(activities).for_each(|excess| self.caller.problem(excess));
        Some(())
    }

    /// More workflows with one key than its limit allows.
    async fn crowd(&self, mark: &str, mut plan: Plan) -> Option<()> {
        plan.activities.truncate(1);
        let ids = Vec::from_iter((0..=WORKFLOWS_MAX).map(|number| format!("{mark}.{number}")));
        for id in &ids {
            self.start(id, LIMITED, plan.clone()).await?;
        }
        for id in ids.iter().rev() {
            self.await_end(id).await?;
        }
        Some(())
    }

    /// A workflow ends while it or its activities have permits, or wait for them.
    async fn terminated(&self, id: &str, plan: Plan) -> Option<()> {
        self.start(id, LIMITED, Plan { end: End::Never, ..plan }).await?;
        self.caller.sleep(self.caller.one_of(&[0, 100, 500])).await;
        self.terminate(id).await
    }

    async fn paced(&self, id: &str) -> Option<()> {
        let plan =
            Plan { key: id.to_owned(), activities: vec![PACED.to_owned(); 4], ..Plan::default() };
        let started = self.caller.now();
        self.run(id, FREE, plan).await?;
        let starts = lock(&self.worker.ledger).paced.remove(id).unwrap_or_default();
        for (earlier, start) in (0..).zip(starts) {
            self.caller.check_not_early(id, start, started + earlier * PACE);
        }
        self.caller.count("rates of limit rules");
        Some(())
    }

    async fn standalone_activity(&self, id: &str, plan: &Plan) -> Option<()> {
        let start = StartActivityExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            identity: String::from("starter"),
            request_id: parts::request_id(),
            activity_id: id.to_owned(),
            activity_type: Some(ActivityType { name: LIMITED.to_owned() }),
            task_queue: parts::queue(QUEUE),
            input: Some(payload::of_json(plan)),
            start_to_close_timeout: parts::millis_of(TASK_TIME),
            retry_policy: retry_policy(),
            ..Default::default()
        };
        let run_id = self.caller.must(id, &start).await?.run_id;
        let poll = PollActivityExecutionRequest {
            namespace: start.namespace,
            activity_id: start.activity_id,
            run_id,
        };
        while self.caller.must(id, &poll).await?.outcome.is_none() {}
        self.caller.count("standalone activities under limit rules");
        Some(())
    }

    async fn run(&self, id: &str, kind: &'static str, plan: Plan) -> Option<()> {
        self.start(id, kind, plan).await?;
        self.await_end(id).await
    }

    async fn start(&self, id: &str, kind: &'static str, plan: Plan) -> Option<()> {
        let request = StartWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            workflow_type: Some(WorkflowType { name: kind.to_owned() }),
            workflow_task_timeout: parts::millis_of(TASK_TIME),
            workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
            ..api::start(QUEUE, id, Some(payload::of_json(&plan)))
        };
        self.caller.must(id, &request).await?;
        lock(&self.started).insert(id.to_owned(), (kind, plan));
        self.caller.count("workflows under limit rules");
        Some(())
    }

    async fn terminate(&self, id: &str) -> Option<()> {
        lock(&self.worker.ledger).note_ending(id, self.caller.now());
        let request = TerminateWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            workflow_execution: parts::execution(id, ""),
            ..Default::default()
        };
        self.caller.may(id, &request, Code::NotFound).await.map(drop)
    }

    async fn await_end(&self, id: &str) -> Option<()> {
        let mut backoff = self.caller.backoff();
        while matches!(self.status(id).await?, Status::Running | Status::ContinuedAsNew) {
            backoff.wait().await;
        }
        Some(())
    }

    async fn status(&self, id: &str) -> Option<Status> {
        let request = DescribeWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            execution: parts::execution(id, ""),
        };
        Some(
            self.caller
                .must(id, &request)
                .await?
                .workflow_execution_info
                .unwrap_or_default()
                .status(),
        )
    }
}
