//! Why a receiver or a monitor cannot be set up, or has not got a message. No text has a URL or a secret.

use std::time::Duration;

use http::StatusCode;
use net::web_client::SendError;
use node::Fault;

/// The libraries for SMTP and for TLS have many types of errors, and all are only shown.
pub(super) type SmtpError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("--alert-webhook-secret: base64 must follow whsec_")]
    Secret,
    /// `number` counts the uses of the flag from 1.
    #[error("{flag} number {number} {rule}")]
    Url { flag: &'static str, number: usize, rule: &'static str },
}

#[derive(Debug, thiserror::Error)]
pub enum DeliveryError {
    #[error("the server is not ready: {0}")]
    NotReady(#[from] Fault),
    #[error(transparent)]
    Request(#[from] http::Error),
    #[error(transparent)]
    Connection(#[from] SendError),
    #[error("no answer within {0:?}")]
    Timeout(Duration),
    /// The body is left out: many servers repeat the URL there.
    #[error("the answer is {0}")]
    Refused(StatusCode),
    #[error(transparent)]
    Mail(#[from] lettre::error::Error),
    #[error(transparent)]
    Smtp(#[from] SmtpError),
    #[error(transparent)]
    Thread(#[from] tokio::task::JoinError),
}
