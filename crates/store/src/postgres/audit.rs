//! Reads the audit log.

use super::encoding::escape_owned;
use super::pool::Read;
use super::row::{bytes, text};
use super::statement::{Parameters, bigint};
use crate::audit::{AuditEntry, AuditPage, AuditQuery};

/// Nodes may give their entries the same time. A cursor is a time, so a page must not end between them, and reads this many
/// rows beyond its limits.
const BEYOND: i64 = 32;

pub(super) fn list(query: AuditQuery) -> Read<AuditPage> {
    let mut parameters = Parameters::default();
    let of_namespace = query.namespace.map(|id| format!("namespace = {}", parameters.bind(id)));
    // The inner query only walks an index. If it applied the other conditions, too, nothing would bound its work.
    let indexed = match (query.is_refusal, &of_namespace) {
        (Some(true), _) => "refusal",
        (_, of_namespace) => of_namespace.as_deref().unwrap_or("true"),
    };
    let subject = parameters.bind(escape_owned(&query.subject));
    let mut wanted = vec![format!("strpos(subject, {subject}) > 0")];
    wanted.extend(of_namespace.clone());
    wanted.extend(query.is_refusal.map(|wanted| format!("refusal = {wanted}")));
    for (column, text) in [("principal", &query.principal), ("action", &query.action)] {
        if !text.is_empty() {
            wanted.push(format!("{column} = {}", parameters.bind(escape_owned(text))));
        }
    }
    let order = if query.oldest_first { "ORDER BY time" } else { "ORDER BY time DESC" };
    let examined_max = bigint(query.examined_max);
    // The first row beyond a limit shows where the next page begins.
    let statement = format!(
        "SELECT time, namespace, refusal, principal, action, subject, rest, place > {examined_max} \
         FROM (SELECT *, rank() OVER ({order}) AS place FROM audit \
         WHERE time >= {} AND time < {} AND {indexed} {order} LIMIT {}) AS examined \
         WHERE place > {examined_max} OR ({}) {order} LIMIT {}",
        parameters.bind(query.times.start),
        parameters.bind(query.times.end),
        examined_max.saturating_add(BEYOND),
        wanted.join(" AND "),
        bigint(query.count_max).saturating_add(BEYOND),
    );
    Read::new(statement, parameters, move |rows| {
        let mut page = AuditPage::default();
        for row in rows {
            let time = row.try_get(0)?;
            let is_full = page.entries.len() >= query.count_max
                && page.entries.last().is_none_or(|last| last.time != time);
            if is_full || row.try_get(7)? {
                page.rest = Some(query.rest_from(time));
                break;
            }
            page.entries.push(AuditEntry {
                time,
                namespace: row.try_get(1)?,
                is_refusal: row.try_get(2)?,
                principal: text(&row, 3)?.into(),
                action: text(&row, 4)?.into(),
                subject: text(&row, 5)?,
                rest: bytes(&row, 6)?,
            });
        }
        Ok(page)
    })
}
