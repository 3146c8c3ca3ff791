//! The client's side of TLS: whom it trusts, and the certificate that it shows.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use http::Uri;
use hyper_util::rt::TokioIo;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tls_trust::{Authorities, HostCheck, Verifier, system_certificates};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// Which servers a client accepts.
#[derive(Debug, Clone, Copy)]
pub enum Trust<'p> {
    /// Those that the system trusts, or the file that `SSL_CERT_FILE` names.
    System,
    /// Those whose certificate one of these has signed, in PEM.
    Authorities(&'p [u8]),
    /// Any. The connection is encrypted, but the client does not know with whom it speaks.
    Anybody,
}

/// The certificate chain that a client shows, and its private key, both in PEM.
#[derive(Clone, Copy)]
pub struct Identity<'p> {
    pub chain: &'p [u8],
    pub key: &'p [u8],
}

/// Why TLS cannot be used with these settings.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("the system has no trusted certificates")]
    NoSystemAuthorities,
    #[error("the CA is no certificate in PEM format")]
    Authorities,
    #[error("the client certificate is not in PEM format")]
    Chain,
    #[error("the key is no private key in PEM format, or has a passphrase")]
    Key,
    #[error("the client certificate cannot be used with this key: {0}")]
    Identity(rustls::Error),
    #[error("{0} is no name of a server")]
    ServerName(String),
    #[error(transparent)]
    Other(rustls::Error),
}

/// How a client uses TLS. Cheap to clone.
#[derive(Clone)]
pub struct Tls {
    connector: TlsConnector,
    server_name: Option<ServerName<'static>>,
}

impl Tls {
    /// `server_name` is the name that the server's certificate must have, if that is not the host of its address.
    ///
    /// # Errors
    /// If a certificate, the key or the name cannot be used.
    pub fn new(
        trust: Trust<'_>,
        identity: Option<Identity<'_>>,
        server_name: Option<&str>,
    ) -> Result<Self, TlsError> {
        let builder =
            verifier(trust)?.into_config(rustls::DEFAULT_VERSIONS).map_err(TlsError::Other)?;
        let mut config = match identity {
            None => builder.with_no_client_auth(),
            Some(Identity { chain, key }) => {
                let chain = certificates(chain).ok_or(TlsError::Chain)?;
                let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| TlsError::Key)?;
                builder.with_client_auth_cert(chain, key).map_err(TlsError::Identity)?
            }
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        let server_name = server_name.map(name_of).transpose()?;
        Ok(Self { connector: Arc::new(config).into(), server_name })
    }

    async fn connect(self, address: Uri) -> io::Result<TokioIo<TlsStream<TcpStream>>> {
        let host = address.host().unwrap_or_default().trim_matches(['[', ']']);
        let name = self.server_name.map_or_else(|| name_of(host), Ok).map_err(io::Error::other)?;
        let socket = TcpStream::connect((host, address.port_u16().unwrap_or(443))).await?;
        socket.set_nodelay(true)?;
        self.connector.connect(name, socket).await.map(TokioIo::new)
    }
}

impl tower_service::Service<Uri> for Tls {
    type Response = TokioIo<TlsStream<TcpStream>>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, address: Uri) -> Self::Future {
        Box::pin(self.clone().connect(address))
    }
}

fn name_of(host: &str) -> Result<ServerName<'static>, TlsError> {
    ServerName::try_from(host.to_owned()).map_err(|_| TlsError::ServerName(host.to_owned()))
}

/// At least one certificate.
fn certificates(pem: &[u8]) -> Option<Vec<CertificateDer<'static>>> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    all.ok().filter(|all| !all.is_empty())
}

fn verifier(trust: Trust<'_>) -> Result<Verifier, TlsError> {
    let trusted = match trust {
        Trust::Anybody => return Ok(Verifier::Anybody),
        Trust::System => system_certificates().map_err(|_| TlsError::NoSystemAuthorities)?,
        Trust::Authorities(pem) => certificates(pem).ok_or(TlsError::Authorities)?,
    };
    Ok(Verifier::SignedBy(Authorities::new(trusted), HostCheck::AsCurl))
}
