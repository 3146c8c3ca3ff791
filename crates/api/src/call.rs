//! What comes with every request besides its message: the caller and the deadline.

use std::fmt::{self, Display, Formatter};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use access::sign_in::SessionId;
use access::{Credential, Principal, Revision};
use bytes::Bytes;
use engine::Namespace;
use engine::routing::matching::Rank;
use futures_util::future::BoxFuture;
use http::HeaderMap;
use proto::temporal::api::errordetails::v1::{
    ClientVersionNotSupportedFailure, ServerVersionNotSupportedFailure,
};
use rpc::connections::ClientConnection;
use rpc::error::WireError;
use smol_str::SmolStr;
use telemetry::traces::{CallTrace, TraceParent};
use tokio::time::Instant;
use uuid::Uuid;

use super::Frontend;
use super::versions::{Range, Version};

pub use proto::SERVER_VERSION;

/// The future of a call's framed answer.
pub(crate) type Answering = BoxFuture<'static, Result<Bytes, WireError>>;

/// The clients whose versions are checked, and the first major version that is not supported. Clients with other names
/// are not checked (docs/reference/behaviour.md#client-versions).
pub(crate) const SUPPORTED_CLIENTS: [(&str, &str); 8] = [
    ("Nexus-go-sdk", "<2.0.0"),
    ("temporal-cli", "<2.0.0"),
    ("temporal-go", "<2.0.0"),
    ("temporal-java", "<2.0.0"),
    ("temporal-php", "<2.0.0"),
    ("temporal-server", "<2.0.0"),
    ("temporal-typescript", "<2.0.0"),
    ("temporal-ui", "<3.0.0"),
];

const GRPC_TIMEOUT: &str = "grpc-timeout";

/// The length limit of a header's value, in bytes. Longer ones are ignored.
const TEXT_MAX: usize = 1000;

/// The caller, as far as it is known, and how the call came in. There is no default: an unknown caller gets no access.
#[derive(Debug, Clone)]
pub enum Caller {
    /// The program that embeds the server.
    Program,
    Client(SocketAddr, ClientConnection),
    Batch {
        /// The identity that started the batch operation.
        identity: Arc<str>,
        /// The id of its namespace. The name may belong to another namespace by now.
        namespace: Uuid,
    },
}

impl Caller {
    /// `None` for callers in this process.
    pub fn connection(&self) -> Option<&ClientConnection> {
        match self {
            Self::Client(_, connection) => Some(connection),
            Self::Program | Self::Batch { .. } => None,
        }
    }

    /// The name in the client's certificate, if TLS has verified one.
    pub fn certificate_name(&self) -> Option<&Arc<str>> {
        self.connection()?.certificate_name()
    }
}

impl Display for Caller {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Program => write!(formatter, "this process"),
            Self::Client(address, _) => write!(formatter, "{address}"),
            Self::Batch { identity, .. } => write!(formatter, "a batch operation of {identity}"),
        }
    }
}

#[derive(Debug, Clone)]
pub struct Metadata {
    pub caller: Caller,
    pub credential: Credential,
    /// Set if the credential is that of a session of the web UI.
    pub session: Option<SessionId>,
    /// Who has this credential, with the roles at the time of the call.
    pub principal: Arc<Principal>,
    /// The revision of the accounts when the server looked up `principal`.
    pub revision: Revision,
    /// The client's name. Empty if it sends none.
    pub client_name: SmolStr,
    /// The client's version. Empty if it sends none.
    pub client_version: SmolStr,
    /// The server versions that the client supports. Empty means all.
    pub supported_server_versions: SmolStr,
    /// Whether the client knows that a close event may name a next run (docs/reference/behaviour.md#waiting-for-the-close-event).
    pub follows_next_run_id: bool,
    pub deadline: Option<Instant>,
    /// Whether a page of the web UI makes the call for a person. Unlike the name of a client, no header can claim this.
    pub is_person: bool,
    /// Whether an app reads the state of a run that the server has called it for. Quotas treat that as a worker's replay.
    pub is_replay: bool,
    /// The caller's span. The server only reads it if traces are on.
    pub trace_parent: Option<Arc<TraceParent>>,
    /// Set if the call is traced.
    pub trace: Option<Arc<CallTrace>>,
    /// Set if another node has passed the call on.
    pub forwarded: Option<Forwarded>,
    /// When the call arrived. A long poll counts its time from here, also if it steals from other nodes meanwhile.
    pub received: Instant,
}

#[derive(Debug, Clone, Copy)]
pub struct Forwarded {
    /// For a poll: see [`engine::routing::matching::Steal::best_other`].
    pub(crate) best_other: Option<Rank>,
}

impl Metadata {
    /// For a request that says nothing about its client.
    pub fn of(caller: Caller) -> Self {
        Self::received_at(caller, Instant::now())
    }

    fn received_at(caller: Caller, received: Instant) -> Self {
        let (credential, principal) = match caller {
            Caller::Client(..) => (Credential::NONE, Principal::anonymous()),
            Caller::Program | Caller::Batch { .. } => {
                (Credential::InProcess, Principal::unrestricted())
            }
        };
        Self {
            caller,
            credential,
            session: None,
            principal,
            revision: Revision::default(),
            client_name: SmolStr::default(),
            client_version: SmolStr::default(),
            supported_server_versions: SmolStr::default(),
            follows_next_run_id: false,
            deadline: None,
            is_person: false,
            is_replay: false,
            trace_parent: None,
            trace: None,
            forwarded: None,
            received,
        }
    }

    /// Refuses a request with a field that only the server may set.
    pub(crate) fn expect_server(&self, field: &str) -> Result<(), WireError> {
        match self.caller {
            Caller::Program => Ok(()),
            _ => Err(WireError::invalid(format!("only the server sets `{field}`"))),
        }
    }

    /// The same caller, without the texts about its client.
    pub fn of_caller(&self) -> Self {
        let (credential, principal) = (self.credential.clone(), Arc::clone(&self.principal));
        let session = self.session.clone();
        Self {
            credential,
            session,
            principal,
            ..Self::received_at(self.caller.clone(), self.received)
        }
    }

    pub fn read(caller: Caller, headers: &HeaderMap, now: Instant) -> Self {
        let mut read = Self::received_at(caller, now);
        // One loop over the few headers of a request costs less than a search for each of them.
        for (name, value) in headers {
            // Names and versions are short. A longer text would be kept in memory for the whole call.
            let text = || value.to_str().ok().filter(|text| text.len() <= TEXT_MAX).unwrap_or("");
            match name.as_str() {
                "client-name" => read.client_name = text().into(),
                "client-version" => read.client_version = text().into(),
                "supported-server-versions" => {
                    read.supported_server_versions = text().into();
                }
                "supported-features" => {
                    let mut features = text().split(',');
                    read.follows_next_run_id = features.any(|f| f.trim() == "follows-next-run-id");
                }
                GRPC_TIMEOUT => read.deadline = parse_timeout(text()).map(|left| now + left),
                _ => {}
            }
        }
        read
    }

    /// Whether events that are not stored yet are left out: the command line and the web UI show what has happened, not
    /// attempts (docs/reference/behaviour.md#reading-history).
    pub(crate) fn shows_stored_events_only(&self) -> bool {
        matches!(
            self.client_name.as_str(),
            "steadfast-mcp" | "steadfast-ui" | "temporal-cli" | "temporal-ui"
        )
    }

    /// Checks the versions of the client and of this server (docs/reference/behaviour.md#client-versions).
    ///
    /// # Errors
    /// INVALID_ARGUMENT for versions that cannot be parsed, FAILED_PRECONDITION for unsupported ones.
    pub(crate) fn check_versions(&self) -> Result<(), WireError> {
        let known = SUPPORTED_CLIENTS.iter().find(|(name, _)| *name == self.client_name);
        if let Some((name, supported)) = known
            && !self.client_version.is_empty()
        {
            let version = Version::parse(&self.client_version).map_err(|cause| {
                WireError::invalid(format!("Unable to parse client version: {cause}"))
            })?;
            if !Range::parse(supported).is_ok_and(|range| range.contains(&version)) {
                let version = &self.client_version;
                return Err(WireError::failed_precondition(format!(
                    "Client version {version} is not supported. \
                     Server supports {name} versions: {supported}"
                ))
                .with(&ClientVersionNotSupportedFailure {
                    client_version: version.to_string(),
                    client_name: self.client_name.to_string(),
                    supported_versions: (*supported).to_owned(),
                }));
            }
        }
        if self.supported_server_versions.is_empty() {
            return Ok(());
        }
        let wanted = &self.supported_server_versions;
        let range = Range::parse(wanted).map_err(|cause| {
            WireError::invalid(format!("Unable to parse supported server versions: {cause}"))
        })?;
        if Version::parse(SERVER_VERSION).is_ok_and(|version| range.contains(&version)) {
            return Ok(());
        }
        Err(WireError::failed_precondition(format!(
            "Server version {SERVER_VERSION} is not supported. \
             Client supports server versions: {wanted}"
        ))
        .with(&ServerVersionNotSupportedFailure {
            server_version: SERVER_VERSION.to_owned(),
            client_supported_server_versions: wanted.to_string(),
        }))
    }
}

/// Parses `grpc-timeout`: at most eight digits and a unit. Anything else is ignored.
fn parse_timeout(value: &str) -> Option<Duration> {
    let (digits, unit) = value.split_at_checked(value.len().checked_sub(1)?)?;
    if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let count: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(count * 3600)),
        "M" => Some(Duration::from_secs(count * 60)),
        "S" => Some(Duration::from_secs(count)),
        "m" => Some(Duration::from_millis(count)),
        "u" => Some(Duration::from_micros(count)),
        "n" => Some(Duration::from_nanos(count)),
        _ => None,
    }
}

/// A request, and all that its handler uses. `N` is what the handler gets from its namespace.
pub struct Call<R, N = Arc<Namespace>> {
    pub frontend: Arc<Frontend>,
    pub request: R,
    /// Shared, because each future between the connection and the handler would otherwise have a copy.
    pub metadata: Arc<Metadata>,
    /// The namespace, in a state that allows the call.
    pub namespace: N,
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[test]
    fn timeouts_have_a_number_and_a_unit() {
        for (value, expected) in [
            ("5S", Some(Duration::from_secs(5))),
            ("1H", Some(Duration::from_secs(3600))),
            ("2M", Some(Duration::from_secs(120))),
            ("99999999m", Some(Duration::from_millis(99_999_999))),
            ("20u", Some(Duration::from_micros(20))),
            ("0n", Some(Duration::ZERO)),
            ("", None),
            ("S", None),
            ("5", None),
            ("123456789S", None),
            ("-1S", None),
            ("5s", None),
            ("5ä", None),
        ] {
            assert_eq!(parse_timeout(value), expected, "{value}");
        }
    }

    fn check(name: &str, version: &str, servers: &str) -> Result<(), (Code, String)> {
        let metadata = Metadata {
            client_name: name.into(),
            client_version: version.into(),
            supported_server_versions: servers.into(),
            ..Metadata::of(Caller::Program)
        };
        metadata.check_versions().map_err(|error| (error.code, error.message))
    }

    #[test]
    fn versions_are_checked_for_known_clients() {
        assert_eq!(check("", "", ""), Ok(()));
        assert_eq!(check("temporal-go", "1.35.0", ">=1.0.0 <2.0.0"), Ok(()));
        assert_eq!(check("temporal-go", "", ""), Ok(()));
        assert_eq!(check("temporal-python", "x", ""), Ok(()));
        assert_eq!(check("temporal-ui", "2.99.0", ""), Ok(()));
        let text =
            "Client version 9.0.0 is not supported. Server supports temporal-go versions: <2.0.0";
        assert_eq!(check("temporal-go", "9.0.0", ""), Err((Code::FailedPrecondition, text.into())));
        let text = "Unable to parse client version: No Major.Minor.Patch elements found";
        assert_eq!(check("temporal-go", "1.2", ""), Err((Code::InvalidArgument, text.into())));
        let text =
            "Server version 1.32.0 is not supported. Client supports server versions: >=9.0.0";
        assert_eq!(check("xx", "1.0.0", ">=9.0.0"), Err((Code::FailedPrecondition, text.into())));
        let text =
            "Unable to parse supported server versions: Could not get version from string: \"foo\"";
        assert_eq!(check("xx", "1.0.0", "foo"), Err((Code::InvalidArgument, text.into())));
    }

    #[test]
    fn headers_are_read() {
        let mut headers = HeaderMap::new();
        headers.insert("client-name", "temporal-cli".parse().unwrap());
        headers.insert("supported-features", "a, follows-next-run-id".parse().unwrap());
        headers.insert("grpc-timeout", "3S".parse().unwrap());
        let now = Instant::now();
        let metadata = Metadata::read(Caller::Program, &headers, now);
        assert!(metadata.follows_next_run_id && metadata.shows_stored_events_only());
        assert_eq!(metadata.deadline, Some(now + Duration::from_secs(3)));
        assert_eq!(Metadata::read(Caller::Program, &HeaderMap::new(), now).deadline, None);
    }
}
