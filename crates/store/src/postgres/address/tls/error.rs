//! Why the settings of TLS and their files give no connector.

use std::io;
use std::path::PathBuf;

/// A `parameter` is the one that names the file.
#[derive(Debug, thiserror::Error)]
pub(in crate::postgres::address) enum TlsError {
    #[error(
        "this system has no trusted CAs; install them (the package \
    ca-certificates), or name the database's CA with sslrootcert=FILE"
    )]
    NoSystemRoots,
    #[error("{parameter} is the name of a file, and not its text")]
    TextForName { parameter: String },
    #[error("{parameter}: {file}: {cause}")]
    Unreadable { parameter: String, file: PathBuf, cause: io::Error },
    #[error(
        "{parameter}: {file} has no {what} in PEM, or a damaged one; openssl converts DER with -inform der"
    )]
    NoPem { parameter: String, file: PathBuf, what: &'static str },
    #[error(
        "sslkey: {0}: the server cannot use sslpassword; decrypt the key with \
    `openssl pkey -in KEY -out PLAIN`"
    )]
    EncryptedKey(PathBuf),
    #[error("sslkey: {0}: it has no private key in PEM or DER that is not encrypted")]
    NoKey(PathBuf),
    #[error(
        "sslkey: {0}: use a key with RSA of 2048 to 4096 bits, ECDSA on P-256 or P-384, or Ed25519"
    )]
    UnsupportedKey(PathBuf),
    #[error("sslkey: {0}: it is not the key of the certificate in sslcert")]
    OtherKey(PathBuf),
    #[error(
        "sslcrl: {file}: {cause}; make a list of version 2, as `openssl ca -gencrl` does with crlnumber"
    )]
    InvalidRevocationList { file: PathBuf, cause: webpki::Error },
    #[error("sslcrl: {0}: it has two lists of one CA; keep only the newest")]
    TwoRevocationLists(PathBuf),
    #[error(transparent)]
    Config(#[from] rustls::Error),
}
