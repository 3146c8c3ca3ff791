//! A whole server over a store. It runs in a process of its own, or inside another program, which then needs no open
//! port. Several servers may run in one process.

// A released item stays for ever. So each is listed by name, and a new item of the server crate is not public until it is added here.
pub use ::server::alerts::AlertOptions;
pub use ::server::cold_store::ColdOptions;
pub use ::server::{Api, ClusterOptions, CodecOptions, Options, Ports, Server, StartError};
pub use access::{
    AccessOptions, ClaimNames, FirstAdmin, JwtOptions, NewAdmin, OidcOptions, SessionOptions,
    SignInOptions,
};
pub use base::secret::Secret;
pub use net::tls::{TlsError, TlsOptions, TlsPort};
pub use net::web_client::AppTransport;
pub use node::peers::{PeerHandler, Transport, TransportError};
pub use telemetry::traces::TraceOptions;
