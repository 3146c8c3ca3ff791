use engine::values::limits::Limits;
use engine::values::time::duration;
use proto::steadfast::api::v1::{
    ChangeRecurringWorkRequest, ChangeRecurringWorkResponse, RecurringAction, RecurringKind,
};
use proto::{GRACE_PERIODS, GRACE_PERIODS_IN_WORDS};
use uuid::Uuid;

use super::{checked_key, cron_functions, cron_workflows, job_schedulers, schedules, unknown_kind};
use crate::{Call, WireError, validate};

/// In bytes, as for the notes of a schedule.
const REASON_MAX: usize = 1000;

pub(crate) async fn handle(
    Call { frontend, mut request, namespace, .. }: Call<ChangeRecurringWorkRequest>,
) -> Result<ChangeRecurringWorkResponse, WireError> {
    let key = checked_key(request.key.clone(), &frontend.limits)?;
    check(&request, &frontend.limits)?;
    if request.request_id.is_empty() {
        request.request_id = Uuid::new_v4().to_string();
    }
    let changed = match key.kind() {
        RecurringKind::Schedule => schedules::change(&frontend, &namespace, &key, &request).await,
        RecurringKind::CronWorkflow => {
            cron_workflows::change(&frontend, &namespace, &key, &request).await
        }
        RecurringKind::JobScheduler => {
            job_schedulers::change(&frontend, &namespace, &key, &request).await
        }
        RecurringKind::CronFunction => {
            cron_functions::change(&frontend, &namespace, &key, &request).await
        }
        RecurringKind::Unspecified => Err(unknown_kind()),
    };
    changed.map(|()| ChangeRecurringWorkResponse {})
}

fn check(request: &ChangeRecurringWorkRequest, limits: &Limits) -> Result<(), WireError> {
    validate::request_id(&request.request_id, limits)?;
    if request.reason.len() > REASON_MAX {
        return Err(WireError::invalid(format!("The reason may have at most {REASON_MAX} bytes.")));
    }
    let refusal = match (request.action(), request.grace_period.as_ref()) {
        (RecurringAction::Unspecified, _) => {
            "Set the action: RUN, PAUSE, RESUME or SET_GRACE_PERIOD."
        }
        (_, None) => return Ok(()),
        (RecurringAction::SetGracePeriod, grace) if GRACE_PERIODS.contains(&duration(grace)) => {
            return Ok(());
        }
        (RecurringAction::SetGracePeriod, _) => {
            let refusal = format!("The grace period must be {GRACE_PERIODS_IN_WORDS}.");
            return Err(WireError::invalid(refusal));
        }
        _ => "Only the action SET_GRACE_PERIOD takes a grace period.",
    };
    Err(WireError::invalid(refusal))
}
