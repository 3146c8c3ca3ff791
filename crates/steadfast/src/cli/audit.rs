//! `steadfast audit`: lists and exports the audit log. It prints page by page, so a log of any size fits.

mod feed;

use jiff::tz::TimeZone;
use proto::steadfast::api::v1::{AuditEntry, AuditOutcome, ListAuditEntriesRequest};
use ui::AuditFormat;

use super::connect::Server;
use super::context::{print, remark};
use super::error::Result;
use super::page::{Style, printable};
use super::words::{of_wire, to_wire};
use crate::config::audit::{Audit, Outcome, Output};

/// How many entries people get, unless they ask for more.
const TEXT_LIMIT: usize = 100;

/// # Errors
/// One line that says why the output is not complete.
pub(super) async fn audit(asked: &Audit, style: Style) -> Result<()> {
    let server = Server::connect(&asked.remote).await?.listing(asked.namespace.as_deref());
    let mut request = request(asked);
    if let Some(path) = &asked.append {
        return feed::append(&server, request, asked.since, path).await;
    }
    let is_text = asked.output == Output::Text;
    let limit = asked.limit.or(is_text.then_some(TEXT_LIMIT)).filter(|limit| *limit > 0);
    let mut printer = Printer { output: asked.output, style, zone: TimeZone::system(), count: 0 };
    loop {
        let left = limit.map_or(usize::MAX, |limit| limit.saturating_sub(printer.count));
        request.page_size = i32::try_from(left).unwrap_or(0);
        let page = server.call(request.clone()).await?;
        let has_more = !page.next_page_token.is_empty();
        let is_last = !has_more || page.entries.len() >= left;
        let mut text: String = page.entries.iter().map(|entry| printer.entry(entry)).collect();
        if is_last {
            text += &printer.end();
        }
        if !print(&text)? {
            return Ok(());
        }
        if is_last {
            if has_more && asked.limit.is_none() {
                remark("There may be more entries: --limit 0 prints all.\n");
            }
            return Ok(());
        }
        request.next_page_token = page.next_page_token;
    }
}

fn request(asked: &Audit) -> ListAuditEntriesRequest {
    let outcome = match asked.outcome {
        Some(Outcome::Done) => AuditOutcome::Done,
        Some(Outcome::Refused) => AuditOutcome::Refused,
        None => AuditOutcome::Unspecified,
    };
    ListAuditEntriesRequest {
        namespace: asked.namespace.clone().filter(|name| name != "*").unwrap_or_default(),
        principal: asked.principal.clone().unwrap_or_default(),
        action: asked.action.clone().unwrap_or_default(),
        subject: asked.subject.clone().unwrap_or_default(),
        outcome: outcome.into(),
        start_time: asked.since.map(to_wire),
        end_time: asked.until.map(to_wire),
        oldest_first: asked.oldest_first,
        ..Default::default()
    }
}

struct Printer {
    output: Output,
    style: Style,
    zone: TimeZone,
    /// How many entries it has printed.
    count: usize,
}

impl Printer {
    fn entry(&mut self, entry: &AuditEntry) -> String {
        let is_first = self.count == 0;
        self.count += 1;
        match self.output {
            Output::Text => self.text(entry),
            Output::Jsonl => AuditFormat::JsonLines.line(entry),
            Output::Json => {
                let before = if is_first { "[\n" } else { ",\n" };
                before.to_owned() + AuditFormat::JsonLines.line(entry).trim_end()
            }
            Output::Csv if is_first => AuditFormat::Csv.heading() + &AuditFormat::Csv.line(entry),
            Output::Csv => AuditFormat::Csv.line(entry),
        }
    }

    /// What comes after the last entry.
    fn end(&self) -> String {
        match (self.output, self.count) {
            (Output::Text, 0) => "No entry matches.\n".to_owned(),
            (Output::Csv, 0) => AuditFormat::Csv.heading(),
            (Output::Json, 0) => "[]\n".to_owned(),
            (Output::Json, _) => "\n]\n".to_owned(),
            _ => String::new(),
        }
    }

    /// One line, so that `grep` finds whole entries.
    fn text(&self, entry: &AuditEntry) -> String {
        let time = of_wire(entry.time).unwrap_or_default().to_zoned(self.zone.clone());
        let outcome = match (entry.outcome(), entry.repeats) {
            (AuditOutcome::Refused, 0) => self.style.red("refused"),
            (AuditOutcome::Refused, more) => self.style.red(&format!("refused {} times", more + 1)),
            _ => "done   ".to_owned(),
        };
        let after = |before: &str, text: &str| match text {
            "" => String::new(),
            text => format!("{before}{text}"),
        };
        let AuditEntry { principal, action, subject, .. } = entry;
        let is_named = subject.strip_prefix("Namespace ") == Some(&entry.namespace);
        let namespace = if is_named { "" } else { &entry.namespace };
        let colon = if subject.is_empty() && namespace.is_empty() { "" } else { ": " };
        let (namespace, detail) = (after(" in ", namespace), after(colon, &entry.detail));
        let what =
            printable(&format!("{principal:<16}  {action:<26}  {subject}{namespace}{detail}"));
        let from = printable(&(after("  from ", &entry.address) + &after(" ", &entry.client)));
        let time = time.strftime("%Y-%m-%d %H:%M:%S %Z");
        format!("{time}  {outcome}  {what}{}\n", self.style.dim(&from))
    }
}
