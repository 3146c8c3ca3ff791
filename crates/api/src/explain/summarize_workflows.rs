use proto::steadfast::api::v1::{
    SummarizeWorkflowsRequest, SummarizeWorkflowsResponse, WorkflowSummary,
};

use crate::diagnosis::context::{Diagnosis, Inquiry};
use crate::{Call, WireError, validate};

const EXECUTIONS_MAX: usize = 200;

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata, .. }: Call<SummarizeWorkflowsRequest>,
) -> Result<SummarizeWorkflowsResponse, WireError> {
    if request.executions.len() > EXECUTIONS_MAX {
        let text = format!("a request may name at most {EXECUTIONS_MAX} workflows");
        return Err(WireError::invalid(text));
    }
    let inquiry = &Inquiry::new(&frontend, false);
    let diagnosis =
        Diagnosis { frontend: &frontend, namespace: &namespace, metadata: &metadata, inquiry };
    let (mut places, mut workflows) = (Vec::new(), Vec::new());
    for (place, execution) in request.executions.iter().enumerate() {
        if let Ok(run_id) = validate::run_id(&execution.run_id, "") {
            places.push(place);
            workflows.push((execution.workflow_id.as_str(), run_id));
        }
    }
    let found = diagnosis.summaries(&workflows, &diagnosis.server().await).await;
    let mut summaries = vec![WorkflowSummary::default(); request.executions.len()];
    places.into_iter().zip(found).for_each(|(place, summary)| summaries[place] = summary);
    Ok(SummarizeWorkflowsResponse { summaries })
}
