//! The messages of Connect, as far as the server uses their fields.

use bytes::Bytes;
use prost::Message;

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Kind {
    Hello = 0,
    WorkerConnect = 1,
    ConnectionReady = 2,
    Request = 3,
    WorkerReady = 4,
    RequestAck = 5,
    Reply = 6,
    ReplyAck = 7,
    WorkerPause = 8,
    WorkerHeartbeat = 9,
    Heartbeat = 10,
    Closing = 11,
    ExtendLease = 12,
    ExtendLeaseAck = 13,
    SyncFailed = 14,
}

/// Each message of the WebSocket.
#[derive(Clone, PartialEq, Message)]
pub struct Frame {
    #[prost(int32, tag = "1")]
    pub kind: i32,
    #[prost(bytes = "bytes", tag = "2")]
    pub payload: Bytes,
}

impl Frame {
    pub fn of(kind: Kind, payload: &impl Message) -> Bytes {
        Self { kind: kind.into(), payload: payload.encode_to_vec().into() }.encode_to_vec().into()
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct StartResponse {
    #[prost(string, tag = "1")]
    pub connection_id: String,
    #[prost(string, tag = "2")]
    pub gateway_endpoint: String,
    #[prost(string, tag = "3")]
    pub gateway_group: String,
    #[prost(string, tag = "4")]
    pub session_token: String,
    #[prost(string, tag = "5")]
    pub sync_token: String,
}

/// The part of [`WorkerConnect`] that the server reads of a stranger. A long list of empty apps would take far more memory than its bytes.
#[derive(Clone, PartialEq, Message)]
pub struct WorkerCredential {
    #[prost(message, optional, tag = "3")]
    pub tokens: Option<Tokens>,
}

#[derive(Clone, PartialEq, Message)]
pub struct WorkerConnect {
    #[prost(message, repeated, tag = "5")]
    pub apps: Vec<AppConfiguration>,
    #[prost(bool, tag = "6")]
    pub says_when_ready: bool,
    #[prost(string, tag = "11")]
    pub sdk_version: String,
    #[prost(string, tag = "12")]
    pub sdk_language: String,
    /// 0 for no limit.
    #[prost(int64, tag = "14")]
    pub calls_max: i64,
}

#[derive(Clone, PartialEq, Message)]
pub struct Tokens {
    #[prost(string, tag = "1")]
    pub session_token: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct AppConfiguration {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub version: String,
    /// JSON.
    #[prost(bytes = "bytes", tag = "4")]
    pub functions: Bytes,
}

impl AppConfiguration {
    /// The registration of the app has checked the JSON.
    pub fn function_ids(&self) -> impl Iterator<Item = String> {
        #[derive(serde::Deserialize)]
        struct Function {
            id: String,
        }
        let functions = serde_json::from_str(&String::from_utf8_lossy(&self.functions));
        Vec::into_iter(functions.unwrap_or_default()).map(|Function { id }| id)
    }
}

/// Spans such as "10s".
#[derive(Clone, PartialEq, Message)]
pub struct ConnectionReady {
    #[prost(string, tag = "1")]
    pub heartbeat_interval: String,
    #[prost(string, tag = "2")]
    pub extend_lease_interval: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct Request {
    #[prost(string, tag = "1")]
    pub request_id: String,
    #[prost(string, tag = "3")]
    pub(crate) env_id: String,
    #[prost(string, tag = "5")]
    pub(crate) app_name: String,
    #[prost(string, tag = "6")]
    pub function_id: String,
    #[prost(string, tag = "7")]
    pub(crate) function_slug: String,
    #[prost(string, optional, tag = "8")]
    pub step_id: Option<String>,
    #[prost(bytes = "bytes", tag = "9")]
    pub payload: Bytes,
    /// JSON.
    #[prost(bytes = "bytes", tag = "11")]
    pub(crate) user_trace_context: Bytes,
    #[prost(string, tag = "12")]
    pub run_id: String,
    #[prost(string, tag = "13")]
    pub(crate) lease_id: String,
    #[prost(string, tag = "14")]
    pub job_id: String,
}

/// An acknowledgement of a request or a reply, or the extension of a lease.
#[derive(Clone, PartialEq, Message)]
pub struct RequestId {
    #[prost(string, tag = "1")]
    pub request_id: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct ExtendLeaseAck {
    #[prost(string, tag = "1")]
    pub request_id: String,
    #[prost(string, optional, tag = "6")]
    pub new_lease_id: Option<String>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Reply {
    #[prost(string, tag = "1")]
    pub request_id: String,
    /// 0: operations. 1: the function has returned. 2: it has failed.
    #[prost(int32, tag = "5")]
    pub status: i32,
    #[prost(bytes = "bytes", tag = "6")]
    pub body: Bytes,
    #[prost(bool, tag = "7")]
    pub(crate) no_retry: bool,
    #[prost(string, tag = "8")]
    pub retry_after: String,
    #[prost(int32, tag = "10")]
    pub(crate) request_version: i32,
}

#[derive(Clone, PartialEq, Message)]
pub struct SystemError {
    #[prost(string, tag = "1")]
    pub code: String,
    #[prost(string, tag = "3")]
    pub message: String,
}
