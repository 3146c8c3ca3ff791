//! Workflows with a timer and an activity, whose starts show what a take-over loses.

use std::sync::Arc;

use proto::temporal::api::workflowservice::v1::DescribeWorkflowExecutionRequest;
use tokio::task::JoinSet;
use workloads::api::NAMESPACE;
use workloads::workflows::{Activity, Plan, Step, start};

use super::{Workload, await_end, create};
use crate::chance;
use crate::scheduler::{self, Millis, sleep};
use crate::shared::Shared;

/// A start that a site has acknowledged. Its commit lies between the two times.
#[derive(Clone)]
pub(crate) struct Probe {
    pub(crate) id: String,
    pub(crate) sent: Millis,
    pub(crate) acknowledged: Millis,
}

impl Workload {
    /// Starts probes and a worker for them, until it is dropped.
    pub(crate) async fn probe(self: Arc<Self>, site: &'static str, probes: Shared<Vec<Probe>>) {
        self.start_worker(&self.workflows);
        let mut clients = JoinSet::new();
        for number in 0..u64::MAX {
            let (sdk, probes, id) =
                (self.client(NAMESPACE), probes.clone(), format!("{site}-{number}"));
            clients.spawn(async move {
                // After the timer, the standby may have the start, but not the attempt.
                let steps = vec![
                    Step::Timer { millis: chance::within(1..3_000) },
                    Step::Activities(vec![Activity { failures: 0, once: false }]),
                ];
                let sent = scheduler::now();
                if create(&sdk, &id, &start(NAMESPACE, &Plan::new(&id, steps))).await {
                    probes.lock().push(Probe { id, sent, acknowledged: scheduler::now() });
                }
            });
            sleep(chance::within(200..1_000)).await;
        }
    }

    /// Waits until these probes have ended. Returns those that the site does not have.
    pub(crate) async fn finish_probes(&self, probes: Vec<Probe>) -> Vec<Probe> {
        let (sdk, mut lost) = (self.client(NAMESPACE), Vec::new());
        for probe in probes {
            let request = DescribeWorkflowExecutionRequest {
                namespace: NAMESPACE.to_owned(),
                execution: client::parts::execution(&probe.id, ""),
            };
            match sdk.call(&probe.id, &request).await {
                Ok(_) => await_end(&sdk, &probe.id).await,
                Err(_) => lost.push(probe),
            }
        }
        lost
    }

    /// Whether an attempt of an activity has reached workers of both.
    pub(crate) fn shares_attempts_with(&self, other: &Self) -> bool {
        self.workflows.shares_attempts_with(&other.workflows)
    }
}
