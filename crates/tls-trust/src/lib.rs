//! Decides whether the certificate of another program is trusted, as OpenSSL does for `psql` and `curl`
//! (docs/reference/security.md#which-certificates-are-accepted). It may use no other crate of the workspace.
//!
//! [`Authorities`] checks a chain. [`Verifier`] does so in a client's handshake, and compares the host.

mod authorities;
mod certificate;
mod chain;
mod host;
mod refusal;
mod signatures;
#[cfg(test)]
mod tests;
mod verifier;

pub use self::authorities::{
    Authorities, NoCertificates, Trusted, file_certificates, system_certificates,
};
pub use self::certificate::{Purpose, public_key};
pub use self::host::HostCheck;
pub use self::signatures::crypto_provider;
pub use self::verifier::Verifier;
