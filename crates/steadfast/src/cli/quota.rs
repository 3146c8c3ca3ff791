//! `steadfast quota`: shows and changes quotas.

use access::ALL;
use proto::steadfast::api::v1::{
    ListQuotasRequest, ListQuotasResponse, Quota, QuotaStatus, SetQuotaRequest,
};

use super::connect::Server;
use super::error::Result;
use super::page::Style;
use super::print::{json, table};
use crate::config::TextOrJson;
use crate::config::quota_command::{QuotaArguments, QuotaCommand, Whose};

const NONE: &str = "No quota applies. steadfast quota set makes one.\n";

pub(super) async fn quota(asked: &QuotaArguments, style: Style) -> Result<String> {
    let server = Server::connect(&asked.remote).await?;
    let quotas = match &asked.command {
        QuotaCommand::List { namespace } => {
            let namespace = namespace.as_deref();
            list(&server.listing(namespace), namespace).await?
        }
        QuotaCommand::Set {
            whose,
            requests_per_second,
            starts_per_second,
            concurrent_requests,
            open_executions,
        } => {
            let old = applying(&server, whose).await?.and_then(|it| it.quota).unwrap_or_default();
            let quota = Quota {
                requests_per_second: requests_per_second.unwrap_or(old.requests_per_second),
                starts_per_second: starts_per_second.unwrap_or(old.starts_per_second),
                concurrent_requests: concurrent_requests.map_or(old.concurrent_requests, i64::from),
                open_executions: open_executions.map_or(old.open_executions, i64::from),
            };
            set(&server, whose, Some(quota)).await?
        }
        QuotaCommand::Remove(whose) => set(&server, whose, None).await?,
    };
    match asked.output {
        TextOrJson::Json => json(&ListQuotasResponse { quotas }),
        TextOrJson::Text
            if quotas.is_empty() && matches!(asked.command, QuotaCommand::Remove(_)) =>
        {
            Ok("Done. No quota applies now.\n".to_owned())
        }
        TextOrJson::Text if quotas.is_empty() => Ok(NONE.to_owned()),
        TextOrJson::Text => Ok(text(&quotas, style)),
    }
}

async fn list(server: &Server<'_>, namespace: Option<&str>) -> Result<Vec<QuotaStatus>> {
    let namespace = namespace.filter(|name| *name != ALL).unwrap_or_default().to_owned();
    Ok(server.call(ListQuotasRequest { namespace }).await?.quotas)
}

/// The quota that applies now: its own, or else the default.
async fn applying(server: &Server<'_>, whose: &Whose) -> Result<Option<QuotaStatus>> {
    let all = list(server, whose.namespace.as_deref()).await?;
    let found = match (&whose.namespace, &whose.principal) {
        (Some(name), _) => all.iter().find(|status| status.namespace == *name),
        (None, name) => [name.as_deref().unwrap_or(ALL), ALL]
            .into_iter()
            .find_map(|name| all.iter().find(|status| status.principal == name)),
    };
    Ok(found.cloned())
}

/// Returns the quota that applies afterwards, if one does.
async fn set(server: &Server<'_>, whose: &Whose, quota: Option<Quota>) -> Result<Vec<QuotaStatus>> {
    let namespace = whose.namespace.clone().unwrap_or_default();
    let principal = whose.principal.clone().unwrap_or_default();
    server.call(SetQuotaRequest { namespace, principal, quota }).await?;
    Ok(applying(server, whose).await?.into_iter().collect())
}

fn text(quotas: &[QuotaStatus], style: Style) -> String {
    let heading = ["QUOTA OF", "REQUESTS/S", "STARTS/S", "CONCURRENT", "OPEN", "REFUSED"];
    let row = |status: &QuotaStatus| {
        let cell = |of: fn(&Quota) -> f64| match (
            status.usage.as_ref().map(of),
            status.quota.as_ref().map_or(0.0, of),
        ) {
            (Some(used), 0.0) => format!("{used} (no limit)"),
            (Some(used), max) => format!("{used} of {max}"),
            (None, 0.0) => "-".to_owned(),
            (None, max) => max.to_string(),
        };
        let default = if status.is_default { " (default)" } else { "" };
        let whose = match (&*status.namespace, &*status.principal) {
            (ALL, _) => "each namespace (*)".to_owned(),
            (_, ALL) => "each caller (*)".to_owned(),
            ("", principal) => format!("{principal}{default}"),
            (namespace, _) => format!("namespace {namespace}{default}"),
        };
        [
            whose,
            cell(|quota| quota.requests_per_second),
            cell(|quota| quota.starts_per_second),
            cell(|quota| quota.concurrent_requests as f64),
            match status.namespace.is_empty() {
                true => "-".to_owned(),
                false => cell(|quota| quota.open_executions as f64),
            },
            status.usage.map_or_else(|| "-".to_owned(), |_| status.refused.to_string()),
        ]
    };
    table(heading, quotas.iter().map(row), style)
}
