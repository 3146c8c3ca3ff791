//! `steadfast::server`, `steadfast::dynamic_config` and `steadfast::cli`.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::path::PathBuf;
use std::process::ExitCode;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use access::{Account, OpenError};
use bytes::Bytes;
use clap::ValueEnum;
use engine::values::rejection::Rejection;
use engine::values::time::Timestamp;
use futures_util::future::BoxFuture;
use http_body_util::{Collected, Full};
use steadfast::cli::main;
use steadfast::cold::Buckets;
use steadfast::dynamic_config::{SettingError, Settings};
use steadfast::server::{
    AccessOptions, AlertOptions, Api, AppTransport, ClaimNames, ClusterOptions, CodecOptions,
    ColdOptions, FirstAdmin, JwtOptions, NewAdmin, OidcOptions, Options, PeerHandler, Ports,
    Secret, Server, SessionOptions, SignInOptions, StartError, TlsError, TlsOptions, TlsPort,
    TraceOptions, Transport, TransportError,
};
use steadfast::store::{Member, Membership, Store, StoreError};
use steadfast::time_skipping::TimeSkipping;
use telemetry::traces::{Collector, Sampler};
use tokio::net::TcpListener;
use tonic::Status;

const _: fn() -> ExitCode = main;

implements! { Settings: Debug, Clone, PartialEq, Default, Send, Sync }
const _: fn(&mut Settings, &str, &serde_json::Value) -> Result<(), SettingError> = Settings::set;

all_variants! {
    SettingError {
        Unknown(String),
        AlwaysOn(String),
        Value { name: String, expected: &'static str, value: String },
    }
}
implements! { SettingError: Debug, Clone, PartialEq, Eq, Error, Display, Send, Sync }

all_fields! { AccessOptions { first_admin: FirstAdmin, jwt: Option<JwtOptions> } }
implements! { AccessOptions: Debug, Clone, Default, Send, Sync }

all_fields! { ClaimNames { permissions: String, groups: String } }
implements! { ClaimNames: Debug, Clone, Send, Sync }
const _: fn(Option<&str>, Option<&str>) -> ClaimNames = ClaimNames::or_default;

all_fields! { FirstAdmin { password: Option<Secret>, key: Option<Secret>, reset: bool } }
implements! { FirstAdmin: Debug, Clone, Default, Send, Sync }

type Writes = Vec<(String, Option<Arc<Account>>)>;

async fn first_admin_make(
    this: &FirstAdmin,
    now: Timestamp,
) -> Result<(NewAdmin, Writes), Rejection> {
    is_send(FirstAdmin::make(this, &Default::default(), now)).await
}

fn is_send<T: Send>(value: T) -> T {
    value
}

all_fields! {
    JwtOptions {
        keys: Vec<String>,
        refresh: Duration,
        audiences: Vec<String>,
        issuers: Vec<String>,
        subject_claim: String,
        claims: ClaimNames,
        permissions_regex: Option<String>,
    }
}
implements! { JwtOptions: Debug, Clone, Send, Sync }

all_fields! { NewAdmin { password: Secret, key: Secret } }
implements! { NewAdmin: Debug, Clone, Send, Sync }

all_fields! {
    OidcOptions {
        issuer: String,
        client_id: String,
        client_secret: Option<Secret>,
        client_secret_file: Option<PathBuf>,
        scopes: Vec<String>,
        name_claim: Option<String>,
        claims: ClaimNames,
    }
}
implements! { OidcOptions: Debug, Clone, Send, Sync }

all_fields! { SessionOptions { idle_timeout: Duration, lifetime: Duration } }
implements! { SessionOptions: Debug, Clone, Copy, Default, Send, Sync }

all_fields! { SignInOptions { sessions: SessionOptions, oidc: Option<OidcOptions> } }
implements! { SignInOptions: Debug, Clone, Default, Send, Sync }

implements! {
    Secret: Clone, PartialEq, Eq, From<String>, FromStr<Err = Infallible>, Debug, Send, Sync
}
const _: fn(&Secret) -> &str = Secret::expose;
const _: fn() -> Secret = Secret::password;
const _: fn() -> Secret = Secret::api_key;
const _: fn() -> Secret = Secret::random::<16>;

implements! { TlsError: Debug, Clone, PartialEq, Eq, Error, Display, Send, Sync }

all_fields! {
    TlsOptions {
        cert_file: PathBuf,
        key_file: PathBuf,
        client_ca_file: Option<PathBuf>,
        client_cert_optional: Vec<TlsPort>,
    }
}
implements! { TlsOptions: Debug, Clone, Send, Sync }

all_variants! { TlsPort { Grpc, Http, Ui, Metrics } }
implements! { TlsPort: Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Send, Sync }

implementable! {
    #[derive(Debug)]
    AppTransport requires {
        fn send(
            &self,
            request: http::Request<Full<Bytes>>,
        ) -> BoxFuture<'static, Result<http::Response<Collected<Bytes>>, TransportError>>;
    }
}
trait_object! { AppTransport: Debug, Send, Sync }

same_type!(PeerHandler, Arc<dyn Fn(Bytes) -> BoxFuture<'static, Bytes> + Send + Sync>);

implementable! {
    Transport requires {
        fn send(
            &self,
            to: &Member,
            request: Bytes,
        ) -> BoxFuture<'static, Result<Bytes, TransportError>>;
        fn serve(&self, handler: PeerHandler) -> BoxFuture<'static, ()>;
    }
}
trait_object! { Transport: Send, Sync }

all_variants! { TransportError { Unreachable(String), Broken(String) } }
implements! { TransportError: Debug, Clone, PartialEq, Eq, Error, Display, Send, Sync }

all_fields! {
    TraceOptions {
        collector: Collector,
        sampler: Sampler,
        resource: Vec<(String, String)>,
    }
}
implements! { TraceOptions: Send, Sync }

implements! { AlertOptions: Send, Sync }

all_fields! { ClusterOptions { membership: Arc<dyn Membership>, transport: Arc<dyn Transport> } }
implements! { ClusterOptions: Send, Sync }

some_fields! { ColdOptions { buckets: Buckets, settings: steadfast::cold::Settings } }
implements! { ColdOptions: Debug, Clone, Send, Sync }
const _: fn(Buckets) -> ColdOptions = ColdOptions::new;

all_fields! {
    Options {
        settings: Settings,
        namespaces: Vec<String>,
        search_attributes: BTreeMap<String, i32>,
        app_urls: Vec<String>,
        audit_retention: Option<Duration>,
        cache_bytes_max: usize,
        time_skipping: Option<Arc<TimeSkipping>>,
        codec: Option<CodecOptions>,
        ui_url: Option<String>,
        sign_in: SignInOptions,
        access: Option<AccessOptions>,
        alerts: Option<AlertOptions>,
        traces: Option<TraceOptions>,
        ports: Option<Ports>,
        tls: Option<TlsOptions>,
        cluster: Option<ClusterOptions>,
    }
}
implements! { Options: Default, Send, Sync }

all_fields! { CodecOptions { endpoint: String, pass_access_token: bool } }
implements! { CodecOptions: Send, Sync }

all_fields! {
    Ports {
        grpc: TcpListener,
        http: TcpListener,
        ui: Option<TcpListener>,
        metrics: Option<TcpListener>,
    }
}
implements! { Ports: Send, Sync }

all_variants! {
    StartError {
        Store(StoreError),
        Port(std::io::Error),
        Content(String),
        Codec(String),
        Tls(TlsError),
        Access(String),
    }
}
implements! {
    StartError: Debug, Error, Display, From<StoreError>, From<std::io::Error>, From<TlsError>,
    From<OpenError>, Send, Sync
}

implements! { Server: Send, Sync }
const _: fn(&Server) -> Option<&NewAdmin> = Server::new_admin;
const _: fn(&Server) -> Api = Server::api;
const _: fn(&Server) = Server::reload_tls;

fn server_start(
    options: Options,
    store: Arc<dyn Store>,
) -> impl Future<Output = Result<Server, StartError>> + Send {
    Server::start(options, store)
}

fn server_start_with(
    options: Options,
    store: Arc<dyn Store>,
    app_transport: Option<Arc<dyn AppTransport>>,
) -> impl Future<Output = Result<Server, StartError>> + Send {
    Server::start_with(options, store, app_transport)
}

fn server_start_with_cold_store(
    options: Options,
    store: Arc<dyn Store>,
    app_transport: Option<Arc<dyn AppTransport>>,
    cold: ColdOptions,
) -> impl Future<Output = Result<Server, StartError>> + Send {
    Server::start_with_cold_store(options, store, app_transport, cold)
}

fn server_failed(this: &Server) -> impl Future<Output = String> + Send {
    Server::failed(this)
}

fn server_stop(this: Server) -> impl Future<Output = ()> + Send {
    Server::stop(this)
}

implements! { Api: Clone, Send, Sync }

fn api_call(
    this: &Api,
    service: &str,
    method: &str,
    headers: &http::HeaderMap,
    message: Bytes,
) -> impl Future<Output = Result<Bytes, Status>> + Send {
    Api::call(this, service, method, headers, message)
}
