//! The state that all parts of one run share.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::cli::Options;
use crate::connections::Connections;
use crate::error::Error;
use crate::ledger::Ledger;
use crate::meter::{Meter, Phase};
use crate::report::Report;
use crate::script::{Plan, Script};
use crate::stats::Latencies;

pub(crate) struct Context {
    pub(crate) client: Connections,
    pub(crate) options: Options,
    /// The task queue belongs to this run only. Workflow ids begin with its name.
    pub(crate) queue: String,
    pub(crate) ledger: Ledger,
    next_workflow: AtomicU64,
}

impl Context {
    pub(crate) async fn connect(options: Options) -> Result<Arc<Self>, Error> {
        let api_key = options.api_key.clone();
        let client =
            Connections::connect(&options.target, api_key, &options.namespace, options.connections)
                .await?;
        let run = uuid::Uuid::new_v4().simple().to_string();
        Ok(Arc::new(Self {
            client,
            queue: format!("load-{}", &run[..8]),
            options,
            ledger: Ledger::default(),
            next_workflow: AtomicU64::new(0),
        }))
    }

    /// Returns an unused workflow id and the workflow's plan.
    pub(crate) fn new_workflow(&self, script: Script) -> (String, Plan) {
        let number = self.next_workflow.fetch_add(1, Ordering::Relaxed);
        let workflow_id = match self.options.random_ids {
            true => uuid::Uuid::new_v4().to_string(),
            false => format!("{}-{number}", self.queue),
        };
        let padding = "x".repeat(self.options.payload_bytes);
        let echo = format!("echo-{number}{padding}");
        (workflow_id, Plan { script, echo })
    }

    /// Begins a phase.
    pub(crate) fn meter(&self) -> Result<Meter, Error> {
        Meter::start(self.options.processes(), Some(&self.client))
    }

    /// Ends a phase that has one latency for each unit.
    pub(crate) fn finish(
        &self,
        meter: Meter,
        name: impl Into<String>,
        unit: &'static str,
        latencies: &Latencies,
    ) -> Result<Phase, Error> {
        Ok(meter.stop(Some(&self.client))?.timed_phase(name, unit, latencies))
    }

    pub(crate) fn report(&self, phases: Vec<Phase>) -> Report {
        Report {
            scenario: self.options.scenario.name(),
            concurrency: self.options.concurrency,
            phases,
            findings: self.ledger.findings(),
            retried_calls: self.client.traffic().retries,
        }
    }
}
