//! Makes the tokens that open one stream, and admits readers (docs/reference/stream-protocol.md#tokens).

use std::sync::Arc;
use std::time::Duration;

use access::{Credential, StreamTokenError};
use clock::wall_time;
use engine::Namespace;
use engine::streams::Address;
use engine::values::time;
use futures_util::future::BoxFuture;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use proto::Request as _;
use proto::steadfast::api::v1::{
    CreateStreamTokenRequest, CreateStreamTokenResponse, ReadStreamRequest, StreamAddress,
};
use telemetry::audit::Event;
use tonic::Code;
use uuid::Uuid;

use crate::rule::{Access, Rule, Scope};
use crate::{Call, Frontend, Metadata, WireError};

const TTL_DEFAULT: Duration = Duration::from_secs(3600);
const TTL_MAX: Duration = Duration::from_secs(24 * 3600);
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

pub(crate) async fn create(
    call: Call<CreateStreamTokenRequest>,
) -> Result<CreateStreamTokenResponse, WireError> {
    let Call { frontend, request, metadata, namespace } = call;
    Address::checked(request.stream.as_ref(), &frontend.limits)?;
    let stream = request.stream.unwrap_or_default();
    let ttl = request.ttl.map_or(TTL_DEFAULT, |ttl| time::duration(Some(&ttl)));
    if ttl.is_zero() || ttl > TTL_MAX {
        return Err(WireError::invalid("The ttl of a token must be above 0, and at most a day."));
    }
    // The token works on all nodes, but a node without its database may have missed a revocation.
    if let Some(peers) = &frontend.node.peers {
        peers.confirm().await?;
    }
    let wanted = wall_time().after(ttl);
    let expires = metadata.principal.expires.map_or(wanted, |of_caller| wanted.min(of_caller));
    let token = frontend.access.stream_tokens().sign(namespace.id, &stream, expires).await?;
    let path = path(&namespace.name, &stream, &token);
    Ok(CreateStreamTokenResponse { token, expire_time: Some(expires.to_proto()), path })
}

fn path(namespace: &str, stream: &StreamAddress, token: &str) -> String {
    let StreamAddress { workflow_id, activity_id, job_queue, job_id, function_run_id, .. } = stream;
    let owner: &[&str] = if !workflow_id.is_empty() {
        &["workflows", workflow_id]
    } else if !activity_id.is_empty() {
        &["activities", activity_id]
    } else if !job_id.is_empty() {
        &["jobs", job_queue, job_id]
    } else if !function_run_id.is_empty() {
        &["function-runs", function_run_id]
    } else {
        &["named"]
    };
    let escaped = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
    let segments = [&[namespace][..], owner, &[stream.name.as_str()][..]].concat();
    let segments = Vec::from_iter(segments.into_iter().filter(|it| !it.is_empty()).map(escaped));
    let run = match stream.run_id.as_str() {
        "" => String::new(),
        id => format!("run_id={}&", escaped(id)),
    };
    format!("/streams/{}?{run}token={token}", segments.join("/"))
}

impl Frontend {
    /// Makes the holder of a token the caller, also without access control. The caller may then only read or describe this stream.
    ///
    /// # Errors
    /// UNAUTHENTICATED if the token is not valid or has expired, PERMISSION_DENIED if it is for another stream.
    pub fn admit_stream_token<'a>(
        &'a self,
        metadata: &'a mut Metadata,
        token: &'a str,
        namespace: &'a str,
        stream: &'a StreamAddress,
    ) -> BoxFuture<'a, Result<(), WireError>> {
        Box::pin(async move {
            // No token has the nil id, so its holder does not learn which namespaces exist.
            let id = self.namespaces.by_name(namespace).map_or(Uuid::nil(), |it| it.namespace.id);
            match self.access.stream_tokens().check(token, id, stream, wall_time()).await {
                Ok(holder) => {
                    metadata.credential = Credential::StreamToken(holder);
                    self.update_principal(metadata);
                    Ok(())
                }
                Err(StreamTokenError::Store(error)) => Err(error.into()),
                Err(why) => Err(self.refuse_token(metadata, &why)),
            }
        })
    }

    fn refuse_token(&self, metadata: &Metadata, why: &StreamTokenError) -> WireError {
        if self.access.is_on() {
            let event = metadata.audit_event(ReadStreamRequest::METHOD);
            self.audit_refusal(Event { detail: why.to_string(), ..event }, false);
        }
        match why {
            StreamTokenError::Foreign => WireError::new(Code::PermissionDenied, why.to_string()),
            _ => WireError::new(Code::Unauthenticated, why.to_string()),
        }
    }

    /// Waits until an admitted reader of a stream may read no more: its token or its key expires, or it loses its role.
    pub async fn until_reader_is_refused(
        &self,
        metadata: &Metadata,
        namespace: &Arc<Namespace>,
    ) -> WireError {
        if let Credential::StreamToken(holder) = &metadata.credential
            && let Some(end) = holder.expires
        {
            tokio::time::sleep(end.since(wall_time())).await;
            return WireError::new(Code::Unauthenticated, StreamTokenError::Expired.to_string());
        }
        if !self.access.is_on() {
            return std::future::pending().await;
        }
        let method = ReadStreamRequest::METHOD;
        let rule = Rule { method, scope: Scope::Namespace, access: Access::ReadOrWork };
        let Err(refusal) = self.until_revoked(metadata, rule, namespace).await;
        refusal
    }
}
