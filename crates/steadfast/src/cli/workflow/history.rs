//! Reads a run's history, with one page in memory at a time.

use bytes::Bytes;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::HistoryEventFilterType;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflowservice::v1::{
    GetWorkflowExecutionHistoryRequest, GetWorkflowExecutionHistoryReverseRequest,
};

use crate::cli::context::Context;
use crate::cli::error::Result;

const PAGE_SIZE: i32 = 100;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Reading {
    OldestFirst,
    NewestFirst,
    /// Only the event that closes the run. The reader waits for it.
    End,
}

pub(super) struct History<'c> {
    context: &'c Context<'c>,
    execution: Option<WorkflowExecution>,
    reading: Reading,
    page: std::vec::IntoIter<HistoryEvent>,
    /// `None` after the last page.
    token: Option<Bytes>,
}

impl<'c> History<'c> {
    pub(super) fn new(
        context: &'c Context<'c>,
        execution: Option<WorkflowExecution>,
        reading: Reading,
    ) -> Self {
        Self {
            context,
            execution,
            reading,
            page: Vec::new().into_iter(),
            token: Some(Bytes::new()),
        }
    }

    pub(super) async fn next(&mut self) -> Result<Option<HistoryEvent>> {
        while self.page.as_slice().is_empty()
            && let Some(token) = self.token.take()
        {
            self.read_page(token).await?;
        }
        Ok(self.page.next())
    }

    async fn read_page(&mut self, next_page_token: Bytes) -> Result<()> {
        let (namespace, execution) = (self.context.namespace.clone(), self.execution.clone());
        let (history, token) = if self.reading == Reading::NewestFirst {
            let request = GetWorkflowExecutionHistoryReverseRequest {
                namespace,
                execution,
                maximum_page_size: PAGE_SIZE,
                next_page_token,
            };
            let page = self.context.call(request).await?;
            (page.history, page.next_page_token)
        } else {
            let mut request = GetWorkflowExecutionHistoryRequest {
                namespace,
                execution,
                maximum_page_size: PAGE_SIZE,
                next_page_token,
                ..Default::default()
            };
            if self.reading == Reading::End {
                request.wait_new_event = true;
                request.set_history_event_filter_type(HistoryEventFilterType::CloseEvent);
            }
            let page = self.context.call(request).await?;
            (page.history, page.next_page_token)
        };
        self.page = history.unwrap_or_default().events.into_iter();
        self.token = Some(token).filter(|token| !token.is_empty());
        Ok(())
    }
}
