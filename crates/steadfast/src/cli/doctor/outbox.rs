//! Checks the database of `--outbox`. It takes no lease, and claims no row.

use ui::Runbook;

use super::Finding;
use crate::config::Dev;

pub(super) async fn findings(dev: &Dev) -> Vec<Finding> {
    let outbox = match dev.outbox.settings() {
        Ok(Some(settings)) => settings.outbox,
        Ok(None) => return Vec::new(),
        Err(error) => return vec![Finding::urgent(format!("{error}."), "Correct the flag.")],
    };
    let place = outbox.place();
    let finding = match outbox.survey().await {
        Ok(survey) if survey.refused == 0 => {
            Finding::fine(format!("The outbox in {place} can be read."))
        }
        Ok(survey) => {
            let rows = text::counted(survey.refused, "refused row");
            Finding::note(format!("The outbox in {place} has {rows}."), "Read their errors.")
                .see(Runbook::Outbox)
        }
        Err(error) => {
            let problem = api::outbox::problem_of_error(&place, &error);
            Finding::urgent(problem.summary, problem.advice).see(Runbook::Outbox)
        }
    };
    vec![finding]
}
