use std::sync::Arc;

use engine::execution::{Execution, Kind};
use engine::explain::{self, Standalone, Surroundings, Workflow};
use engine::jobs::api::JobKey;
use engine::routing::deployment::Directive;
use engine::workflows::workflow::State;
use proto::steadfast::api::v1::{
    Evidence, ExplainExecutionRequest, ExplainExecutionResponse, Explanation, Level, Reason, Span,
    Text, span,
};
use tonic::Code;

use crate::diagnosis::schedules::schedule_of;
use crate::diagnosis::surroundings::{Around, Inquiry};
use crate::{Call, WireError, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata, .. }: Call<ExplainExecutionRequest>,
) -> Result<ExplainExecutionResponse, WireError> {
    let inquiry = &Inquiry::new(&frontend, true);
    let around =
        Around { frontend: &frontend, namespace: &namespace, metadata: &metadata, inquiry };
    let server = around.server().await;
    let mut explanation = match execution(around, request, &server).await {
        // If the store is not available, the execution cannot be read, and does not progress for the same reason.
        Err(error) if error.code == Code::Unavailable => {
            let fault = around.server().await.fault.ok_or(error)?;
            explain::unreadable(&fault)
        }
        explained => explained?,
    };
    if frontend.access.is_on() && explanation.reason() == Reason::Terminated {
        explanation.evidence.push(unchecked_name());
    }
    Ok(ExplainExecutionResponse { explanation: Some(explanation) })
}

/// With access control, people take the name in a history for that of a principal.
fn unchecked_name() -> Evidence {
    let text = "Callers choose their own name. The audit log has the checked one, for this call or for its batch operation.";
    let span = Span { value: Some(span::Value::Text(text.to_owned())), ..Span::default() };
    Evidence { level: Level::Info.into(), text: Some(Text { spans: vec![span] }) }
}

async fn execution(
    around: Around<'_>,
    request: ExplainExecutionRequest,
    server: &Surroundings,
) -> Result<Explanation, WireError> {
    let run_id = validate::run_id(&request.run_id, "Invalid RunId.")?;
    if !request.job_queue.is_empty() {
        return around.job(&JobKey { queue: request.job_queue, id: request.job_id }, server).await;
    }
    if !request.function_run_id.is_empty() {
        return around.function_run(&request.function_run_id, server).await;
    }
    if !request.function_id.is_empty() {
        return around.function(&request.function_id, server).await;
    }
    let ids = (&*request.workflow_id, &*request.activity_id, &*request.schedule_id);
    let explanation = match ids {
        ("", "", "") => {
            let text = "set workflow_id, activity_id, schedule_id, job_queue, function_id or function_run_id: what to explain";
            return Err(WireError::invalid(text));
        }
        ("", "", id) => schedule_of(around, id, server, true).await?,
        ("", id, _) => {
            let now = server.now;
            let look = move |state: &Execution| Some(Standalone::of(state.activity()?, now));
            let shards = &around.frontend.node.shards;
            let id: Arc<str> = id.into();
            let found =
                shards.read_execution(around.namespace, Kind::Activity, id, run_id, look).await?;
            let found =
                found.ok_or_else(|| WireError::not_found("activity not found".to_owned()))?;
            let name = found.queue_name();
            let survey = &around.inquiry.survey;
            survey.include([(around.namespace.id, Arc::clone(&name.name))]).await;
            let queue = around.queue(&name, found.id(), &Directive::default()).await;
            let line = around.line(&found.unstarted).await;
            let server =
                Surroundings { queues: [(name, queue)].into(), line, ..around.surveyed(server) };
            explain::standalone(&found, &server)
        }
        (id, "", _) => around.workflow(id, run_id, server, 0, true).await?,
        (id, activity, _) => {
            let (wanted, now) = (activity.to_owned(), server.now);
            let look = move |state: &State| Workflow::of_activity(state, &wanted, now);
            let shards = &around.frontend.node.shards;
            let alone =
                shards.read(around.namespace, id, run_id, look).await?.ok_or_else(|| {
                    let text = format!("workflow {id} has no pending activity {activity}");
                    WireError::not_found(text)
                })?;
            explain::activity(&alone, &around.of(&alone, server).await)
        }
    };
    Ok(explanation)
}
