//! The four operations, as calls of our own RPCs.

use std::sync::Arc;
use std::time::Duration;

use engine::Namespace;
use engine::values::time::{duration, wire};
use prost::Message as _;
use proto::steadfast::api::v1 as ours;
use proto::steadfast::api::v1::stream_refusal::Reason;
use proto::temporal::api::enums::v1::StreamIdConflictPolicy;
use proto::temporal::api::streamservice::v1 as temporal;
use tokio::time::Instant;
use tonic::Code;

use super::{failure, records};
use crate::{Caller, Frontend, Metadata, WireError};

const JSON: &str = "application/json";
/// A page becomes the result of an operation, which is a payload in a history.
const PAGE_BYTES_MAX: u32 = 1 << 20;
/// Each record also has its producer and its offset.
const PAGE_RECORDS_MAX: u32 = 1000;

pub(super) struct Operation {
    frontend: Arc<Frontend>,
    namespace: String,
    request_id: String,
    deadline: Instant,
}

impl Operation {
    pub(super) fn new(
        frontend: Arc<Frontend>,
        caller: &Namespace,
        request_id: String,
        timeout: Duration,
    ) -> Self {
        let namespace = caller.name.to_string();
        Self { frontend, namespace, request_id, deadline: Instant::now() + timeout }
    }

    pub(super) async fn create(
        &self,
        request: temporal::CreateStreamRequest,
    ) -> Result<temporal::CreateStreamResponse, WireError> {
        let create = ours::CreateStreamRequest {
            namespace: self.namespace.clone(),
            stream: address(&request.stream_id),
            content_type: JSON.to_owned(),
            request_id: self.request_id.clone(),
            ..Default::default()
        };
        let created = match self.call(create).await {
            Err(error) if failure::refusal(&error) == Reason::Exists => false,
            answer => answer?.created,
        };
        if !created && request.id_conflict_policy() != StreamIdConflictPolicy::UseExisting {
            let text = format!("The stream {:?} exists already.", request.stream_id);
            return Err(WireError::new(Code::AlreadyExists, text));
        }
        Ok(temporal::CreateStreamResponse { created })
    }

    pub(super) async fn append(
        &self,
        request: temporal::AppendRecordsRequest,
    ) -> Result<temporal::AppendRecordsResponse, WireError> {
        let producer = records::producer(&request.producer.unwrap_or_default(), &self.request_id)?;
        let messages = request.records.into_iter().map(records::message);
        let append = ours::AppendStreamRequest {
            namespace: self.namespace.clone(),
            stream: address(&request.stream_id),
            content_type: JSON.to_owned(),
            messages: messages.collect::<Result<_, _>>()?,
            producer: Some(producer),
            ..Default::default()
        };
        let appended = self.call(append).await?;
        Ok(temporal::AppendRecordsResponse {
            first_offset: appended.first_offset.into(),
            last_offset: appended.last_offset.into(),
        })
    }

    pub(super) async fn read(
        &self,
        request: temporal::ReadRecordsRequest,
    ) -> Result<temporal::ReadRecordsResponse, WireError> {
        let mut read = ours::ReadStreamRequest {
            namespace: self.namespace.clone(),
            stream: address(&request.stream_id),
            offset: String::from_utf8_lossy(&request.after_offset).into_owned(),
            wait: Some(wire(duration(request.wait.as_ref()))),
            entries_max: at_most(request.max_records.into(), PAGE_RECORDS_MAX),
            bytes_max: at_most(request.max_bytes, PAGE_BYTES_MAX),
        };
        loop {
            let page = self.call(read.clone()).await?;
            let is_json = page.content_type.starts_with(JSON);
            let record = |entry| records::record(entry, &self.namespace, is_json);
            let records: Vec<_> = page.entries.into_iter().filter_map(record).collect();
            // A page may have only the mark of a retry, which is no record.
            if !records.is_empty() || page.up_to_date || page.next_offset == read.offset {
                return Ok(temporal::ReadRecordsResponse { records });
            }
            read.offset = page.next_offset;
        }
    }

    pub(super) async fn describe(
        &self,
        request: temporal::DescribeStreamRequest,
    ) -> Result<temporal::DescribeStreamResponse, WireError> {
        let (namespace, stream) = (self.namespace.clone(), address(&request.stream_id));
        let info = self.call(ours::DescribeStreamRequest { namespace, stream }).await?.info;
        let last = info.filter(|info| info.messages > 0).map(|info| info.end_offset);
        Ok(temporal::DescribeStreamResponse { last_offset: last.unwrap_or_default().into() })
    }

    async fn call<R: proto::Request>(&self, request: R) -> Result<R::Response, WireError> {
        let metadata = Metadata { deadline: Some(self.deadline), ..Metadata::of(Caller::Program) };
        let request = request.encode_to_vec().into();
        let answer = self.frontend.invoke_own_as(metadata, R::METHOD, request).await?;
        R::Response::decode(answer).map_err(WireError::internal)
    }
}

fn address(stream_id: &str) -> Option<ours::StreamAddress> {
    Some(ours::StreamAddress { name: stream_id.to_owned(), ..Default::default() })
}

/// What a caller asks for, within a limit. Zero asks for the limit.
fn at_most(asked: i64, max: u32) -> u32 {
    u32::try_from(asked).ok().filter(|asked| (1..=max).contains(asked)).unwrap_or(max)
}
