//! Takes the steps of a check, a recall or a purge, shows the progress, and prints the result.

use std::process::ExitCode;

use bytes::Bytes;
use proto::steadfast::api::v1::{ColdFinding, ColdStep};

use crate::cli::NEEDS_ATTENTION;
use crate::cli::bar::Bar;
use crate::cli::connect::Server;
use crate::cli::context::{print, remark};
use crate::cli::error::Result;
use crate::cli::json::{Json, document, extended, object};
use crate::cli::page::printable;
use crate::config::TextOrJson;
use crate::config::cold::Asking;

pub(super) struct Steps<'a> {
    server: Server<'a>,
    is_json: bool,
    /// What people hear if one step is not enough.
    if_long: &'static str,
}

/// What all steps have done.
#[derive(Default)]
pub(super) struct Sum {
    pub packs: i64,
    pub runs: i64,
    pub versions: i64,
    bytes: i64,
    findings: Vec<ColdFinding>,
}

impl Sum {
    pub(super) fn size(&self) -> String {
        text::size(self.bytes.unsigned_abs())
    }

    pub(super) fn faults(&self) -> usize {
        self.findings.iter().filter(|finding| finding.is_fault).count()
    }

    pub(super) fn count_of(&self, kind: &str) -> usize {
        self.findings.iter().filter(|finding| finding.kind == kind).count()
    }

    fn lines(&self) -> String {
        let line = |it: &ColdFinding| printable(&format!("{:<9} {}", it.kind, it.text)) + "\n";
        self.findings.iter().map(line).collect()
    }
}

impl<'a> Steps<'a> {
    pub(super) async fn connect(asking: &'a Asking) -> Result<Self> {
        let is_json = asking.output == TextOrJson::Json;
        Ok(Self { server: Server::connect(&asking.remote).await?, is_json, if_long: "" })
    }

    pub(super) fn if_long(self, if_long: &'static str) -> Self {
        Self { if_long, ..self }
    }

    /// `request` gets the token of the step.
    ///
    /// # Errors
    /// Why a step has failed. The findings of the steps before it are printed then.
    pub(super) async fn take<R: proto::Request + 'static>(
        &self,
        doing: &str,
        request: impl Fn(Bytes) -> R,
        step_of: impl Fn(R::Response) -> Option<ColdStep>,
    ) -> Result<Sum> {
        let (bar, mut sum) = (Bar::new(), Sum::default());
        let (mut token, mut total) = (Bytes::new(), None);
        loop {
            bar.count(doing, sum.packs, total.unwrap_or(0), &format!(", {}", sum.size()));
            let answer = self.server.call_long(request(token)).await;
            let answer = answer.inspect_err(|_| bar.aside(|| remark(&sum.lines())))?;
            let step = step_of(answer).unwrap_or_default();
            sum.packs += step.packs;
            sum.runs += step.runs;
            sum.versions += step.versions;
            sum.bytes += step.bytes;
            sum.findings.extend(step.findings);
            if step.next_page_token.is_empty() {
                return Ok(sum);
            }
            if total.is_none() && !self.is_json {
                bar.aside(|| remark(self.if_long));
            }
            (token, total) = (step.next_page_token, total.or(Some(step.total_packs)));
        }
    }

    /// `more` has the further members of the JSON. `text` must be printable.
    pub(super) fn report(
        &self,
        sum: &Sum,
        more: &Json,
        text: &str,
        needs_attention: bool,
    ) -> Result<ExitCode> {
        if self.is_json {
            let one = |it: &ColdFinding| {
                object! { "kind": it.kind, "text": it.text, "isFault": it.is_fault }
            };
            let json = object! {
                "needsAttention": needs_attention, "packs": sum.packs, "runs": sum.runs,
                "bytes": sum.bytes, "findings": Vec::from_iter(sum.findings.iter().map(one)),
            };
            print(&document(&extended(more, &json)))?;
        } else {
            print(&format!("{}{text}\n", sum.lines()))?;
        }
        Ok(if needs_attention { ExitCode::from(NEEDS_ATTENTION) } else { ExitCode::SUCCESS })
    }
}
