//! What a worker's writes get. None of them reaches the server.

use bytes::Bytes;
use tonic::{Code, Status};

use super::StandIn;
use super::grpc::{decode, encode};
use crate::api;

impl StandIn {
    /// Programs make the acknowledged calls at each start. Only success suits them all: one that uses the existing workflow, or
    /// that replaces its schedule, expects no error. A start has no run id, so that later reads find the server's current run.
    pub(super) fn discard(&self, method: &str, request: Bytes) -> Result<Bytes, Status> {
        self.seen.send_modify(|seen| seen.refused_calls.extend([method.to_owned()]));
        let text = format!(
            "steadfast replay does not pass {method} on; skip this call if STEADFAST_REPLAY is set"
        );
        match method {
            "StartWorkflowExecution" => {
                let start: api::StartWorkflowExecutionRequest = decode(request)?;
                self.remember_start(start.workflow_id);
                encode(&api::StartWorkflowExecutionResponse { started: true, ..Default::default() })
            }
            "SignalWithStartWorkflowExecution" => {
                let start: api::SignalWithStartWorkflowExecutionRequest = decode(request)?;
                self.remember_start(start.workflow_id);
                Ok(Bytes::new())
            }
            "CreateSchedule" => self.remember_schedule(decode(request)?),
            "UpdateSchedule" | "PatchSchedule" | "DeleteSchedule" => Ok(Bytes::new()),
            "RegisterNamespace" | "AddSearchAttributes" => Err(Status::already_exists(text)),
            _ => Err(Status::permission_denied(text)),
        }
    }

    /// The report names each one, so that a start which stood for real work can be made again.
    fn remember_start(&self, workflow_id: String) {
        self.seen.send_modify(|seen| seen.discarded_starts.extend([workflow_id]));
    }

    fn remember_schedule(&self, request: api::CreateScheduleRequest) -> Result<Bytes, Status> {
        let description = api::DescribeScheduleResponse {
            schedule: request.schedule,
            info: Some(Default::default()),
            memo: request.memo,
            ..Default::default()
        };
        self.seen.send_modify(|seen| seen.schedules.extend([(request.schedule_id, description)]));
        Ok(Bytes::new())
    }

    /// SDKs describe a schedule before they update it, and the server lacks one that is new in this deploy.
    pub(super) async fn describe_schedule(&self, request: Bytes) -> Result<Bytes, Status> {
        let asked: api::DescribeScheduleRequest = decode(request.clone())?;
        match self.pass_on("DescribeSchedule", request).await {
            Err(status) if status.code() == Code::NotFound => {
                encode(self.seen.borrow().schedules.get(&asked.schedule_id).ok_or(status)?)
            }
            answer => answer,
        }
    }
}
