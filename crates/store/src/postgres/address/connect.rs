//! Connects to one host, and says what to do if that fails.

use std::sync::Arc;

use tokio_postgres::config::{Host, SslMode, TargetSessionAttrs};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Config, Error};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{Connected, PostgresAddress};
use crate::postgres::failure::{Failure, describe};

const NO_PASSWORD: &str =
    "the database asks for a password; set PGPASSWORD, or put it into the URL or into ~/.pgpass";
const OTHER_METHOD: &str = "let pg_hba.conf ask this role for scram-sha-256 or a certificate";

impl PostgresAddress {
    /// Connects to the host with this index, also if it is a standby. This needs the runtime, and has no time limit.
    pub(in crate::postgres) async fn connect(&self, index: usize) -> Result<Connected, Failure> {
        let mut host = self.hosts[index].clone();
        let (tls, passwords) = (Arc::clone(&self.tls), Arc::clone(&self.passwords));
        let read = tokio::task::spawn_blocking(move || {
            let pgpass = passwords.apply(&mut host).map_err(other)?;
            Ok::<_, Failure>((tls.connector().map_err(other)?, host, pgpass))
        });
        let (tls, mut host, pgpass) = read.await.map_err(other)??;
        let error = match to_best_address(&host, &tls).await {
            Ok(connected) => return Ok(connected),
            Err(error) => error,
        };
        // `psql` also goes on without TLS after a failed handshake. That would hide a mistake.
        if host.get_ssl_mode() == SslMode::Prefer && self.tls.is_optional() && is_of_hba(&error) {
            host.ssl_mode(SslMode::Disable);
            match to_best_address(&host, &tls).await {
                Err(second) if is_of_hba(&second) => {}
                second => return second.map_err(|error| self.explain(error, pgpass)),
            }
        }
        Err(self.explain(error, pgpass))
    }

    fn explain(&self, error: Error, pgpass: Option<String>) -> Failure {
        let (text, code) = (describe(&error), error.code().map(SqlState::code));
        // The driver has no codes for its own errors.
        let mut lines = if text.ends_with("password missing") {
            [NO_PASSWORD.to_owned()].into_iter().chain(pgpass).collect()
        } else if error.code() == Some(&SqlState::INVALID_PASSWORD) {
            [text].into_iter().chain(pgpass).collect()
        } else if text.ends_with("unsupported authentication method")
            || text.ends_with("SASL mechanism")
        {
            vec![text, OTHER_METHOD.to_owned()]
        } else if let Some(advice) = self.tls.explain(&error, &text) {
            vec![advice]
        } else {
            // A variable without effect may be why the host, the role or the database is wrong.
            let is_wrong = code.is_none_or(|code| code.starts_with("28") || code.starts_with("3D"));
            if !is_wrong || self.warnings.is_empty() {
                return error.into();
            }
            vec![text]
        };
        lines.extend(self.warnings.iter().cloned());
        Failure::Other(lines.join("; "))
    }
}

fn other(error: impl ToString) -> Failure {
    Failure::Other(error.to_string())
}

/// Whether `pg_hba.conf` has refused the connection, as it does with TLS if it has only `hostnossl`.
fn is_of_hba(error: &Error) -> bool {
    error.as_db_error().is_some_and(|refusal| refusal.message().contains("pg_hba.conf"))
}

/// One name may stand for a primary and its standbys. Then an address that accepts writes is the best.
async fn to_best_address(host: &Config, tls: &MakeRustlsConnect) -> Result<Connected, Error> {
    if has_several_addresses(host).await {
        let mut writable = host.clone();
        writable.target_session_attrs(TargetSessionAttrs::ReadWrite);
        match to_first_address(&writable, tls).await {
            Err(error) if error.code().is_none() => {}
            answer => return answer,
        }
    }
    to_first_address(host, tls).await
}

async fn has_several_addresses(host: &Config) -> bool {
    let ([Host::Tcp(name)], []) = (host.get_hosts(), host.get_hostaddrs()) else { return false };
    tokio::net::lookup_host((&**name, 0)).await.is_ok_and(|all| all.count() > 1)
}

async fn to_first_address(host: &Config, tls: &MakeRustlsConnect) -> Result<Connected, Error> {
    let (client, socket) = host.connect(tls.clone()).await?;
    Ok(Connected { client, socket, tls: tls.clone() })
}
